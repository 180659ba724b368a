extends "live_case.gd"


func test_two_players_play_a_room_to_its_end() -> void:
	var ana := await guest("Ana")
	var bo := await guest("Bo", urls[1])
	var currents := []
	ana.current_match_changed.connect(func() -> void: currents.append(ana.current_match != null))
	var room := (await ana.create("tally", {"code": true})).game_match
	check(room.world.is_ready and ana.current_match == room, "the match is current and has its view")
	var data := record(room.data_received)
	var joined := record(room.player_joined)
	var ends := record(room.over, 2)
	check_equal(fails(await bo.join(room.code, {"ctx": "rude"}), "match.refused").message, "mind your manners")
	var other := (await bo.join(room.code.to_lower())).game_match
	check_equal([other.id, other.players.size()], [room.id, 2])
	check((await bo.join(room.id)).game_match == other, "a second join gives the same object")
	succeeds(await other.send({"publish": "hello"}))
	room.world.send({"add": 2})
	await eventually("all has arrived", func() -> bool: return room.values.has("motto") and data.size() == 2)
	check_equal([data, room.values, room.world.state.count], [[{"welcome": room.seat}, 2], {"motto": "hello"}, 2])
	check_equal(joined.map(func(player: Dictionary) -> String: return player.name), ["Bo"])
	succeeds(await other.leave())
	await eventually("Bo has left", func() -> bool: return room.players.size() == 1)
	check(bo.current_match == null, "Bo has no match")
	room.send({"finish": "done"})
	await eventually("the match ends", func() -> bool: return ends == ["ended"])
	check_equal(currents, [true, false])
	fails(await room.send({"add": 1}), "match.closed")


func test_a_detach_keeps_the_seat() -> void:
	var client := await guest()
	var first := succeeds(await client.create("tally", {"private": true})).game_match
	first.world.send({"add": 2})
	succeeds(await first.detach())
	check(first.is_over and client.current_match == null, "the match is over for this client")
	var page: Dictionary = succeeds(await client.mine({"module": "tally"})).value
	check_equal(page.matches.map(func(own: Dictionary) -> String: return own["match"]), [first.id])
	var again := succeeds(await client.join(first.id)).game_match
	check_equal([again.seat, again.is_rejoined], [first.seat, true])
	succeeds(await again.send({"add": 1}))
	await eventually("both inputs count", func() -> bool: return again.world.state.count == 3)


func test_a_view_of_a_megabyte_arrives() -> void:
	var client := await guest()
	var large := succeeds(await client.create("tally", {"params": {"pages": 1000}, "private": true})).game_match
	check_equal([large.world.state.pages.size(), large.world.state.pages[999].length()], [1000, 1000])


func test_a_queue_forms_a_match_and_can_be_cancelled() -> void:
	var ana := await guest()
	var bo := await guest("", urls[1])
	var cancelled := start(ana.queue.bind("pairs"))
	succeeds(await ana.request("session.ping"))
	await eventually("Ana has a ticket", func() -> bool: return ana._tickets._entries[0].ticket != "")
	ana.cancel_queue()
	await eventually("the ticket is gone", func() -> bool: return ana._tickets._entries.is_empty())
	fails(cancelled[0], "aborted")
	check_equal((await ana.request("player.current")).value.tickets, [])
	fails(await ana.queue("no-such-queue"), "queue.unknown")
	var first := start(ana.queue.bind("pairs"))
	var second := succeeds(await bo.queue("pairs")).game_match
	await eventually("Ana has the match", func() -> bool: return first.size() == 1)
	check_equal(first[0].game_match.id, second.id)


func test_a_list_follows_the_matches() -> void:
	var client := await guest()
	var list := client.watch_matches({"module": "tally"})
	var lists := record(list.changed)
	await eventually("the first list arrives", func() -> bool: return lists.size() == 1)
	var id := (await client.create("tally")).game_match.id
	var is_new := func(listed: Dictionary) -> bool: return listed["match"] == id
	check((await client.list_matches()).value.any(is_new), "the match is listed")
	await eventually("the live list has it", func() -> bool: return list.matches.any(is_new))
	list.stop()
	client.watch_matches()
	await eventually("stopped and dropped lists are let go", func() -> bool: return client._lists.is_empty())


func test_a_client_that_leaves_the_tree_ends_its_calls_and_keeps_its_seat() -> void:
	var client := new_client()
	succeeds(await client.sign_in_guest("", "a device of the tests"))
	var game_match := (await client.create("tally", {"private": true})).game_match
	var ends := record(game_match.over, 2)
	var results := [
		start(client.queue.bind("crowds")),
		start(client.call_function.bind("tally", "echo")),
		start(client.sign_in_with_password.bind("Nobody", "no password")),
	]
	client.free()
	for result: Array in results:
		fails(result[0], "aborted")
	check_equal(ends, ["left"])
	var again := new_client()
	succeeds(await again.sign_in_guest("", "a device of the tests"))
	var back := (await again.join(game_match.id)).game_match
	check_equal([back.seat, back.is_rejoined], [game_match.seat, true])


func test_a_session_outlasts_a_paused_tree_and_a_stalled_frame() -> void:
	var client := await guest()
	var game_match := (await client.create("tally", {"private": true})).game_match
	var links := record(client.link_changed)
	get_tree().paused = true
	game_match.send({"add": 1})
	OS.delay_msec(3500)
	succeeds(await game_match.send({"add": 1}))
	get_tree().paused = false
	check_equal(links, [], "the connection is the same")


func test_the_first_handler_of_messages_misses_none_however_late_it_is_connected() -> void:
	var room := (await (await guest()).create("tally", {"private": true})).game_match
	succeeds(await room.send({"add": 2}))
	await eventually("the answer has come", func() -> bool: return room.world.state.count == 2)
	var data := record(room.data_received)
	await eventually("both messages are told", func() -> bool: return data.size() == 2)
	check_equal(data, [{"welcome": room.seat}, 2])

extends "live_case.gd"


func test_a_function_gets_and_returns_json() -> void:
	var client := await guest()
	var data := {"whole": 5.0, "big": 1 << 52, "third": 0.1 + 0.2, "text": 'a"\\\n\u000b😀', "list": [null, true, -1.5]}
	var echo: Dictionary = succeeds(await client.call_function("tally", "echo", data)).value
	check_equal(echo, data)
	check(echo.whole is int, "a whole number arrives as an int")
	check_equal(fails(await client.call_function("tally", "score", -1), "function.refused").message, "no cheating")
	fails(await client.call_function("tally", "echo", {"at": Vector2.ONE}), "bad_message")
	fails(await client.call_function("tally", "echo", "x".repeat(70_000)), "too_large")
	fails(await client.request("no.such_request"), "unknown_type")


func test_a_board_lists_the_scores() -> void:
	var ana := await guest("Ana")
	var bo := await guest("Bo", urls[1])
	succeeds(await ana.call_function("tally", "score", 3))
	succeeds(await bo.call_function("tally", "score", 7))
	var row := func(entry: Dictionary) -> Array: return [entry.rank, entry.name, entry.score]
	check_equal((await ana.leaderboard_around("tally", "points")).value.map(row), [[1, "Bo", 7], [2, "Ana", 3]])
	check_equal((await ana.leaderboard_top("tally", "points", {"limit": 1})).value.map(row), [[1, "Bo", 7]])
	check_equal((await ana.leaderboard_friends("tally", "points")).value.map(row), [[1, "Ana", 3]])


func test_mods_are_listed() -> void:
	var client := await guest()
	check_equal(succeeds(await client.list_mods({"limit": 1})).value.modules, [])
	fails(await client.list_mods({"cursor": "none"}), "bad_message")


func test_two_players_chat() -> void:
	var ana := await guest()
	var bo := await guest("", urls[1])
	var lobby := (await ana.join_channel("room:lobby")).channel
	var lines := record(lobby.message_received)
	check_equal(succeeds(await lobby.send("first")).value, 1)
	var other := (await bo.join_channel("room:lobby", 0)).channel
	var others_lines := record(other.message_received)
	succeeds(await other.send("second"))
	await eventually("both have both lines", func() -> bool: return lines.size() == 2 and others_lines.size() == 2)
	check_equal([lines[1].text, lines[1].from, others_lines[0].text], ["second", bo.player_id, "first"])
	check_equal((await other.history(1)).value[0].text, "second")
	succeeds(await other.leave())
	check(other.is_closed, "the channel is closed")


func test_other_pushes_have_a_signal() -> void:
	var ana := await guest()
	var bo := await guest()
	var pushes := record(ana.pushed)
	succeeds(await ana.request("presence.watch", {"players": [bo.player_id]}))
	succeeds(await bo.request("presence.set", {"status": "busy"}))
	var is_busy := func(push: Dictionary) -> bool: return push.get("status") == "busy"
	await eventually("the status is pushed", func() -> bool: return pushes.any(is_busy))

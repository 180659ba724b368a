extends "live_case.gd"


func test_a_guest_is_online_when_the_sign_in_returns() -> void:
	var client := new_client(" %s/ " % urls[0].replace("http://", "WS://"))
	var links := record(client.link_changed)
	var early := start(client.request.bind("session.ping"))
	await eventually("the early call returns", func() -> bool: return early.size() == 1)
	fails(early[0], "offline")
	var again := start(client.sign_in_guest)
	var waiting := start(client.request.bind("session.ping"))
	succeeds(await client.sign_in_guest("Ana"))
	await eventually("a call waits for the sign-in", func() -> bool: return waiting.size() == 1)
	succeeds(again[0])
	succeeds(waiting[0])
	check_equal(links, [RookeryClient.Link.CONNECTING, RookeryClient.Link.ONLINE], "two sign-ins share a session")
	check_equal(succeeds(await client.rename("Zoë")).value, "Zoë")
	check_equal(client.player_name, "Zoë")
	check(absf(client.server_time_ms() - Time.get_unix_time_from_system() * 1000.0) < 1000.0, "the server's time")


func test_a_guest_claims_a_password_and_signs_out() -> void:
	var client := await guest()
	var player := client.player_id
	succeeds(await client.claim("Cleo", "a long password"))
	var kinds: Array = succeeds(await client.account_request("credentials")).value.credentials
	check(kinds.any(func(way: Dictionary) -> bool: return way.kind == "password"), "the password is listed")
	succeeds(await client.sign_out())
	check_equal([client.link, client.player_id], [RookeryClient.Link.OFFLINE, ""])
	fails(await client.sign_in_remembered(), "no_account")
	fails(await client.sign_in_with_password("Cleo", "a wrong password"), "unauthenticated")
	fails(await client.register("Cleo", "another password"), "name.taken")
	succeeds(await client.sign_in_with_password("Cleo", "a long password"))
	check_equal(client.player_id, player)


func test_a_refused_access_token_is_renewed() -> void:
	var client := await guest()
	var player := client.player_id
	client.close()
	var store := client._identity.store
	var old := store.first().merged({"access_token": "expired"}, true)
	store.put(old)
	succeeds(await client.sign_in_remembered())
	check_equal(client.player_id, player)
	check(store.first().refresh_token != old.refresh_token, "the new refresh token is stored")


func test_a_guest_whom_the_server_has_forgotten_is_replaced() -> void:
	var client := await guest()
	var player := client.player_id
	client.close()
	var store := client._identity.store
	var spent := {"access_token": "expired", "refresh_token": "unknown"}
	store.put(store.first().merged(spent, true))
	succeeds(await client.sign_in_guest())
	check_equal([client.player_id, reported], [player, []], "a guest outlasts a lost refresh token")
	client.close()
	store.put(store.first().merged(spent.merged({"guest": {"name": "Erased"}}), true))
	succeeds(await client.sign_in_guest("Dan"))
	check(client.player_id != player, "the player is another one")
	check_equal([client.player_name, reported], ["Dan", ["account_replaced"]])


func test_a_guest_whose_tokens_are_revoked_comes_back_with_their_name() -> void:
	var client := await guest("Gil")
	var player := client.player_id
	var reasons := record(client.went_offline)
	await client._identity.calls.post("logout", {"refresh_token": client._identity.account.refresh_token})
	await eventually("the session ends", func() -> bool: return reasons.size() == 1)
	succeeds(await client.sign_in_guest("Another"))
	check_equal([client.player_id, client.player_name], [player, "Gil"])


func test_a_guest_who_comes_back_by_their_device_leaves_another_account_in_the_store() -> void:
	var client := new_client()
	succeeds(await client.sign_in_guest("", "the device of the first tab"))
	var player := client.player_id
	var other := {"player": "of another tab", "access_token": "theirs", "refresh_token": "theirs"}
	client._identity.store.put(other)
	client._identity.account["refresh_token"] = "unknown"
	client._driver.session.opened["resume_token"] = "expired"
	client._driver.feed({"type": "token", "token": "expired"})
	client._driver.feed({"type": "fault", "error": "a test"})
	await eventually("the guest is back", func() -> bool: return client._identity.account.refresh_token != "unknown")
	check_equal([client._identity.account.player, client._identity.store.first()], [player, other])


func test_a_second_sign_in_waits_for_a_session_that_reconnects() -> void:
	var client := await guest()
	var game_match := (await client.create("tally", {"private": true})).game_match
	client._driver.feed({"type": "fault", "error": "a test"})
	succeeds(await client.sign_in_guest())
	check_equal(client.link, RookeryClient.Link.ONLINE)
	succeeds(await game_match.send({"add": 1}))


func test_a_second_sign_in_brings_back_a_guest_whose_session_cannot_be_renewed() -> void:
	var client := await guest()
	var player := client.player_id
	var store := client._identity.store
	store.put(store.first().merged({"access_token": "expired", "refresh_token": "unknown"}, true))
	client._driver.session.opened["resume_token"] = "expired"
	client._driver.feed({"type": "token", "token": "expired"})
	client._driver.feed({"type": "fault", "error": "a test"})
	succeeds(await client.sign_in_guest())
	check_equal([client.link, client.player_id], [RookeryClient.Link.ONLINE, player])


func test_an_account_call_is_not_repeated_as_the_next_player() -> void:
	var client := await guest()
	var next := await guest()
	client._identity.account["access_token"] = "expired"
	var claimed := start(client.claim.bind("Hal", "a long password"))
	await client._driver.waits.frame()
	client._identity.account = next._identity.account
	await eventually("the call returns", func() -> bool: return claimed.size() == 1)
	fails(claimed[0], "aborted")


func test_a_token_of_the_game_is_asked_for_again() -> void:
	var owner_of_token := await guest()
	var tokens := ["expired", owner_of_token._identity.account.access_token]
	var client := new_client()
	succeeds(await client.sign_in_with_token(func() -> String: return tokens.pop_front()))
	check_equal(client.player_id, owner_of_token.player_id)


func test_the_same_function_may_give_the_token_of_another_player() -> void:
	var owners: Array[RookeryClient] = [await guest(), await guest()]
	var tokens := owners.map(func(one: RookeryClient) -> String: return one._identity.account.access_token)
	var source := func() -> String: return tokens.pop_front()
	var client := new_client()
	var offline := record(client.went_offline)
	for one in owners:
		succeeds(await client.sign_in_with_token(source))
		check_equal(client.player_id, one.player_id)
	check_equal(offline, [])


func test_closing_ends_the_wait_for_a_token() -> void:
	var client := new_client()
	var waiting := start(client.sign_in_with_token.bind(func() -> void: await renamed))
	await eventually("the function is asked", func() -> bool: return client._identity._asking.size() == 1)
	client.close()
	succeeds(await client.sign_in_guest())
	fails(waiting[0], "aborted")
	renamed.emit()
	await get_tree().process_frame


func test_tokens_go_only_to_the_server_that_gave_them() -> void:
	var client := await guest()
	client.url = OS.get_environment("ROOKERY_TEST_DOWN")
	succeeds(await client.sign_out())
	client.url = urls[0]
	succeeds(await client.sign_in_guest())
	client.url = OS.get_environment("ROOKERY_TEST_DOWN")
	var reasons := record(client.went_offline)
	fails(await client.sign_in_guest(), "network")
	check_equal(reasons.size(), 1, "the game hears that the session has ended")
	fails(await client.claim("Eve", "a long password"), "offline")


func test_another_sign_in_gives_up_the_tickets() -> void:
	var client := new_client()
	succeeds(await client.sign_in_guest("", "the device of a player who queues"))
	var queued := start(client.queue.bind("pairs"))
	await eventually(
		"it has a ticket",
		func() -> bool: return client._tickets._entries.any(func(one: Variant) -> bool: return one.ticket != "")
	)
	succeeds(await client.register("Fay", "a long password"))
	fails(queued[0], "aborted")
	var again := new_client()
	succeeds(await again.sign_in_guest("", "the device of a player who queues"))
	check_equal(succeeds(await again.request("player.current")).value.tickets, [])


func test_a_server_that_is_down_gives_a_clear_error() -> void:
	var down := OS.get_environment("ROOKERY_TEST_DOWN")
	var client := new_client(down)
	check(fails(await client.sign_in_guest(), "network").message.contains(down), "the message names the server")
	client._identity.store.put({"player": "p", "access_token": "a", "guest": {}})
	check(fails(await client.sign_in_guest(), "network").message.contains(down), "also for a remembered guest")
	check_equal(client.link, RookeryClient.Link.OFFLINE)
	client.url = "not a url"
	fails(await client.sign_in_guest(), "bad_url")
	client.url = urls[1]
	succeeds(await client.sign_in_guest())


func test_a_banned_player_goes_offline() -> void:
	var client := await guest()
	var game_match := (await client.create("tally")).game_match
	var reasons := record(client.went_offline)
	var ends := record(game_match.over, 2)
	check_equal(
		succeeds(await client.current_places()).value.seats.map(func(seat: Dictionary) -> String: return seat["match"]),
		[game_match.id]
	)
	order("ban " + client.player_id)
	await eventually("the session ends", func() -> bool: return reasons.size() == 1 and game_match.is_over)
	check(fails(reasons[0], "forbidden").details.get("banned") == true, "the reason is the ban")
	check(ends.size() == 1 and ends[0] != "left", "the player has not left: %s" % [ends])
	fails(await client.sign_in_guest(), "forbidden")

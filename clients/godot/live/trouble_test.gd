extends "live_case.gd"
## Tests the client against real nodes when things go wrong. This file runs last, because it kills a node.


func test_a_match_goes_on_when_its_gateway_is_killed() -> void:
	var client := await guest()
	var game_match := (await client.create("tally", {"private": true})).game_match
	var data := record(game_match.data_received)
	var links := record(client.link_changed)
	var lobby := (await client.join_channel("room:trouble")).channel
	var lines := record(lobby.message_received)
	var gateway := client.server_node
	order("kill %s %s" % [gateway, game_match.id])
	var sent := 0
	var until := Time.get_ticks_msec() + 20_000
	while RookeryClient.Link.CONNECTING not in links and Time.get_ticks_msec() < until:
		game_match.send({"add": 1})
		sent += 1
		await get_tree().create_timer(0.02).timeout
	succeeds(await game_match.send({"add": 1}))
	await eventually("all answers are there", func() -> bool: return data.size() >= sent + 2)
	check_equal(data.slice(1), range(1, sent + 2), "each input is applied once and in order")
	await eventually("the state has them too", func() -> bool: return game_match.world.state.count == sent + 1)
	check(RookeryClient.Link.CONNECTING in links and client.server_node != gateway, "the session has moved")
	succeeds(await lobby.send("still here"))
	await eventually("the channel goes on", func() -> bool: return lines.size() == 1)

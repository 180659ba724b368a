extends SceneTree
## One instance of a game. It signs in with the defaults and the command line, and prints the player's id or the error.
## With `--stay` it runs until it is killed. With `--busy` it quits in the middle of a match and of several calls.
## With `--careless` it ignores one failure, and reads the value of another.


func _initialize() -> void:
	var client := RookeryClient.new()
	root.add_child(client)
	var result := await client.sign_in_guest()
	print("=", client.player_id if result.ok else "%s: %s" % [result.code, result.message])
	if "--busy" in OS.get_cmdline_user_args():
		var game_match := (await client.create("tally", {"private": true})).game_match
		var lobby := (await client.join_channel("room:busy")).channel
		client.watch_matches().changed.connect(print)
		game_match.send({"add": 1})
		game_match.world.send({"add": 1})
		lobby.send("bye")
		client.queue("crowds")
		game_match.leave()
		client.sign_in_with_password("Nobody", "no password")
		client.quick("no-such-module")
	if "--careless" in OS.get_cmdline_user_args():
		await client.join("no-such-match")
		print((await client.quick("no-such-module")).game_match)
	if "--stay" not in OS.get_cmdline_user_args():
		quit()

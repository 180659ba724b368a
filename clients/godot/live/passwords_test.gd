extends "live_case.gd"

const FIRST := "the first password"
const SECOND := "the second password"
const THIRD := "the third password"


func test_a_password_is_changed_reset_and_removed() -> void:
	var own := new_client()
	succeeds(await own.register("Pia", FIRST))
	var player := own.player_id
	var game_match := (await own.create("tally", {"private": true})).game_match
	var other := new_client(urls[1])
	succeeds(await other.sign_in_with_password("Pia", FIRST))
	var ends := [record(own.went_offline), record(other.went_offline)]

	check_equal(fails(await own.change_password("a wrong one", SECOND), "forbidden").details.reason, "wrong_password")
	check_equal(_kinds(succeeds(await own.change_password(FIRST, SECOND)).value), ["password"])
	await eventually("the other device is signed out", func() -> bool: return ends[1].size() == 1)
	check_equal(fails(ends[1][0], "unauthenticated").details.reason, "signed_out")
	fails(await other.sign_in_remembered(), "no_account")
	fails(await other.sign_in_with_password("Pia", FIRST), "unauthenticated")
	succeeds(await game_match.send({"add": 1}))
	check_equal(ends[0], [], "the changer plays on")

	var code := await _reset_code(player)
	var anywhere := new_client(urls[2])
	var reset: Dictionary = succeeds(await anywhere.reset_password(" %s\n" % code, THIRD)).value
	check_equal(
		[reset.player, reset.name, _kinds(reset.credentials), anywhere.player_id], [player, "Pia", ["password"], ""]
	)
	await eventually("a reset signs everybody out", func() -> bool: return ends[0].size() == 1)
	succeeds(await own.sign_in_with_password(reset.name, THIRD))
	var account := own._identity.store.first()
	check_equal(fails(await own.reset_password(code, FIRST), "unauthenticated").details.reason, "code")
	check_equal(
		[own._identity.store.first(), own.link], [account, RookeryClient.Link.ONLINE], "a used code costs nothing"
	)

	fails(await own.remove_password(THIRD), "account.conflict")
	succeeds(await own.account_request("link", {"device": "the device that Pia links"}))
	check_equal(_kinds(succeeds(await own.remove_password(THIRD)).value), ["device"])
	fails(await other.sign_in_with_password("Pia", THIRD), "unauthenticated")
	check_equal(reported, [])


func test_a_player_who_resets_while_online_signs_in_again_and_stays() -> void:
	var client := new_client(urls[1])
	succeeds(await client.register("Quin", FIRST))
	var witness := new_client(urls[1])
	succeeds(await witness.sign_in_with_password("Quin", FIRST))
	succeeds(await client.reset_password(await _reset_code(client.player_id), SECOND))
	fails(await client.sign_in_remembered(), "no_account")
	succeeds(await client.sign_in_with_password("Quin", SECOND))
	await eventually("the node knows of the reset", func() -> bool: return witness.link == RookeryClient.Link.OFFLINE)
	succeeds(await client.request("session.ping"))
	succeeds(await client.sign_in_remembered())


func test_a_guest_who_has_just_claimed_a_password_changes_it_and_plays_on() -> void:
	var client := await guest()
	var game_match := (await client.create("tally", {"private": true})).game_match
	succeeds(await client.claim("Rae", FIRST))
	var witness := new_client()
	succeeds(await witness.sign_in_with_password("Rae", FIRST))
	succeeds(await client.change_password(FIRST, SECOND))
	await eventually(
		"the other device is signed out", func() -> bool: return witness.link == RookeryClient.Link.OFFLINE
	)
	succeeds(await game_match.send({"add": 1}))
	succeeds(await client.sign_in_remembered())


func test_a_removed_device_does_not_go_on_as_a_new_guest() -> void:
	var own := new_client()
	succeeds(await own.register("Sam", FIRST))
	succeeds(await own.account_request("link", {"device": "the device that Sam links"}))
	var away := new_client()
	succeeds(await away.sign_in_guest("", "the device that Sam links"))
	var ends := record(away.went_offline)
	# The device is without a connection during the change.
	away._driver.feed({"type": "fault", "error": "a test"})
	away.set_process(false)
	succeeds(await own.change_password(FIRST, SECOND))
	away.set_process(true)
	await eventually("it is signed out", func() -> bool: return ends.size() == 1)
	check_equal([away.player_id, reported], [own.player_id, ["internal"]])
	fails(ends[0], "unauthenticated")


func test_the_limit_on_guesses_is_told_at_once() -> void:
	var client := new_client()
	succeeds(await client.register("Tom", FIRST))
	for guess in 100:
		var result := await client.change_password("guess %d" % guess, SECOND)
		if result.code != "forbidden":
			check(fails(result, "rate_limited").details.get("retry_ms", 0) > 0, "it says how long to wait")
			return
	check(false, "the client has sat the limit out")


func _kinds(credentials: Array) -> Array:
	return credentials.map(func(way: Dictionary) -> String: return way.kind)


func _reset_code(player: String) -> String:
	var request := HTTPRequest.new()
	add_child(request)
	var url := "%s/v1/players/%s/password-reset" % [OS.get_environment("ROOKERY_TEST_OPS"), player]
	request.request(url, ["Content-Type: application/json"], HTTPClient.METHOD_POST, "{}")
	var body: PackedByteArray = (await request.request_completed)[3]
	return JSON.parse_string(body.get_string_from_utf8()).code

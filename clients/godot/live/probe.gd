extends SceneTree
## The Godot client's program for the test cases that all clients share. tests/clients/README.md describes its commands
## and reports.

const Json := preload("res://addons/rookery/driver/json.gd")

const LINKS := {RookeryClient.Link.CONNECTING: "retrying", RookeryClient.Link.ONLINE: "online"}
const RETRY_S := 1.0

var _client: RookeryClient
var _match: RookeryMatch
var _reader := Thread.new()
var _is_resuming := false


func _initialize() -> void:
	_reader.start(_read_orders)


func _finalize() -> void:
	_reader.wait_to_finish()


func _read_orders() -> void:
	var line := OS.read_string_from_stdin()
	while line:
		_answer.call_deferred(Json.parse(line))
		line = OS.read_string_from_stdin()
	quit.call_deferred()


func _answer(order: Dictionary) -> void:
	if order.do == "ready":
		_report({"ok": null})
	elif order.do == "resume":
		_report({"ok": await _resume(_restart())})
	elif order.do == "send":
		_match.send(order.data)
		_report({"ok": null})
	else:
		var result := await _obey(order)
		if result.ok and result.game_match:
			_match = result.game_match
			_match.data_received.connect(
				func(data: Variant) -> void: _report({"data": data if data is String else null})
			)
		_report({"ok": null} if result.ok else {"error": result.code})


func _obey(order: Dictionary) -> RookeryResult:
	var client := _restart() if not _client or order.do in ["guest", "register", "login"] else _client
	var calls := {
		"guest": ["sign_in_guest"],
		"register": ["register", order.get("name"), order.get("password")],
		"login": ["sign_in_with_password", order.get("name"), order.get("password")],
		"claim": ["claim", order.get("name"), order.get("password")],
		"loginAgain": ["sign_in_with_password", order.get("name"), order.get("password")],
		"logout": ["sign_out"],
		"link": ["account_request", "link", {"provider": "portal", "token": "theirs"}],
		"credentials": ["account_request", "credentials"],
		"changePassword": ["change_password", order.get("current"), order.get("password")],
		"removePassword": ["remove_password", order.get("current")],
		"resetPassword": ["reset_password", order.get("code"), order.get("password")],
		"join": ["quick", "parrot"],
	}
	return await client.callv(calls[order.do][0], calls[order.do].slice(1))


# The client before leaves the tree with its socket open, as at a change of scene.
func _restart() -> RookeryClient:
	if _client:
		_client.free()
	_is_resuming = false
	_client = RookeryClient.new()
	_client.profile = "probe"
	_client.learns_nodes = false
	_client.link_changed.connect(_report_link)
	_client.went_offline.connect(_report_offline)
	root.add_child(_client)
	return _client


func _resume(client: RookeryClient) -> bool:
	var codes := []
	_is_resuming = true
	_sign_in_until_answered(client, codes)
	while codes.is_empty() and client.link == RookeryClient.Link.OFFLINE:
		await process_frame
	return codes != ["no_account"]


# A sign-in of this client gives up with `network` after three attempts, and leaves it to the game to try again.
func _sign_in_until_answered(client: RookeryClient, codes: Array) -> void:
	while is_instance_valid(client):
		codes.append((await client.sign_in_remembered()).code)
		if codes[-1] != "network":
			return
		await create_timer(RETRY_S).timeout


func _report_link(link: RookeryClient.Link) -> void:
	if link in LINKS:
		_report({"link": LINKS[link], "player": _client.player_id})


func _report_offline(why: RookeryResult) -> void:
	if not (_is_resuming and why.code == "network"):
		_report({"link": "offline", "why": why.code})


func _report(line: Dictionary) -> void:
	print(Json.write(line))

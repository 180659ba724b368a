# gdlint: disable=max-public-methods
class_name RookeryClient
extends Node
## The connection to a Rookery server: signs the player in, keeps their session through broken connections, and
## joins matches.
##
## Add it to a scene or make it an autoload. It works while the tree is paused. Calls are awaited and return a
## [RookeryResult], and events are signals.
## [codeblock]
## var result := await client.sign_in_guest("Ana")
## if result.ok:
##     result = await client.quick("arena")
## if not result.ok:
##     print(result.message)
## [/codeblock]
## When the node leaves the tree its socket is closed, and the server keeps the player's seats for the grace period.
## Calls that are under way then fail with [code]aborted[/code], also when the game quits.

## [member link] has changed.
signal link_changed(link: RookeryClient.Link)
## Emitted when the session has ended, on its own or through [method close], and the client will not reconnect
## automatically.
signal went_offline(why: RookeryResult)
## [member current_match] has changed.
signal current_match_changed
## A match was formed without a pending [method queue] call, for example because the party's leader has queued.
## Pass the id to [method join].
signal matched(match_id: String)
## The server has pushed a message that has no signal of its own, such as [code]party.state[/code].
signal pushed(message: Dictionary)
## Emitted for an error that belongs to no call. If no handler is connected, the error is printed as a warning.
signal error_reported(error: RookeryResult)

## The states of the connection.
enum Link {
	OFFLINE,  ## Nobody is signed in, or the session has ended.
	CONNECTING,  ## The client connects or reconnects. Calls wait meanwhile.
	ONLINE,  ## The session is open.
}

const _Driver := preload("driver/driver.gd")
const _Identity := preload("driver/identity.gd")
const _Matches := preload("driver/matches.gd")
const _Refusal := preload("session/refusal.gd")
const _Settings := preload("driver/settings.gd")
const _Tickets := preload("driver/tickets.gd")

const _LINKS := {"offline": Link.OFFLINE, "retrying": Link.CONNECTING, "online": Link.ONLINE}
const _JOINS: Array[String] = ["match.join", "match.quick", "world.enter"]
# The server ignores unknown fields, so a mistyped option would go unnoticed.
const _OPTIONS := {
	"quick": ["ctx", "label", "params", "resume"],
	"join": ["ctx", "role", "password"],
	"create": ["params", "name", "private", "code", "password", "ctx", "role"],
	"enter": ["zone", "ctx"],
	"queue": ["properties", "query", "party", "rtt", "ctx", "resume"],
	"a list of matches": ["module", "label", "joinable", "limit"],
	"mine": ["module", "limit", "cursor"],
	"a list of mods": ["limit", "cursor"],
	"a leaderboard": ["limit", "bucket", "period"],
}
# Nodes with a higher priority see each frame's messages.
const _PRIORITY := -1000

## The address of any node of the server, or of its load balancer. It is read at each sign-in, and signing in with a
## different address ends the current session. [code]-- --rookery-url=URL[/code] on the command line overrides it.
@export var url := "http://127.0.0.1:7700"
## The certificate to trust in place of the usual authorities, for a server with a private one.
## [code]--rookery-ca=FILE[/code] overrides it.
@export var trusted_certificate: X509Certificate
## Whether the account is kept in [code]user://[/code], so that the player is the same after a restart.
@export var remembers_sign_in := true
## The name under which the account is kept. If it is empty, each running instance of a debug build is a different
## player, and a release build has one account. [code]--rookery-profile=NAME[/code] overrides it.
@export var profile := ""
## Whether the client may connect to other nodes that the server names. Turn it off if only [member url] is reachable.
@export var learns_nodes := true

## The state of the connection.
var link := Link.OFFLINE
## The match that was joined last and is not over, or [code]null[/code].
var current_match: RookeryMatch:
	get:
		return _matches.current
## The player's id, or an empty text before the sign-in.
var player_id: String:
	get:
		return _opened("player") if _opened("player") else _identity.account.get("player", "")
## The player's name, or an empty text if they have none.
var player_name: String:
	get:
		return _identity.account.name if _identity.account.get("name") else ""
## The name of the server's node on which the session was opened last.
var server_node: String:
	get:
		return _opened("node")

var _driver := _Driver.new()
var _identity := _Identity.new(_driver)
var _matches := _Matches.new(_driver)
var _tickets := _Tickets.new(_driver, _matches)
var _settings := _Settings.new()
var _channels := {}
var _lists: Array[RookeryMatchList] = []


func _init() -> void:
	process_mode = Node.PROCESS_MODE_ALWAYS
	process_priority = _PRIORITY
	tree_exited.connect(_leave_tree)
	_driver.link_changed.connect(_hear_link)
	_driver.pushed.connect(_hear_push)
	_identity.replacing.connect(_tickets.close)
	_matches.current_changed.connect(_tell_current)


# Unlike the virtual methods, a notification also reaches this class when a script that extends it has its own.
func _notification(what: int) -> void:
	match what:
		NOTIFICATION_ENTER_TREE:
			add_to_group(&"rookery_client")
			_driver.waits.is_closed = false
		NOTIFICATION_READY:
			set_process(true)
		NOTIFICATION_PROCESS:
			_matches.poll()
			_driver.poll()
			_poll_lists()


## Signs in as the remembered guest, or as a new one with this name. A remembered guest keeps their name: see
## [method rename]. Any client that passes the same secret [param device] gets the same guest.
## Like each sign-in, it returns when the session is open.
func sign_in_guest(guest_name := "", device := "") -> RookeryResult:
	var who := {}
	if guest_name.strip_edges():
		who["name"] = guest_name.strip_edges()
	if device:
		who["device"] = device
	return await _sign_in("sign_in_guest", _identity.as_guest.bind(who))


## Signs in with the remembered account that has a password or a provider, or else as the remembered guest. It fails
## with [code]no_account[/code] if there is neither.
func sign_in_remembered() -> RookeryResult:
	return await _sign_in("sign_in_remembered", _identity.as_remembered)


## Signs in to an account that [method register] or [method claim] has made.
func sign_in_with_password(account_name: String, password: String) -> RookeryResult:
	var body := {"name": account_name, "password": password}
	return await _sign_in("sign_in_with_password", _identity.by_call.bind("login", body))


## Signs in with one of the server's providers, such as [code]steam[/code]. [param proof] has its [code]token[/code] or
## [code]code[/code]. The result's value says whether the account is new.
func sign_in_with_provider(provider: String, proof: Dictionary) -> RookeryResult:
	var body := proof.merged({"provider": provider}, true)
	return await _sign_in("sign_in_with_provider", _identity.by_call.bind("provider", body), "created")


## Signs in with an access token from an external issuer. [param get_token] returns the token and may be a coroutine. It
## is called again whenever the server rejects the last token.
func sign_in_with_token(get_token: Callable) -> RookeryResult:
	return await _sign_in("sign_in_with_token", _identity.by_token.bind(get_token))


## Makes an account with a name and a password of 8 to 128 characters, and signs in.
func register(account_name: String, password: String) -> RookeryResult:
	return await _sign_in("register", _identity.by_call.bind("register", {"name": account_name, "password": password}))


## Gives the current guest a name and a password. They stay the same player, and keep all their data.
func claim(account_name: String, password: String) -> RookeryResult:
	return await _call("claim", _identity.claim.bind(account_name, password))


## Changes the player's password. This ends their other sign-ins and unlinks their devices, while this session
## continues. The result's value is the array of their sign-in methods, including linked providers.
func change_password(current: String, password: String) -> RookeryResult:
	var body := {"current": current, "password": password}
	return await _call("change_password", _identity.post.bind("password", body), "credentials")


## Removes the player's password, if they have another way to sign in. The result's value is the array of those ways.
func remove_password(current: String) -> RookeryResult:
	return await _call("remove_password", _identity.post.bind("unlink", {"password": current}), "credentials")


## Sets a new password with a reset code, and signs the player out everywhere. It needs no sign-in, and does not sign
## in: pass the [code]name[/code] in the result's value to [method sign_in_with_password]. The value also has
## [code]player[/code] and [code]credentials[/code]. [param account_name] is for an account without a password whose
## name is taken.
func reset_password(code: String, password: String, account_name := "") -> RookeryResult:
	var body := {"code": code.strip_edges(), "password": password}
	if account_name.strip_edges():
		body["name"] = account_name
	return await _sign_in("reset_password", _identity.reset_password.bind(body), "*")


## Changes the player's name. The result's value is the name as others see it.
func rename(new_name: String) -> RookeryResult:
	return await _call("rename", _identity.rename.bind(new_name), "name")


## Ends the session, revokes the account's tokens and forgets them. A guest without a device cannot sign in again.
func sign_out() -> RookeryResult:
	_tickets.close()
	if _identity.account:
		return await _call("sign_out", _identity.sign_out)
	return await _sign_in("sign_out", _identity.sign_out)


## Ends the session, and gives up its seats and tickets at once, except lasting seats in matches that sleep. The account
## stays remembered.
func close() -> void:
	_tickets.close()
	_identity.close()


## Joins the module's fullest match that has room, or a new one. After a restart of the game it leads back to the
## player's seat. [param options] may have [code]ctx[/code] for the match logic's [code]join[/code], [code]label[/code],
## [code]params[/code] and [code]resume[/code]. See [member RookeryResult.game_match].
func quick(module: String, options := {}) -> RookeryResult:
	_check_options("quick", options)
	return await _join("quick", "match.quick", options.merged({"module": module, "resume": true}))


## Joins a match by its id, its name or its room code. [param options] may have [code]ctx[/code], [code]role[/code]
## and [code]password[/code]. See [member RookeryResult.game_match].
func join(id_or_code: String, options := {}) -> RookeryResult:
	_check_options("join", options)
	return await _join("join", "match.join", options.merged({"match": id_or_code.strip_edges()}))


## Creates a match and joins it. [param options] may have [code]params[/code], [code]name[/code], [code]private[/code],
## [code]password[/code], [code]ctx[/code] and [code]role[/code]. With [code]"code": true[/code] the match is private,
## and others join it by its [member RookeryMatch.code]. See [member RookeryResult.game_match].
func create(module: String, options := {}) -> RookeryResult:
	_check_options("create", options)
	return await _call(
		"create", _create_and_join.bind(options.duplicate(true).merged({"module": module})), "game_match"
	)


## Enters a world. [param options] may have [code]zone[/code] and [code]ctx[/code].
## See [member RookeryResult.game_match].
func enter(world: String, options := {}) -> RookeryResult:
	_check_options("enter", options)
	return await _join("enter", "world.enter", options.merged({"world": world}))


## Waits in a queue until a match is formed, and joins it. [param options] may have [code]properties[/code],
## [code]query[/code], [code]party[/code], [code]rtt[/code], [code]ctx[/code] and [code]resume[/code]. It fails with
## [code]queue.expired[/code] if no match is found in time. See [member RookeryResult.game_match].
func queue(queue_name: String, options := {}) -> RookeryResult:
	_check_options("queue", options)
	var fields := options.duplicate(true).merged({"queue": queue_name, "resume": true})
	return await _call("queue", _tickets.wait.bind(fields), "game_match")


## Finds the player's seats and tickets, as after a restart of the game. The result's value has the arrays
## [code]seats[/code] and [code]tickets[/code]. Pass a seat's [code]match[/code] to [method join].
func current_places() -> RookeryResult:
	return await request("player.current")


## Ends the wait in a queue, or in all queues. [method queue] then fails with [code]aborted[/code], unless it is
## joining its match already.
func cancel_queue(queue_name := "") -> void:
	_tickets.cancel(queue_name)


## Lists the public matches. The result's value is an array as in [member RookeryMatchList.matches]. [param filter]
## may have [code]module[/code], [code]label[/code], [code]joinable[/code] and [code]limit[/code].
func list_matches(filter := {}) -> RookeryResult:
	_check_options("a list of matches", filter)
	return await _call("list_matches", _driver.request.bind("match.list", filter), "matches")


## Lists a page of the matches in which the player has a seat, the newest first, without waking those that sleep. The
## result's value has [code]matches[/code], and [code]cursor[/code] unless it is the last page. [param query] may have
## [code]module[/code], [code]limit[/code] and [code]cursor[/code].
func mine(query := {}) -> RookeryResult:
	_check_options("mine", query)
	return await _call("mine", _driver.request.bind("match.mine", query), "*")


## Returns a list of the public matches that is kept up to date. [param filter] is as in [method list_matches].
func watch_matches(filter := {}) -> RookeryMatchList:
	_check_options("a list of matches", filter)
	var list := RookeryMatchList.new(_driver, filter)
	_lists.append(list)
	return list


## Lists a page of the mods, those with the most players first. The result's value has [code]modules[/code], and
## [code]cursor[/code] unless it is the last page. [param query] may have [code]limit[/code] and [code]cursor[/code].
## The texts of mods are untrusted: never show them as BBCode.
func list_mods(query := {}) -> RookeryResult:
	_check_options("a list of mods", query)
	return await _call("list_mods", _driver.request.bind("module.list", query), "*")


## Joins a chat channel, such as [code]room:lobby[/code]. With [param since], the stored lines above that number come
## first. See [member RookeryResult.channel].
func join_channel(channel: String, since := -1) -> RookeryResult:
	return await _call("join_channel", _join_channel.bind(channel, since), "channel")


## Calls one of a module's functions. The result's value is what the function returns. The call takes effect once, even
## if it is retried after a lost connection. Pass your own idempotency [param key] to extend that across restarts of the
## game.
func call_function(module: String, function: String, data: Variant = null, key := "") -> RookeryResult:
	var fields := {"module": module, "function": function, "data": data, "key": key, "fresh": key.is_empty()}
	if key.is_empty():
		fields.key = Crypto.new().generate_random_bytes(16).hex_encode()
	return await _call("%s.%s" % [module, function], _driver.request.bind("function.call", fields), "data")


## Reads the best entries of a leaderboard. The result's value is an array of dictionaries with [code]rank[/code],
## [code]owner[/code], [code]score[/code] and perhaps [code]name[/code] and [code]data[/code]. [param options] may have
## [code]limit[/code], [code]bucket[/code] and [code]period[/code].
func leaderboard_top(module: String, board: String, options := {}) -> RookeryResult:
	return await _read_board("leaderboard.top", module, board, options)


## Reads the player's leaderboard entry and its neighbours, like [method leaderboard_top]. The array is empty if they
## have no score.
func leaderboard_around(module: String, board: String, options := {}) -> RookeryResult:
	return await _read_board("leaderboard.around", module, board, options)


## Reads the entries of the player and their friends, as [method leaderboard_top] does.
func leaderboard_friends(module: String, board: String, options := {}) -> RookeryResult:
	return await _read_board("leaderboard.friends", module, board, options)


## Returns the server's time in Unix milliseconds. Before the first session it is the device's time.
func server_time_ms() -> int:
	if is_nan(_driver.clock.offset):
		return floori(Time.get_unix_time_from_system() * 1000.0)
	return floori(_Driver.now() + _driver.clock.offset)


## Sends any request of the client protocol, such as [code]storage.get[/code]. The result's value is the answer.
func request(type: String, fields := {}) -> RookeryResult:
	if type in _JOINS:
		return await _join(type, type, fields)
	return await _call(type, _driver.request.bind(type, fields), "*")


## Posts to [code]/v1/auth/PATH[/code] as the signed-in player, with a path such as [code]link[/code]. The result's
## value is the answer.
func account_request(path: String, fields := {}) -> RookeryResult:
	return await _call(path, _identity.post.bind(path, fields), "*")


# No call returns before the next poll, so that a loop which repeats a failing one does not freeze the game.
func _call(what: String, work: Callable, field := "") -> RookeryResult:
	if _driver.waits.is_closed:
		await (Engine.get_main_loop() as SceneTree).process_frame
	if _driver.waits.is_closed:
		return RookeryResult._of(what, _Refusal.error("offline", "the RookeryClient is not in the scene tree"))
	return RookeryResult._of(what, await work.call(), field)


func _check_options(what: String, options: Dictionary) -> void:
	for option: Variant in options:
		if str(option) not in _OPTIONS[what]:
			push_error('Rookery: %s has no option "%s". It has: %s' % [what, option, ", ".join(_OPTIONS[what])])


func _sign_in(what: String, work: Callable, field := "") -> RookeryResult:
	return await _call(what, _with_settings.bind(work), field)


func _with_settings(work: Callable) -> Dictionary:
	var error := _settings.apply(self, _driver, _identity)
	if error.is_empty():
		return await work.call()
	await _driver.waits.frame()
	return error


func _join(what: String, type: String, fields: Dictionary) -> RookeryResult:
	return await _call(what, _matches.join.bind(type, fields), "game_match")


func _create_and_join(fields: Dictionary) -> Dictionary:
	var how := {}
	for field: String in ["ctx", "role", "password"]:
		if fields.has(field):
			how[field] = fields[field]
	var created := await _driver.request("match.create", fields)
	if created.type == "error":
		return created
	how["match"] = created["match"]
	return await _matches.join("match.join", how, created.code if created.get("code") else "")


func _read_board(type: String, module: String, board: String, options: Dictionary) -> RookeryResult:
	_check_options("a leaderboard", options)
	return await _call(type, _driver.request.bind(type, options.merged({"module": module, "board": board})), "entries")


func _join_channel(channel: String, since: int) -> Dictionary:
	var fields := {"channel": channel}
	if since >= 0:
		fields["since"] = since
	var joined := await _driver.request("channel.join", fields)
	if joined.type == "error":
		return joined
	if not _channels.has(joined.channel) or _channels[joined.channel].is_closed:
		_channels[joined.channel] = RookeryChannel.new(_driver, joined)
	return {"type": joined.type, "channel": _channels[joined.channel]}


func _poll_lists() -> void:
	for at in range(_lists.size() - 1, -1, -1):
		var list := _lists[at]
		# The array and the variable are two references. Any further one is the game's.
		if list.is_stopped or (list.get_reference_count() <= 2 and list.changed.get_connections().is_empty()):
			_lists.remove_at(at)
		else:
			list._poll()


func _opened(field: String) -> String:
	return _driver.session.opened.get(field, "") if _driver.session else ""


func _tell_current() -> void:
	current_match_changed.emit()


func _hear_link(state: String, why: Dictionary) -> void:
	link = _LINKS[state]
	if why:
		_close_channels()
	link_changed.emit(link)
	# A sign-in as another player ends the session before, and brings the next.
	if why and not (why.code == "offline" and _driver.link != "offline"):
		went_offline.emit(RookeryResult._of("the session", _Refusal.as_error(why), "", [why.code]))


func _hear_push(push: Dictionary) -> void:
	var channel: RookeryChannel = _channels.get(push.get("channel", push.get("details", {}).get("channel")))
	if channel and not channel.is_closed:
		channel._hear(push)
	elif push.type == "error":
		var error := RookeryResult._of("the session", push, "", [push.code])
		if error_reported.get_connections().is_empty():
			push_warning("Rookery: %s (%s)" % [error.message, error.code])
		error_reported.emit(error)
	elif not (push.type.begins_with("queue.") and _tickets.hear(push)):
		if push.type == "queue.matched":
			matched.emit(push["match"])
		else:
			pushed.emit(push)


func _close_channels() -> void:
	var channels := _channels.values()
	_channels.clear()
	for channel: RookeryChannel in channels:
		channel._close()


func _leave_tree() -> void:
	# When the game quits, the nodes that would hear signals are outside of the tree already.
	var root := (Engine.get_main_loop() as SceneTree).root
	var is_quitting := not root or not root.is_inside_tree()
	_driver.waits.is_closed = true
	_driver.abandon()
	_settings.release()
	link = Link.OFFLINE
	_matches.abandon(not is_quitting)
	if not is_quitting:
		_close_channels()
	_driver.waits.abort()
	_lists.clear()

extends RefCounted
## Manages the player's identity: signs in, starts the session, and renews its tokens.
##
## Sign-ins run one at a time, so the last one wins. Each returns when the session is open, or with an
## [code]error[/code] message if it cannot be opened.

## Emitted just before a new sign-in ends the current session and starts its own.
signal replacing

const _AccountCalls := preload("account_calls.gd")
const _AccountStore := preload("account_store.gd")
const _Driver := preload("driver.gd")
const _Refusal := preload("../session/refusal.gd")
const _Waits := preload("waits.gd")

# A sign-in tries each known node, and then so many more sockets, before it says that the server is not there.
const _SPARE_ATTEMPTS := 2
# A player whose socket does not come back can still change their password.
const _REOPEN_MS := 10_000

## The signed-in account: [code]player[/code], [code]name[/code], [code]access_token[/code] and
## [code]refresh_token[/code]. For a guest, [code]guest[/code] records how it was created: its [code]name[/code], and
## either the game's [code]device[/code] id or a random one in [code]drawn[/code].
var account := {}
var calls: _AccountCalls
var store: _AccountStore

var _driver: _Driver
## The game's function that supplies access tokens from an external issuer, if the player signed in that way.
var _token_source := Callable()
## Counts the calls of [code]close[/code]. A sign-in in progress aborts when it sees the count change.
var _closes := 0
var _has_turn := false
var _is_renewing := false
## Whether a new guest may be created if the current guest's account no longer exists. True only until the session has
## opened.
var _may_replace := false
## Whether the current tokens come from a later sign-in than the one that opened the socket, as after a guest claims
## their account.
var _has_newer_sign_in := false
var _guest_name := ""
## The callbacks that are waiting for [code]_token_source[/code] to return a token.
var _asking: Array[Callable] = []


func _init(driver: _Driver) -> void:
	_driver = driver
	driver.renewal_wanted.connect(_renew_session)
	driver.link_changed.connect(_hear_link)


## Signs in as the stored guest, or as a new one. `who` may have `name` and `device`.
func as_guest(who: Dictionary) -> Dictionary:
	return await _in_turn(_find_guest.bind(who))


func as_remembered() -> Dictionary:
	return await _in_turn(_find_remembered)


## Signs in through one of the account endpoints [code]register[/code], [code]login[/code] or [code]provider[/code].
func by_call(path: String, body: Dictionary) -> Dictionary:
	return await _in_turn(_find_by_call.bind(path, body))


func by_token(source: Callable) -> Dictionary:
	return await _in_turn(_find_by_token.bind(source))


## Makes an account call with the player's access token, which is renewed once if it has expired.
func post(path: String, body: Dictionary) -> Dictionary:
	while await _driver.waits.frame() and _driver.sign_ins > 0:
		pass
	if account.is_empty():
		return _Refusal.error("offline", "sign in first")
	var caller := [calls, account.player, _token_source]
	var answer := await _post_once(path, body)
	# With `provider` it is the provider's token that was refused, and with `reset` its code.
	if answer.get("code") != "unauthenticated" or answer.details.has("provider") or path == "reset":
		return answer
	if caller == [calls, account.get("player"), _token_source]:
		answer = await _renew()
	if caller != [calls, account.get("player"), _token_source]:
		return _Waits.aborted("the player or the server has changed")
	return answer if answer.type == "error" else await _post_once(path, body)


## Gives the guest a name and a password.
func claim(name: String, password: String) -> Dictionary:
	var answer := await post("claim", {"name": name, "password": password})
	if answer.type != "error" and answer.get("player") == account.get("player"):
		_update(_account_of(answer, {"name": name}))
		_has_newer_sign_in = true
		_driver.feed({"type": "token", "token": account.access_token})
	return answer


## Sets a password by a reset code, without a sign-in. That revokes all tokens of the code's player.
func reset_password(body: Dictionary) -> Dictionary:
	var own_store := store
	var answer := await calls.post("reset", body)
	if answer.type == "error":
		return answer
	own_store.remove(answer.player)
	# The node may take seconds to close the session, and would then close that of the next sign-in.
	if account.get("player") == answer.player:
		account = {}
		var why := _Refusal.make("unauthenticated", "the password was reset", {"reason": "signed_out"})
		if _driver.link != "offline":
			_driver.feed({"type": "signed_out", "refusal": why})
	return answer


func rename(name: String) -> Dictionary:
	var answer := await _driver.request("player.rename", {"name": name})
	if answer.type != "error" and account:
		_update(_newest().merged({"name": answer.name}, true))
	return answer


## Ends the session, and the sign-ins that are under way.
func close() -> void:
	_closes += 1
	for then in _asking:
		_give_up.call_deferred(then)
	_asking.clear()
	_driver.feed({"type": "stop"})


## Ends the session, forgets the account and revokes its tokens.
func sign_out() -> Dictionary:
	var old := _newest() if account else store.first()
	close()
	account = {}
	store.swap(old, {})
	if old.get("refresh_token"):
		return await calls.post("logout", {"refresh_token": old.refresh_token})
	await _driver.waits.frame()
	return {"type": "answer"}


## Posts one account request, without renewing the token. Changing the password revokes every sign-in but the caller's,
## so before that request it makes sure that the request, the store and the session use the same sign-in.
func _post_once(path: String, body: Dictionary) -> Dictionary:
	if path == "password":
		account = _newest()
		var caller := [calls, account.player, _token_source]
		var until := Time.get_ticks_msec() + _REOPEN_MS
		while _driver.opened_with != account.access_token and _driver.link != "offline":
			if Time.get_ticks_msec() > until:
				break
			if _driver.link == "online":
				_driver.reopen(account.access_token)
			if not await _driver.waits.frame() or caller != [calls, account.get("player"), _token_source]:
				return _Waits.aborted("the player or the server has changed")
	var own_store := store
	var player: String = account.player
	var answer := await calls.post(path, body, account.access_token)
	if path == "link" and body.has("provider") and answer.type != "error":
		_end_guest(own_store, player)
	return answer


## Records that the player has linked a provider, and so is no guest.
func _end_guest(own_store: _AccountStore, player: String) -> void:
	var kept := own_store.of(player)
	if kept.erase("guest"):
		own_store.put(kept)
	if account.get("player") == player:
		account = account.duplicate()
		account.erase("guest")


## Runs a sign-in once the earlier ones have finished, and opens its session. [code]find[/code] obtains the account: it
## returns an [code]error[/code] message, or an [code]account[/code] and perhaps more fields for the caller.
func _in_turn(find: Callable) -> Dictionary:
	var closes := _closes
	_driver.sign_ins += 1
	while await _driver.waits.frame() and _has_turn:
		pass
	var outcome := _Waits.aborted("the sign-in was given up")
	if closes == _closes and not _driver.waits.is_closed:
		_has_turn = true
		var found: Dictionary = await find.call()
		if found.type == "error":
			outcome = found
		elif closes == _closes:
			outcome = await _open(found, closes)
		_has_turn = false
	_driver.sign_ins -= 1
	return outcome


func _open(found: Dictionary, closes: int) -> Dictionary:
	var source: Callable = found.get("source", Callable())
	var is_same_player: bool = account.get("player") == found.account.player and source == _token_source
	# The same function may give another player's token.
	if source.is_valid() and account.get("access_token") != found.account.access_token:
		is_same_player = false
	if found.get("is_new"):
		store.put(found.account)
	# The player who plays already keeps their session and their seats.
	var is_running := is_same_player and _driver.link != "offline" and _driver.session.link.places == calls.places
	account = found.account
	_token_source = source
	var tried := _driver.attempts if is_running else 0
	_may_replace = not is_running
	if not is_running:
		if _driver.link != "offline":
			replacing.emit()
		_driver.begin(calls.places, account.access_token)
	elif found.get("is_new"):
		_has_newer_sign_in = true
		# A stored token may be the one that the session is just renewing.
		_driver.feed({"type": "token", "token": account.access_token})
	while _driver.link == "retrying" and await _driver.waits.frame():
		if _driver.link == "retrying" and _driver.attempts - tried > calls.places.all().size() + _SPARE_ATTEMPTS:
			var trust := ", and is its certificate trusted" if calls.places.current.begins_with("https") else ""
			var silence := _AccountCalls.silence(calls.places.current, "is the server running%s?" % trust)
			if is_running:
				return silence
			_driver.feed({"type": "signed_out", "refusal": silence})
	_may_replace = false
	if _driver.link == "online":
		return found
	# The game hears that the link is offline before the call returns.
	if not await _driver.waits.frame():
		return _Waits.aborted()
	# Only a new session may bring a guest back whose tokens are gone.
	if is_running and closes == _closes and account.has("guest") and _driver.why_offline.code == "unauthenticated":
		return await _open(found, closes)
	return _Refusal.as_error(_driver.why_offline)


func _find_guest(who: Dictionary) -> Dictionary:
	_guest_name = who.get("name", "")
	var kept := store.guest()
	if kept and (not who.has("device") or kept.guest.get("device", who.device) == who.device):
		return {"type": "answer", "account": kept}
	var found := await _make_guest(who)
	var meanwhile := store.guest()
	# Another tab or process has been quicker, and would lose its guest.
	if not kept and not who.has("device") and meanwhile:
		return {"type": "answer", "account": meanwhile}
	if found.type != "error" and kept:
		_report_replaced(kept, found.account, "other")
	return found


## Signs in as a guest, with a random device id if none is given. The device id recovers the guest if the answer to a
## token refresh is lost, as when the game quits at that moment.
func _make_guest(given: Dictionary) -> Dictionary:
	var who := given.duplicate()
	if not who.has("device"):
		who.merge({"drawn": Crypto.new().generate_random_bytes(24).hex_encode()})
	var body := who.merged({"device": who.get("drawn")})
	body.erase("drawn")
	var answer := await calls.post("guest", body)
	if answer.type == "error":
		return answer
	return {"type": "answer", "is_new": true, "account": _account_of(answer, {"name": who.get("name"), "guest": who})}


## Signs a guest whose tokens are invalid in again by device id. The stored name is not sent, since it may belong to an
## erased player. Only a new guest gets the name passed to the sign-in.
func _recover_guest(old: Dictionary) -> Dictionary:
	var who: Dictionary = old.guest.duplicate()
	who.erase("name")
	var found := await _make_guest(who)
	if found.type == "error" or old != account:
		return found
	if found.account.player != old.player and _guest_name:
		return await _make_guest(found.account.guest.merged({"name": _guest_name}))
	if found.account.player == old.player and not found.account.name:
		found.account.name = old.get("name")
	return found


func _find_remembered() -> Dictionary:
	var kept := store.first()
	return {"type": "answer", "account": kept} if kept else _Refusal.error("no_account", "no sign-in is remembered")


func _find_by_call(path: String, body: Dictionary) -> Dictionary:
	var answer := await calls.post(path, body)
	if answer.type == "error":
		return answer
	return answer.merged({"is_new": true, "account": _account_of(answer, {"name": body.get("name")})})


func _find_by_token(source: Callable) -> Dictionary:
	var token: Variant = await _driver.waits.outcome_of(_ask_source.bind(source))
	if token.type == "error":
		return token
	return {"type": "answer", "source": source, "account": {"player": "", "access_token": token.access_token}}


func _ask_source(then: Callable, source: Callable) -> void:
	_asking.append(then)
	var token: Variant = await source.call() if source.is_valid() else null
	await _driver.waits.frame()
	_asking.erase(then)
	if not then.is_valid():
		return
	if token is String and token:
		then.call({"type": "answer", "access_token": token})
	else:
		then.call(_Refusal.error("network", "the game's function has returned no access token"))


func _give_up(then: Callable) -> void:
	if then.is_valid():
		then.call(_Waits.aborted("the sign-in was given up"))


func _renew_session() -> void:
	var session := _driver.session
	var old := account
	var answer := await _renew()
	var may_recover: bool = old.get("guest") is Dictionary and (_may_replace or old.guest.has("device"))
	if answer.get("code") == "unauthenticated" and may_recover and old == account:
		var refusal := answer
		answer = await _recover_guest(old)
		# A change of the password removes the device, and no other player may take over the session.
		if answer.type != "error" and answer.account.player != old.player and not _may_replace:
			answer = refusal
		if answer.type != "error" and old == account:
			account = answer.account
			# Another tab may have stored its own guest by now.
			if store.guest().get("player", old.player) == old.player:
				store.put(account)
			_report_replaced(old, account, "gone")
	if session != _driver.session:
		return
	if answer.type != "error":
		_driver.feed({"type": "token", "token": account.get("access_token")})
	elif _Refusal.is_temporary(answer):
		_driver.feed({"type": "token", "token": null})
	elif _driver.link != "offline":
		_driver.feed({"type": "signed_out", "refusal": answer})


## Gets a fresh access token. An account that the server does not know any more is forgotten, unless it is a guest.
func _renew() -> Dictionary:
	while _is_renewing:
		if not await _driver.waits.frame():
			return _Waits.aborted()
	if account.is_empty():
		return _Waits.aborted("the player has signed out")
	var player: String = account.player
	var old := _newest()
	var own_store := store
	var answer: Dictionary
	_is_renewing = true
	if player:
		answer = await calls.post("refresh", {"refresh_token": old.get("refresh_token")})
	else:
		answer = await _driver.waits.outcome_of(_ask_source.bind(_token_source))
	_is_renewing = false
	if answer.type != "error":
		var renewed := _account_of(answer, old)
		own_store.swap(old, renewed)
		if account.get("player") != player:
			return _Waits.aborted("another player has signed in")
		account = renewed
	elif answer.code == "unauthenticated" and player:
		answer["message"] = "the server does not know this sign-in any more, as after a restart of `rookery dev`"
		# A guest's device may still lead to the account.
		if not old.has("guest"):
			own_store.swap(old, {})
	return answer


## Returns the stored account if it is this player's, as another process may have renewed its tokens, or else the one in
## memory.
func _newest() -> Dictionary:
	var kept := store.of(account.player)
	return kept if kept else account


func _update(changed: Dictionary) -> void:
	if store.of(changed.player):
		store.put(changed)
	account = changed


func _hear_link(state: String, why: Dictionary) -> void:
	if state == "online":
		_has_newer_sign_in = false
	# The server also signs out for a refresh that is repeated late, and a guest has no other way back than the device.
	if why and why.details.get("reason") == "signed_out" and not account.has("guest") and not _has_newer_sign_in:
		store.swap(account, {})


func _report_replaced(previous: Dictionary, next: Dictionary, why: String) -> void:
	if previous.player != next.player:
		var details := {"previous": previous.player, "player": next.player, "why": why}
		var cause := "the server does not know it" if why == "gone" else "it was of another device"
		_driver.report(_Refusal.make("account_replaced", "a new guest replaces the stored one: " + cause, details))


static func _account_of(answer: Dictionary, known: Dictionary) -> Dictionary:
	var made := known.duplicate()
	for field: String in ["player", "name", "access_token", "refresh_token"]:
		if answer.get(field) != null:
			made[field] = answer[field]
	return made

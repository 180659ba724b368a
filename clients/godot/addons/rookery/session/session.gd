extends RefCounted
## The state machine of the player's session, across reconnects. It has no clock, sockets or timers of its own.
##
## [code]step[/code] takes the time and one input, and returns effects. Inputs and effects are dictionaries as in the
## test transcripts that all clients replay, except that a [code]send[/code] has the seat input in [code]input[/code].

const _Interests := preload("interests.gd")
const _Json := preload("../driver/json.gd")
const _Link := preload("link.gd")
const _Outbox := preload("outbox.gd")
const _Places := preload("places.gd")
const _Refusal := preload("refusal.gd")
const _Requests := preload("requests.gd")
const _Seat := preload("seat.gd")
const _ServerClock := preload("server_clock.gd")

# A token that is refused so soon after it was made will be refused again.
const _RENEWED_MS := 60_000.0
# No node takes less than this (`limits.frame`).
const _FRAME_MIN := 1024
# The times for a second socket to open, and for the session to open on it.
const _REACH_MS := 6000.0
const _OPEN_MS := 2000.0

## The server's answer to the most recent [code]session.open[/code].
var opened := {}
## The largest frame that the server takes, in bytes, as far as it is known.
var frame_max := INF
var link: _Link

var _out: _Outbox
var _interests: _Interests
var _requests: _Requests
var _token := ""
var _renewed_at := -INF
## The connection state that was last reported to the game. Empty forces the next state to be reported, even if it is
## the same.
var _state := "offline"
var _abilities := {}
## A second socket that moves the session to the node owning its matches: [code]socket[/code], [code]url[/code],
## [code]due_at[/code], [code]is_open[/code], and its [code]session.open[/code]'s [code]id[/code]. The first socket
## closes only once the session opens there.
var _shortcut := {}


func _init(places: _Places, jitter_seed: int, clock: _ServerClock) -> void:
	link = _Link.new(places, jitter_seed)
	_out = _Outbox.new(link, clock)
	_interests = _Interests.new(_out)
	_requests = _Requests.new(_out, _interests)


func _notification(what: int) -> void:
	# An unanswered request keeps its seat, and the seat keeps the outbox.
	if what == NOTIFICATION_PREDELETE:
		_out.asked.clear()


func step(now: float, input: Dictionary) -> Array[Dictionary]:
	_out.now = now
	_out.effects = []
	if _shortcut and input.get("socket") == _shortcut.socket:
		_take_on_shortcut(input)
	elif input.get("socket", link.socket) == link.socket:
		_take(input)
	if link.is_open and now >= _out.clock.due_at:
		_out.ask({"type": "session.ping"})
	if _shortcut:
		_advance_shortcut()
	if link.is_open and not _shortcut.has("id"):
		_requests.send_waiting()
	return _out.effects


## Returns the time at which the driver should next feed a [code]wake[/code] input, unless something else happens first.
func next_wake() -> float:
	var at := minf(link.next_wake(not _requests.seats.is_empty()), _requests.next_wake())
	return minf(at, minf(_out.open_again_at, _shortcut.get("due_at", INF)))


func _take(input: Dictionary) -> void:
	match input.type:
		"heard":
			_hear(input.message)
		"send", "latest", "leave":
			_take_for_seat(input, _requests.seats.get(input.seat))
		"wake":
			_wake()
		"start":
			link.start(_out.now)
			if _state == "offline":
				_show("retrying")
			_wake()
		"stop":
			_close()
		"hint":
			link.hint(_out.now)
			_wake()
		"state":
			_abilities = {"state": 1}
			if _has_socket():
				_move()
		"token":
			_renewed(input.token if input.token else "")
		"signed_out":
			_stop(input.refusal)
		"connected":
			_interests.has_overlapped = false
			_out.ask(_open_message(link.places.current), _answered_open)
		"reached":
			link.lookout.reached(_out.now, input.url)
		"too_large":
			_too_large(input.id)
		"fault":
			# A fault costs the connection, and resuming puts the session into a known state again.
			_out.report(_Refusal.error("internal", str(input.get("error"))))
			if _has_socket():
				_lose()
		"closed":
			_closed(input.code, input.reason)
		"request":
			if not _refuses(input["call"]):
				_requests.add(input["call"], input.message)
		"cancel":
			_requests.cancel(input["call"])


func _take_for_seat(input: Dictionary, seat: _Seat) -> void:
	match input.type:
		"send" when not _refuses(input["call"]):
			if seat:
				seat.inputs.send(input.input, input["call"])
			else:
				_out.settle(input["call"], _Refusal.make("match.closed", "the match is over"))
		"latest" when seat != null:
			seat.inputs.latest(input.name, input.data)
		"leave" when seat != null:
			seat.leave(input["call"], input.get("detach", false))
			if link.phase == _Link._Phase.STOPPED:
				seat.stop()
		"leave":
			_out.settle(input["call"])


func _refuses(call_id: int) -> bool:
	if link.phase == _Link._Phase.STOPPED:
		_out.settle(call_id, _Refusal.make("offline", "the session is closed: sign in again"))
	return link.phase == _Link._Phase.STOPPED


func _has_socket() -> bool:
	return link.is_open or link.phase == _Link._Phase.CONNECTING


func _wake() -> void:
	match link.wake(_out.now, not _requests.seats.is_empty()):
		"connect":
			_out.effects.append({"do": "connect", "socket": link.connecting(_out.now), "url": link.places.current})
		"ping":
			_out.ask({"type": "session.ping"})
		"move":
			_move()
		"dead":
			if link.is_open:
				link.places.next()
			_lose()
	if link.is_open and _out.now >= _out.open_again_at:
		_lose()
	elif link.is_open:
		_requests.wake()


## Drops the current connection, and reconnects immediately.
func _move() -> void:
	_lose()
	link.retry(_out.now)
	_wake()


func _open_message(via: String) -> Dictionary:
	var message := _abilities.merged({"type": "session.open"})
	if _token:
		message["token"] = _token
	if link.places.learns:
		message["via"] = via
	if opened:
		var resume := {
			"token": opened.resume_token, "matches": {}, "channels": _interests.channels.duplicate(), "last": 1
		}
		for seat: _Seat in _requests.seats.values():
			resume.matches[seat.match_id] = seat.seq
		if _interests.unconfirmed:
			resume["unconfirmed"] = _interests.unconfirmed.duplicate()
		message["resume"] = resume
	return message


func _answered_open(answer: Dictionary) -> void:
	if answer.type != "error":
		_begin(answer)
	elif answer.code == "forbidden" or (answer.code == "unauthenticated" and _out.now < _renewed_at + _RENEWED_MS):
		_stop(_Refusal.make(answer.code, answer.get("message", ""), answer.details))
	elif answer.code == "unauthenticated":
		_out.hang_up()
		_out.effects.append({"do": "renew"})
		link.renewing(_out.now)
	else:
		var here := link.places.current
		# Another node may be ready at once, but a rate counts on all of them.
		_lose(_Refusal.retry_ms(answer, 0.0) if answer.code == "rate_limited" else 0.0)
		if answer.code == "draining":
			link.places.leave(_nodes_of(answer.details), here)
			link.drained()


func _renewed(token: String) -> void:
	if token:
		_token = token
	if link.phase != _Link._Phase.RENEWING:
		return
	if token:
		_renewed_at = _out.now
		link.retry(_out.now)
		_wake()
	else:
		link.lost(_out.now)


func _begin(answer: Dictionary) -> void:
	opened = answer
	if answer.get("frame_max"):
		frame_max = answer.frame_max
	_out.open_again_at = INF
	link.opened(_out.now, answer.heartbeat_ms, answer.nodes)
	_show("online")
	var found := {}
	for entry: Dictionary in answer.gone + answer.matches:
		found[entry["match"]] = entry
	for seat: _Seat in _requests.seats.values():
		seat.resume(found.get(seat.match_id, {}))
	_interests.ask_again()


func _closed(code: int, why: String) -> void:
	# The node closes this socket when the other one has the seats, which may be heard first.
	if _switch():
		return
	if code == 1008 and why == "replaced":
		_replaced()
	elif code == 1008 and why == "signed_out":
		_stop(_Refusal.make("unauthenticated", "the player signed out", {"reason": "signed_out"}))
	else:
		if code == 1001 and why == "going_away" and not link.is_open:
			link.drained()
		if code == 1009 and link.is_open:
			_drop_largest()
		_lose()


func _lose(at_least_ms := 0.0) -> void:
	_drop_shortcut()
	_out.hang_up()
	link.lost(_out.now, at_least_ms)
	_requests.lose()
	_show("retrying")
	if link.is_parked:
		for seat: _Seat in _requests.seats.values():
			seat.park()


## Ends the session for good, so that it cannot be resumed.
func _close() -> void:
	if link.is_open:
		# The end of the session would give up a seat whose detach still waits.
		for seat: _Seat in _requests.seats.values():
			if seat.is_leaving and seat.detaches:
				_out.ask({"type": "match.detach", "match": seat.match_id})
		_out.ask({"type": "session.close"})
	# Either node may have the seats by now.
	if _shortcut.has("id"):
		_out.effects.append({"do": "say", "socket": _shortcut.socket, "message": {"type": "session.close"}})
	_stop(_Refusal.make("offline", "the session is closed"))
	opened = {}
	for seat: _Seat in _requests.seats.values():
		seat.left()
	_interests.clear()


func _replaced() -> void:
	_stop(_Refusal.make("forbidden", "a newer connection has the session", {"reason": "replaced"}))


func _stop(why: Dictionary) -> void:
	_drop_shortcut()
	_out.hang_up()
	link.stop()
	_requests.stop(why)
	_show("offline", {"why": why})


func _show(state: String, more := {}) -> void:
	if state != _state:
		_state = state
		_out.effects.append(more.merged({"do": "link", "state": state}))


func _take_on_shortcut(input: Dictionary) -> void:
	if input.type == "connected":
		_shortcut.is_open = true
	elif input.type == "heard" and input.message.type == "session.opened" and _switch():
		_hear(input.message)
	else:
		_drop_shortcut()


func _offer_shortcut(nodes: Array) -> void:
	var urls := link.places.reachable(nodes)
	if urls and urls[0] != link.places.current and not _shortcut and link.is_open:
		_shortcut = {"socket": link.number(), "url": urls[0], "due_at": _out.now + _REACH_MS, "is_open": false}
		_out.effects.append({"do": "branch", "socket": _shortcut.socket, "url": urls[0]})


## Opens the session on the second socket once no request is in flight, whose answer would be lost. Gives up at the
## deadline.
func _advance_shortcut() -> void:
	if _out.now >= _shortcut.due_at:
		_drop_shortcut()
	elif _shortcut.is_open and not _shortcut.has("id") and not _requests.is_busy():
		_out.last_id += 1
		_shortcut["id"] = _out.last_id
		_shortcut.due_at = _out.now + _OPEN_MS
		var message := _open_message(_shortcut.url).merged({"id": _out.last_id})
		_out.effects.append({"do": "say", "socket": _shortcut.socket, "message": message})


## Makes the second socket the session's current one, if [code]session.open[/code] was sent on it. Returns whether it
## switched.
func _switch() -> bool:
	if not _shortcut.has("id"):
		return false
	_out.effects.append({"do": "switch", "socket": _shortcut.socket})
	link.adopt(_out.now, _shortcut.socket, _shortcut.url)
	_out.asked = {_shortcut.id: {"message": {}, "sent_at": _shortcut.due_at - _OPEN_MS, "hear": _answered_open}}
	_out.open_again_at = INF
	_shortcut = {}
	for seat: _Seat in _requests.seats.values():
		seat.away()
	_interests.has_overlapped = true
	# The game is not told of a break, only that the session is online on another node.
	_state = ""
	return true


func _drop_shortcut() -> void:
	if _shortcut:
		_out.effects.append({"do": "close", "socket": _shortcut.socket})
	_shortcut = {}


func _hear(message: Dictionary) -> void:
	link.heard(_out.now)
	var type: String = message.type
	if message.get("id") != null:
		_out.answered(message.id, message)
	elif type == "session.going_away":
		_going_away(message)
	elif type == "session.replaced":
		_replaced()
	elif type == "error" and (message.details.get("banned") or message.details.get("disconnected")):
		_stop(message)
	elif _interests.hear(message):
		var is_for_seat := type.begins_with("match.") and type != "match.settled"
		# An end with `commits` has a result that is refused or unconfirmed.
		if not is_for_seat or message.get("commits"):
			_out.report(message)
		for seat: _Seat in _requests.seats.values() if is_for_seat else []:
			if seat.match_id == message.get("match"):
				seat.hear(message)


func _going_away(message: Dictionary) -> void:
	if message.get("reason") == "direct":
		_offer_shortcut(_nodes_of(message))
		return
	link.places.leave(_nodes_of(message), link.places.current)
	if message.get("reason") in ["draining", "shutdown"]:
		link.drained()
	_lose()


## Fails the largest unanswered request, and later ones of that size. Called when a node or proxy has closed the socket
## because a frame was too large, without having announced its limit.
func _drop_largest() -> void:
	var largest := 0
	var size_max := -1
	for id: int in _out.asked:
		var size := 0
		for value: Variant in _out.asked[id].message.values():
			size += value.size() if value is PackedByteArray else _Json.write(value).to_utf8_buffer().size()
		if size > size_max:
			largest = id
			size_max = size
	if largest:
		frame_max = maxi(size_max, _FRAME_MIN)
		_too_large(largest)


func _too_large(id: int) -> void:
	var why := _Refusal.make(
		"too_large", "the server takes no frame above %d bytes" % frame_max, {"max": int(frame_max)}
	)
	_out.answered(id, _Refusal.as_error(why))


static func _nodes_of(fields: Dictionary) -> Array:
	return fields.nodes if fields.get("nodes") else []

extends RefCounted
## Does the IO for the session's state machine: opens sockets, writes frames and runs its timers. It has no protocol
## rules of its own.
##
## Events for the game are queued, and emitted only by [code]poll[/code]. So no handler runs in the middle of a step of
## the session.

signal link_changed(state: String, why: Dictionary)
signal match_told(seat: int, event: Dictionary)
signal pushed(message: Dictionary)
## The node has refused the access token.
signal renewal_wanted

const _Json := preload("json.gd")
const _Places := preload("../session/places.gd")
const _Receiver := preload("../state/receiver.gd")
const _Refusal := preload("../session/refusal.gd")
const _ServerClock := preload("../session/server_clock.gd")
const _Session := preload("../session/session.gd")
const _Socket := preload("socket.gd")
const _Waits := preload("waits.gd")

const _STATE_FRAME := 0xc1
const _CLOSING_MS := 2000
# After a longer pause between two polls the connection and the server's time are checked.
const _PAUSE_S := 2.0
# Resuming repeats a frame that cannot be read. So many in a row, each within this time of the last, end the session.
const _UNREADABLE_MAX := 3
const _UNREADABLE_MS := 30_000.0
# A browser reports such a frame as a plain break. So sockets that break this young are retried ever more slowly.
const _YOUNG_MS := 2000.0
const _HOLD_MS := 125.0
const _HOLD_MAX_MS := 8000.0

var waits := _Waits.new()
var receiver := _Receiver.new()
var clock := _ServerClock.new()
var session: _Session
var tls: TLSOptions
## The session's connection state. It may be newer than the last [code]link_changed[/code] signal.
var link := "offline"
## The error with which the session last went offline.
var why_offline := {}
## The access token with which the session was opened last.
var opened_with := ""
## How many sockets the session has tried.
var attempts := 0
## How many sign-ins are under way. Requests wait for them.
var sign_ins := 0

## The session's socket and perhaps a second one, by their numbers.
var _sockets := {}
var _current := 0
var _probes := {}
## The sockets that are being closed, each with the time at which it is dropped.
var _closing := {}
## The callables that wait for an outcome, by the number of their call.
var _calls := {}
var _last_call := 0
var _inputs: Array[Dictionary] = []
var _news: Array[Dictionary] = []
var _polled_at := INF
var _unreadable := 0
var _unreadable_at := -INF
var _opened_at := -INF
var _opening_with := ""
var _young_breaks := 0
## The time before which the session's timers are not run. It delays reconnecting after several sockets have broken
## right after opening.
var _held_until := 0.0


func _init() -> void:
	receiver.wrote.connect(_write)
	receiver.counted.connect(_count)


static func now() -> float:
	return Time.get_ticks_usec() / 1000.0


## Ends the current session, and starts one with this access token.
func begin(places: _Places, token: String) -> void:
	feed({"type": "stop"})
	session = _Session.new(places, randi(), clock)
	attempts = 0
	_unreadable = 0
	_young_breaks = 0
	_held_until = 0.0
	for input: Dictionary in [{"type": "state"}, {"type": "token", "token": token}, {"type": "start"}]:
		feed(input)


## Reconnects and resumes the session with this access token. The session then belongs to that token's sign-in.
func reopen(token: String) -> void:
	feed({"type": "token", "token": token})
	# A session opens anew whenever it is told of synced state.
	feed({"type": "state"})


## Drops the session without ending it, so that the server keeps its seats for the grace period.
func abandon() -> void:
	for socket: _Socket in _sockets.values() + _probes.values():
		socket.close()
	for kept: Variant in [_sockets, _probes, _closing, _calls, _news]:
		kept.clear()
	session = null
	link = "offline"
	receiver.reset()


func feed(input: Dictionary) -> void:
	if not session:
		return
	_inputs.append(input)
	# An effect may feed another input, which waits for its turn.
	if _inputs.size() > 1:
		return
	while _inputs:
		for effect in session.step(now(), _inputs[0]):
			_perform(effect)
		_inputs.pop_front()


## Passes a call to the session. [code]then[/code] later gets the answer (with [code]seat_key[/code] if it grants a
## seat), or an [code]error[/code] message.
func ask(then: Callable, input: Dictionary) -> void:
	_last_call += 1
	_calls[_last_call] = then
	input["call"] = _last_call
	if session:
		feed(input)
	else:
		_news.append({"do": "refuse", "call": _last_call, "refusal": _Refusal.make("offline", "sign in first")})


## Awaitable form of [code]ask[/code]: passes a call to the session, and returns its answer or an [code]error[/code]
## message.
func outcome_of(input: Dictionary) -> Dictionary:
	return await waits.outcome_of(ask.bind(input))


## Sends a request, with its fields copied, once no sign-in is in progress. Returns the answer, or an [code]error[/code]
## message.
func request(type: String, fields := {}) -> Dictionary:
	var message := {"type": type}
	for field: Variant in fields:
		var objection := _Json.objection(fields[field])
		if objection:
			await waits.frame()
			return _Refusal.error("bad_message", "%s of %s: %s" % [field, type, objection])
		message.merge({str(field): _Json.copy(fields[field])})
	while sign_ins > 0 and not waits.is_closed:
		await waits.frame()
	return await outcome_of({"type": "request", "message": message})


## Tells the game of an error that belongs to no call.
func report(refusal: Dictionary) -> void:
	_news.append({"do": "push", "message": _Refusal.as_error(refusal)})


## Reads the sockets, runs the session's timers, and emits the queued events. Reading comes first, so that a pause of
## the game is not mistaken for a silent server.
func poll() -> void:
	_tell()
	for number: int in _sockets.keys():
		_read(number)
	_probe()
	for socket: _Socket in _closing.keys():
		socket.poll()
		if socket.is_closed or Time.get_ticks_msec() > _closing[socket]:
			_closing.erase(socket)
	# The time of day also runs while the device sleeps.
	var time := Time.get_unix_time_from_system()
	if time > _polled_at + _PAUSE_S:
		feed({"type": "hint"})
	_polled_at = time
	if session and now() >= maxf(session.next_wake(), _held_until):
		feed({"type": "wake"})
	_tell()
	waits.poll()


func _perform(effect: Dictionary) -> void:
	match effect.do:
		"say":
			_say(effect.socket, effect.message)
		"write":
			_write(effect.frame)
		"connect":
			attempts += 1
			_use(effect.socket)
			_dial(effect.socket, effect.url)
		"branch":
			_dial(effect.socket, effect.url)
		"switch":
			_use(effect.socket)
		"close":
			_close(_sockets, effect.socket)
		"link":
			link = effect.state
			if link == "online":
				_opened_at = now()
				opened_with = _opening_with
			why_offline = effect.get("why", why_offline)
			_news.append(effect)
			if link == "offline":
				# Each sign-in has a session of its own, so this one will not come back to its seats.
				feed({"type": "stop"})
		_:
			_news.append(effect)


## Emits the events queued so far. Those that handlers cause wait for the next call, so a call that keeps failing cannot
## loop forever.
func _tell() -> void:
	for _each in _news.size():
		if _news.is_empty():
			return
		var effect: Dictionary = _news.pop_front()
		match effect.do:
			"answer":
				var answer: Dictionary = effect.answer if effect.answer else {"type": "done"}
				_settle(effect["call"], answer.merged({"seat_key": effect.seat}) if effect.has("seat") else answer)
			"refuse":
				_settle(effect["call"], _Refusal.as_error(effect.refusal))
			"match":
				match_told.emit(effect.seat, effect.event)
			"push":
				pushed.emit(effect.message)
			"link":
				link_changed.emit(effect.state, effect.get("why", {}))
			"renew":
				renewal_wanted.emit()


func _settle(call_id: int, outcome: Dictionary) -> void:
	var then: Callable = _calls.get(call_id, Callable())
	_calls.erase(call_id)
	if then.is_valid():
		then.call(outcome)


func _say(number: int, message: Dictionary) -> void:
	if message.type == "session.open":
		_opening_with = message.get("token", "")
	var frame := _Json.write(message).to_utf8_buffer()
	if frame.size() > session.frame_max and message.type != "session.open":
		feed({"type": "too_large", "id": message.id})
	elif _sockets.has(number):
		_sockets[number].send(frame, WebSocketPeer.WRITE_MODE_TEXT)


func _write(frame: PackedByteArray) -> void:
	if _sockets.has(_current):
		_sockets[_current].send(frame, WebSocketPeer.WRITE_MODE_BINARY)


func _count(match_id: String, n: int) -> void:
	feed({"type": "heard", "socket": _current, "message": {"type": "match.frame", "match": match_id, "n": n}})


func _use(number: int) -> void:
	_close(_sockets, _current)
	_current = number
	receiver.reset()


func _dial(number: int, url: String) -> void:
	var probe: _Socket = _probes.get(url)
	# An open probe is used, because behind a load balancer another socket might reach the silent node again.
	if probe and probe.is_open and not probe.is_closed:
		_probes.erase(url)
		_sockets[number] = probe
		feed({"type": "connected", "socket": number})
	else:
		_sockets[number] = _Socket.new(url, tls)


func _close(sockets: Dictionary, key: Variant) -> void:
	if sockets.has(key):
		sockets[key].close()
		_closing[sockets[key]] = Time.get_ticks_msec() + _CLOSING_MS
		sockets.erase(key)


func _read(number: int) -> void:
	var socket: _Socket = _sockets.get(number)
	if not socket:
		return
	var was_open := socket.is_open
	var frames := socket.poll()
	if socket.is_open and not was_open:
		feed({"type": "connected", "socket": number})
	for frame: Variant in frames:
		if not _sockets.has(number):
			return
		var fault := _hear(number, frame)
		if fault and number == _current:
			_fail(fault)
		elif fault:
			socket.is_closed = true
		_tell()
	if socket.has_refused_frame() and number == _current and _sockets.has(number):
		_fail("the engine refuses a frame of the server: " + socket.close_reason)
	elif socket.is_closed and _sockets.has(number):
		if number == _current and link == "online":
			_note_break(socket)
		_close(_sockets, number)
		feed(_end_of(number, socket))


## Handles an unreadable frame: drops the connection, or ends the session if such frames keep coming.
func _fail(fault: String) -> void:
	_unreadable = _unreadable + 1 if now() < _unreadable_at + _UNREADABLE_MS else 1
	_unreadable_at = now()
	if _unreadable < _UNREADABLE_MAX:
		feed({"type": "fault", "error": fault})
	else:
		feed({"type": "signed_out", "refusal": _Refusal.make("bad_message", fault)})


func _note_break(socket: _Socket) -> void:
	_young_breaks = _young_breaks + 1 if now() < _opened_at + _YOUNG_MS and not socket.close_reason else 0
	if _young_breaks >= _UNREADABLE_MAX:
		_held_until = now() + minf(_HOLD_MS * pow(2.0, _young_breaks), _HOLD_MAX_MS) * randf_range(0.5, 1.0)


## Builds the session's input for a closed socket. The engine discards messages that arrive together with the close,
## such as the push that explains it, so that push is reconstructed from the close reason.
func _end_of(number: int, socket: _Socket) -> Dictionary:
	var why := socket.close_reason
	var push := {}
	if why in ["banned", "disconnected"]:
		push = _Refusal.error("forbidden", "an operator has ended the session", {why: true})
	elif why == "going_away" and session.link.is_open:
		push = {"type": "session.going_away", "reason": "draining"}
	if push:
		return {"type": "heard", "socket": number, "message": push}
	return {"type": "closed", "socket": number, "code": socket.close_code, "reason": why}


## Handles a received frame. Returns a description of the problem if it is unreadable, otherwise an empty string.
func _hear(number: int, frame: Variant) -> String:
	if frame is PackedByteArray:
		var is_state: bool = number == _current and not frame.is_empty() and frame[0] == _STATE_FRAME
		return "" if is_state and receiver.hear_frame(frame) else "a frame of synced state is damaged"
	var message: Variant = _Json.parse(frame)
	if not (message is Dictionary and message.get("type") is String):
		return "the server has sent a frame that is not a message"
	if message.type == "error" and message.get("details") == null:
		message["details"] = {}
	if number == _current:
		receiver.hear_message(message)
	feed({"type": "heard", "socket": number, "message": message})
	return ""


## Opens the probes that the session wants, and closes the others. One that has failed is not opened again.
func _probe() -> void:
	if not session:
		return
	var wanted := session.link.lookout.probes
	for url: String in _probes.keys():
		if url not in wanted:
			_close(_probes, url)
	for url: String in wanted.duplicate():
		if not _probes.has(url):
			_probes[url] = _Socket.new(url, tls)
		var probe: _Socket = _probes[url]
		var was_open := probe.is_open
		probe.poll()
		if probe.is_open and not was_open:
			feed({"type": "reached", "url": url})

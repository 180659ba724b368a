extends RefCounted
## Tracks the game's unanswered requests, and the seats that its joins have obtained. After a lost connection a request
## is resent, unless it could then take effect twice.

const _Interests := preload("interests.gd")
const _Outbox := preload("outbox.gd")
const _Refusal := preload("refusal.gd")
const _Seat := preload("seat.gd")

const _ANSWER_MS := 40_000.0
const _SLEPT_MS := 5000.0
# A call of a function pauses for 250 ms, and then twice as long each time up to 4 s: about 40 s in all.
const _PAUSE_MS := 250.0
const _PAUSE_MAX_MS := 4000.0
const _PAUSES_MAX := 13
const _JOINS: Array[String] = ["match.join", "match.quick", "world.enter"]
# Twice is not the same as once for these, so the game decides what to do when the answer was lost.
const _ONCE: Array[String] = [
	"match.create",
	"channel.send",
	"storage.put",
	"storage.delete",
	"party.leave",
	"party.kick",
	"group.create",
	"function.call",
]

## The seats by their keys.
var seats := {}

var _out: _Outbox
var _interests: _Interests
var _waiting: Array[_Request] = []
var _last_seat := 0
var _match_id := RegEx.create_from_string("^[0-7][0-9a-hjkmnp-tv-z]{25}$")


class _Request:
	## The id of the game's call, or 0 if the game no longer waits for the answer.
	var call_id: int
	var message: Dictionary
	## When the request times out, or when its retry delay ends. INF while it is waiting to be sent.
	var due_at := INF
	var was_sent := false
	var id := 0
	var pauses := 0
	var is_paused := false

	## Returns whether this is a function call with an idempotency key, which makes it safe to resend.
	func is_keyed() -> bool:
		return message.type == "function.call" and message.get("key") != null


func _init(out: _Outbox, interests: _Interests) -> void:
	_out = out
	_interests = interests


func next_wake() -> float:
	var at := INF
	for key: int in seats:
		at = minf(at, seats[key].next_wake())
	for request in _waiting:
		at = minf(at, request.due_at)
	return at


func wake() -> void:
	for seat: _Seat in seats.values():
		seat.wake()
	for request: _Request in _waiting.duplicate():
		if _out.now < request.due_at:
			continue
		if request.is_paused:
			request.due_at = INF
		elif _out.now > request.due_at + _SLEPT_MS:
			# After a sleep the answer may be among what is still to be read.
			request.due_at = _out.now + _SLEPT_MS
		else:
			_refuse(request, _Refusal.make("timeout", "the server did not answer"))


## Returns whether a request or leave is in flight, whose answer would be lost with the connection.
func is_busy() -> bool:
	var is_sent := func(request: _Request) -> bool: return request.due_at != INF
	return _waiting.any(is_sent) or seats.values().any(func(seat: _Seat) -> bool: return seat.is_leaving)


func add(call_id: int, message: Dictionary) -> void:
	# A join that was cancelled and is asked for again takes over the request, so that the match sees one join.
	for other in _waiting:
		if other.call_id == 0 and message.type in _JOINS and other.message == message:
			other.call_id = call_id
			return
	var request := _Request.new()
	request.call_id = call_id
	request.message = message
	_waiting.append(request)


func cancel(call_id: int) -> void:
	for request: _Request in _waiting.duplicate():
		if request.call_id != call_id:
			continue
		request.call_id = 0
		if request.due_at == INF or request.is_paused:
			_waiting.erase(request)
		elif request.message.type in _JOINS:
			_out.ask({"type": "match.abort", "request": request.id})


## Sends the pending leaves and requests. A leave and a join that may concern the same match are never in flight
## together, because the leave would give up the seat that the join obtains.
func send_waiting() -> void:
	var leaving: Array[_Seat] = []
	for key: int in seats:
		var seat: _Seat = seats[key]
		if not seat.is_leaving:
			continue
		leaving.append(seat)
		if not _waiting.any(func(request: _Request) -> bool: return request.due_at != INF and _may_join(seat, request)):
			seat.send_leave()
	for request: _Request in _waiting.duplicate():
		if request.due_at == INF and not leaving.any(_may_join.bind(request)):
			_send(request)


## Notes that the connection is lost.
func lose() -> void:
	for seat: _Seat in seats.values():
		seat.away()
	for request: _Request in _waiting.duplicate():
		var may_count_twice: bool = request.due_at != INF and request.message.type in _ONCE and not request.is_keyed()
		request.due_at = INF
		if request.call_id == 0 or may_count_twice:
			_refuse(request, _Refusal.make("connection_lost", "the connection ended before the answer"))


func stop(why: Dictionary) -> void:
	for seat: _Seat in seats.values():
		seat.stop()
	for request: _Request in _waiting.duplicate():
		_refuse(request, why)


## Returns whether the request is a join that might return this seat. Only a join by another match's id is known not to.
func _may_join(seat: _Seat, request: _Request) -> bool:
	var id := str(request.message.get("match"))
	return request.message.type in _JOINS and (id == seat.match_id or not _match_id.search(id))


func _send(request: _Request) -> void:
	var message := request.message
	var is_repeat := request.was_sent
	request.id = _out.last_id + 1
	request.due_at = _out.now + _ANSWER_MS
	request.was_sent = true
	request.is_paused = false
	if is_repeat:
		message.erase("fresh")
	_out.ask(message, _answered.bind(request, is_repeat))


func _answered(answer: Dictionary, request: _Request, is_repeat: bool) -> void:
	if answer.get("code") == "queue.already_waiting" and answer.details.get("ticket"):
		# The player waits already: an answer was lost, or the game was started again.
		answer = {"type": "queue.joined", "ticket": answer.details.ticket}
	if answer.type == "match.joined":
		_joined(request, answer)
		_waiting.erase(request)
	elif answer.type != "error":
		_interests.follow(request.message, answer)
		if request.call_id:
			_out.effects.append({"do": "answer", "call": request.call_id, "answer": answer})
		_waiting.erase(request)
	elif request.is_keyed():
		_call_failed(request, answer, is_repeat)
	elif answer.code == "aborted" and request.call_id:
		# The join was asked for again after its abort.
		request.due_at = INF
	else:
		_refuse(request, answer)


## Handles an error of a function call that has an idempotency key: retries with backoff, or fails the call. Only an
## error from the function itself proves that no earlier attempt took effect.
func _call_failed(request: _Request, why: Dictionary, is_repeat: bool) -> void:
	var is_temporary := _Refusal.is_temporary(why)
	# A key that the game has chosen may have been sent before.
	var is_only: bool = not is_repeat and (request.message.get("fresh") or not is_temporary)
	if why.code.begins_with("function.") or (is_only and why.code != "unavailable"):
		_refuse(request, why)
	elif not is_temporary:
		_refuse(request, _Refusal.make("connection_lost", why.get("message", "")))
	elif request.call_id == 0 or request.pauses >= _PAUSES_MAX:
		_refuse(request, _Refusal.make("timeout", why.get("message", "")))
	else:
		var pause := minf(_PAUSE_MS * pow(2.0, request.pauses), _PAUSE_MAX_MS)
		request.pauses += 1
		request.is_paused = true
		request.due_at = _out.now + maxf(pause, _Refusal.retry_ms(why, 0.0))


func _refuse(request: _Request, refusal: Dictionary) -> void:
	# With the key the game can ask again without paying twice.
	if request.is_keyed():
		refusal = refusal.duplicate(true)
		refusal.details["key"] = request.message.key
	_waiting.erase(request)
	if request.call_id:
		_out.settle(request.call_id, refusal)
	request.call_id = 0


func _joined(request: _Request, answer: Dictionary) -> void:
	var known := seats.values().filter(func(other: _Seat) -> bool: return other.match_id == answer["match"])
	var seat: _Seat = known[0] if known else _add_seat(request.message, answer)
	if known:
		if request.call_id:
			seat.hold()
		seat.joined(answer)
	elif request.call_id == 0:
		# Nobody waits for the join any more. A lasting seat that the player had before it stays theirs.
		seat.leave(0, answer.get("rejoined") == true and answer.get("lasting") == true)
	if request.call_id:
		_out.effects.append({"do": "answer", "call": request.call_id, "answer": answer, "seat": seat.key})


func _add_seat(asked: Dictionary, answer: Dictionary) -> _Seat:
	var how := {}
	for field: String in ["role", "ctx", "password"]:
		if asked.has(field) and (field != "password" or asked.password):
			how[field] = asked[field]
	_last_seat += 1
	var seat := _Seat.new(_out, _last_seat, answer, how)
	seat.forgotten.connect(_forget)
	seats[seat.key] = seat
	return seat


func _forget(key: int) -> void:
	seats.erase(key)

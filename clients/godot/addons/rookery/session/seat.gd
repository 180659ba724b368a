extends RefCounted
## Tracks one seat in a match across reconnects: which outputs were received, and how to rejoin. Each output without a
## key is delivered once and in order, or else the game gets a reset.

## Emitted when the session no longer follows the match, so that the seat can be removed.
signal forgotten(key: int)

## The seat's status. [code]AWAY[/code] means that the connection is lost, or that a rejoin is in progress.
enum _Status { SEATED, AWAY, OVER }

const _Json := preload("../driver/json.gd")
const _Outbox := preload("outbox.gd")
const _Refusal := preload("refusal.gd")
const _SeatInputs := preload("seat_inputs.gd")

const _RETRY_MS := 1000.0
const _OPEN_AGAIN_MS := 1000.0
# The server answers a join after 30 s at the latest.
const _JOIN_MS := 40_000.0
# A detach waits so long at most for the inputs before it.
const _DRAIN_MS := 5000.0
const _NOBODY := -1
# These pushes of the old match may still arrive during a transfer, and do not end its wait.
const _TRAILING: Array[String] = ["match.data", "match.players", "match.ack", "match.frame", "match.resend"]

var key: int
var match_id: String
## The highest [code]seq[/code] received among the match's ordered outputs. Keyed values do not count.
var seq: int
var inputs: _SeatInputs
var is_leaving: bool:
	get:
		return _leaving != _NOBODY
## Whether the leave is a detach, which keeps the seat.
var detaches := false

var _out: _Outbox
## The fields of the join that the seat needs when it has to join again.
var _how: Dictionary
var _seat: int
var _codec: String
var _status := _Status.SEATED:
	set(status):
		_status = status
		inputs.may_send = _status == _Status.SEATED and not is_leaving
## The id of the call giving up the seat: 0 if no caller awaits the result, and [code]_NOBODY[/code] if the player is
## not leaving.
var _leaving := _NOBODY:
	set(call_id):
		_leaving = call_id
		inputs.may_send = _status == _Status.SEATED and not is_leaving
## A reference count: how many of the game's joins hold this seat and have not left it.
var _holders := 1
## The earliest time at which [code]match.leave[/code] or [code]match.detach[/code] may be sent. INF while one is in
## flight.
var _leave_at := INF
## Whether a detach waits for pending inputs to be acknowledged. The node answers a detach at once, and acknowledges
## none after it.
var _drains := false
var _waits_for := ""
## Whether the answer to a join has just reset the seat, with no push since. Used to ignore a duplicate
## [code]match.reset[/code].
var _is_reset := false
## The `seq` of each key's value.
var _values := {}
## The keys of published values that the server has not resent since the seat was resumed. Those that remain were
## removed in the meantime.
var _unconfirmed := {}
var _join_at := INF


func _init(out: _Outbox, seat_key: int, answer: Dictionary, how: Dictionary) -> void:
	_out = out
	key = seat_key
	_how = how
	match_id = answer["match"]
	seq = answer.seq
	_seat = answer.seat
	_codec = answer.codec
	inputs = _SeatInputs.new(out, match_id, answer.n)


func next_wake() -> float:
	return minf(minf(_join_at, inputs.next_wake()), _leave_at if _leave_at > _out.now else INF)


func wake() -> void:
	if _out.now >= _join_at:
		_join(match_id)
	inputs.wake()


## Adds a holder: another join by the game now shares this seat. A pending leave then completes without giving up the
## seat.
func hold() -> void:
	_holders += 1
	if is_leaving:
		_out.settle(_leaving)
	_leaving = _NOBODY
	# The current values follow every join, and the new holder has heard none of them.
	for name: String in _values:
		_values[name] = -1


## Lets one holder leave. The last one gives the seat up, or with `detach` only stops following the match.
func leave(call_id: int, detach: bool) -> void:
	_holders -= 1
	if _holders != 0:
		_out.settle(call_id)
		return
	_leaving = call_id
	detaches = detach
	_drains = detach and _status == _Status.SEATED and not inputs.is_empty()
	_leave_at = _out.now + _DRAIN_MS if _drains else 0.0


## Sends the pending leave or detach request if it is due. Called only while no join that might return this seat is in
## flight.
func send_leave() -> void:
	if _drains and inputs.is_empty():
		_leave_at = 0.0
	if is_leaving and _status == _Status.SEATED and _out.now >= _leave_at:
		_leave_at = INF
		_drains = false
		_out.ask({"type": "match.detach" if detaches else "match.leave", "match": match_id}, _answered_leave, self)


## Notes that the connection is lost.
func away() -> void:
	if _status == _Status.SEATED:
		_status = _Status.AWAY
	_join_at = INF


## Tells the game that the match is parked because the server stopped. A node that redirected its players could not tell
## them itself.
func park() -> void:
	if _waits_for != "parked":
		hear({"type": "match.waiting", "why": "parked"})


## Abandons the pending inputs and completes any pending leave. Called when the session stops reconnecting
## automatically.
func stop() -> void:
	away()
	inputs.abandon()
	if is_leaving:
		left()


## Restores the seat after the session has reopened. [code]found[/code] is the server's entry for this match, and may be
## empty.
func resume(found: Dictionary) -> void:
	var why: Variant = found.get("why")
	if found.has("seat") and found.seat == _seat:
		_codec = found.codec
		_sit(found.seat, found.n)
	elif found.has("seat"):
		# The answer to the join that gave this seat was lost.
		inputs.abandon()
		_join(match_id)
	elif why in ["ended", "lost"]:
		_end(why, _payload(found.get("result")))
	elif is_leaving:
		left()
	elif why == "moving":
		_out.open_again_at = _out.now + _OPEN_AGAIN_MS
	else:
		# Also after `failed`: only the refusal of a join has the reason.
		_join(found.to if why == "moved" and found.get("to") else match_id)


## Handles the answer to a repeated join, whether the game requested it or this seat rejoined by itself.
func joined(answer: Dictionary) -> void:
	if _status == _Status.OVER:
		return
	_join_at = INF
	if answer["match"] != match_id:
		_move(answer)
		return
	var is_same_seat: bool = answer.seat == _seat
	_codec = answer.codec
	_tell({"is": "seated", "joined": answer})
	_is_reset = answer.seq > seq or not is_same_seat
	if _is_reset:
		_reset(answer.seq, null)
	if not is_same_seat:
		inputs.abandon()
	_sit(answer.seat, answer.n)


func hear(push: Dictionary) -> void:
	if _status == _Status.OVER:
		return
	if push.type != "match.waiting" and not (_waits_for == "transfer" and push.type in _TRAILING):
		_go_on()
	var is_repeat: bool = _is_reset and push.type == "match.reset" and push.seq == seq
	_is_reset = false
	if is_repeat:
		return
	match push.type:
		"match.frame":
			inputs.confirm(push.n)
		"match.data":
			_hear_data(push)
		"match.players":
			if _is_new(push.seq):
				_tell({"is": "players", "change": push})
		"match.ack":
			inputs.acknowledge(push.n)
		"match.resend":
			inputs.resend(push.n)
		"match.waiting":
			_waits_for = push.why
			_tell({"is": "waiting", "why": push.why})
		"match.reset":
			_reset(push.seq, push.get("players"))
			_sit(_seat, push.n)
		"match.moved":
			_move(push.merged({"match": push.to}, true))
		"match.kicked" when push.reason == "restored":
			# The match goes on from an older save, and gives out another seat.
			_join(match_id)
		"match.kicked":
			_end("replaced" if push.reason == "replaced" else "kicked", push.reason)
		"match.ended":
			_end("ended", _payload(push.get("result")))
		"match.failed":
			_end("failed", push.get("reason"))
		"match.lost":
			_end("lost", null)


## Gives the seat up.
func left() -> void:
	_status = _Status.OVER
	inputs.abandon()
	_tell({"is": "over", "why": "left", "result": null})
	if is_leaving:
		_out.settle(_leaving)
	_leaving = _NOBODY
	forgotten.emit(key)


func _tell(event: Dictionary) -> void:
	_out.effects.append({"do": "match", "seat": key, "event": event})


func _payload(payload: Variant) -> Variant:
	if _codec == "binary" and payload is String:
		return Marshalls.base64_to_raw(payload) if payload else PackedByteArray()
	if _codec != "binary" and payload is PackedByteArray:
		return _Json.parse(payload.get_string_from_utf8())
	return payload


func _go_on() -> void:
	if _waits_for:
		_waits_for = ""
		_tell({"is": "waiting", "why": null})


func _hear_data(push: Dictionary) -> void:
	var name: Variant = push.get("key")
	if name == null:
		if _is_new(push.seq):
			_tell({"is": "data", "data": _payload(push.get("data")), "seq": push.seq, "at": push.get("at")})
		return
	_unconfirmed.erase(name)
	if push.seq <= _values.get(name, -1):
		return
	var event := {"is": "value", "key": name, "isRemoved": push.get("removed") == true, "at": push.get("at")}
	if event.isRemoved:
		_values.erase(name)
	else:
		_values[name] = push.seq
		event["value"] = _payload(push.get("data"))
	_tell(event)


func _is_new(number: int) -> bool:
	if number <= seq:
		return false
	seq = number
	return true


func _join(id: String) -> void:
	_status = _Status.AWAY
	_join_at = _out.now + _JOIN_MS
	var request := _how.merged({"type": "match.join", "match": id})
	if id == match_id:
		request["since"] = seq
	_out.ask(request, _answered_join.bind(id == match_id), self)


func _answered_join(answer: Dictionary, is_here: bool) -> void:
	if answer.type != "error":
		joined(answer)
	elif not is_here and answer.code == "match.too_many" and answer.details.get("match"):
		# The player has moved once more since the session named this match.
		_join(answer.details["match"])
	elif _Refusal.is_temporary(answer):
		_join_at = _out.now + _Refusal.retry_ms(answer, _RETRY_MS)
	elif answer.code == "match.closed" and answer.details.get("status"):
		var result: Variant = _payload(answer.details.get("result"))
		_end(answer.details.status, answer.details.get("reason") if result == null else result)
	elif answer.code in ["match.not_found", "match.closed"]:
		_end("lost", null)
	elif answer.code == "forbidden":
		_end("replaced", "replaced")
	else:
		_end("refused", answer)


func _answered_leave(answer: Dictionary) -> void:
	var call_id := _leaving
	if answer.type != "error" or answer.get("code") == "match.not_joined":
		left()
	elif not is_leaving:
		return
	elif answer.code == "rate_limited" or (call_id == 0 and _Refusal.is_temporary(answer)):
		_leave_at = _out.now + _Refusal.retry_ms(answer, _RETRY_MS)
	else:
		_leaving = _NOBODY
		_holders += signi(call_id)
		_out.settle(call_id, answer)
		inputs.flush()


## Marks the seat as active on the current connection, where the match has applied its inputs up to number
## [code]n[/code].
func _sit(seat: int, n: int) -> void:
	_status = _Status.SEATED
	_go_on()
	_seat = seat
	inputs.sit(n)
	if _values:
		# All current values come before the answer to a ping. What is not among them was removed.
		_unconfirmed = _values.duplicate()
		_out.ask({"type": "session.ping"}, _confirm_values.bind(_unconfirmed), self)
	_leave_at = 0.0
	inputs.send_from(n + 1)


func _confirm_values(_answer: Dictionary, unconfirmed: Dictionary) -> void:
	if is_same(unconfirmed, _unconfirmed):
		for name: String in unconfirmed:
			_values.erase(name)
			_tell({"is": "value", "key": name, "isRemoved": true})


func _reset(number: int, players: Variant) -> void:
	seq = number
	_values.clear()
	_unconfirmed = {}
	_tell({"is": "reset"} if players == null else {"is": "reset", "players": players})


func _move(answer: Dictionary) -> void:
	inputs.abandon()
	inputs.forget_latest()
	_values.clear()
	_unconfirmed = {}
	_how.erase("password")
	# A gate of the new match may need the data of the first join, which a match of another codec could not read.
	if answer.codec != _codec:
		_how.erase("ctx")
	match_id = answer["match"]
	inputs.match_id = match_id
	seq = answer.seq
	_codec = answer.codec
	_join_at = INF
	_tell({"is": "moved", "joined": answer})
	_sit(answer.seat, answer.n)


func _end(why: String, result: Variant) -> void:
	_status = _Status.OVER
	inputs.close()
	_tell({"is": "over", "why": why, "result": result})
	if is_leaving:
		left()
	else:
		forgotten.emit(key)

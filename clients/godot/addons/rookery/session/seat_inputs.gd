extends RefCounted
## Queues and resends one seat's inputs until the match has applied them. Each is applied once and in order, across
## reconnects.

const _Outbox := preload("outbox.gd")
const _Refusal := preload("refusal.gd")

# So many inputs are under way at once. The server keeps 64 KiB of them for each seat, and takes 300 a second.
const _WINDOW := 128
const _OPEN_MAX := 1000
# Nothing that the server asks for again takes this long, so an input without an answer was lost on the way.
const _RESEND_MS := 10_000.0
const _RETRY_MS := 1000.0

var match_id: String
## Whether inputs may be sent: the seat is active on the current connection, and the player is not leaving it.
var may_send := true

var _out: _Outbox
var _open: Array[_Entry] = []
var _last: int
## The number of the last input that was sent on the current connection.
var _sent: int
## The pending latest-wins inputs, by name. Each replaces the previous one with that name.
var _latest := {}
var _held_until := 0.0
var _resend_at := INF


class _Entry:
	## The input dictionary that the caller passed. Its [code]n[/code] is updated whenever the input is renumbered.
	var given: Dictionary
	var call_id: int
	var was_sent := false
	var is_compact := false
	var n: int:
		set(number):
			n = number
			given["n"] = number


func _init(out: _Outbox, id: String, applied: int) -> void:
	_out = out
	match_id = id
	_last = applied
	_sent = applied


func is_empty() -> bool:
	return _open.is_empty()


func next_wake() -> float:
	if not may_send:
		return INF
	return _held_until if _held_until > 0.0 else _resend_at


func wake() -> void:
	if _out.now >= next_wake():
		_held_until = 0.0
		send_from(0)


## Sends `input.data`, or the frame that `input.compact` makes for the input's number.
func send(input: Dictionary, call_id: int) -> void:
	if _open.size() >= _OPEN_MAX:
		_out.settle(call_id, _Refusal.make("backlog_full", "too many inputs wait for the match"))
		return
	_last += 1
	var entry := _Entry.new()
	entry.given = input
	entry.call_id = call_id
	entry.n = _last
	_open.append(entry)
	flush(entry)


func latest(name: String, data: Variant) -> void:
	_latest[name] = {"data": data, "is_sent": false}
	flush()


func forget_latest() -> void:
	_latest.clear()


## Resynchronizes the inputs when the seat becomes active on a connection. The match has applied them up to number
## [code]n[/code].
func sit(n: int) -> void:
	_held_until = 0.0
	for value: Dictionary in _latest.values():
		value.is_sent = false
	_settle_up_to(n)
	# The match may have been restored from before inputs that it had acknowledged.
	_renumber(n + 1)


func acknowledge(n: int) -> void:
	_settle_up_to(n)
	_resend_at = _out.now + _RESEND_MS if _open else INF
	flush()


## Completes the compact inputs up to [code]n[/code], which a frame of synced state has confirmed. Other inputs wait for
## their own answers, which may still be errors.
func confirm(n: int) -> void:
	var at := 0
	while at < _open.size() and _open[at].n <= n:
		if _open[at].is_compact:
			_take(_open[at])
		else:
			at += 1


func resend(n: int) -> void:
	_renumber(n)
	send_from(n)


func send_from(n: int) -> void:
	_sent = maxi(n, _open[0].n if _open else 0) - 1
	flush()


## Fails all pending inputs, because the seat that they were meant for was given up or replaced.
func abandon() -> void:
	for entry in _open:
		if entry.was_sent:
			_out.settle(entry.call_id, _Refusal.make("connection_lost", "whether the input was applied is not known"))
		else:
			_out.settle(entry.call_id, _Refusal.make("match.not_joined", "the seat was given up before the input left"))
	_open.clear()


## Refuses all inputs, because the match is over.
func close() -> void:
	for entry in _open:
		_out.settle(entry.call_id, _Refusal.make("match.closed", "the match is over"))
	_open.clear()
	_latest.clear()


## Sends the pending inputs. Only [code]fresh[/code], the one just submitted, may go as a compact frame: a delayed or
## resent input is sent as a request, because it needs the answer that explains a refusal.
func flush(fresh: _Entry = null) -> void:
	if not may_send or _out.now < _held_until:
		return
	for entry in _open:
		if entry.n <= _sent:
			continue
		if entry.n >= _open[0].n + _WINDOW:
			break
		_sent = entry.n
		entry.was_sent = true
		var compact: Variant = entry.given.get("compact")
		entry.is_compact = entry == fresh and compact is Callable and compact.is_valid()
		if entry.is_compact:
			_out.write(compact.call(entry.n))
		else:
			var request := {"type": "match.send", "match": match_id, "n": entry.n, "data": entry.given.get("data")}
			_out.ask(request, _answered.bind(entry), self)
	_resend_at = _out.now + _RESEND_MS if _open else INF
	for name: String in _latest:
		var value: Dictionary = _latest[name]
		if not value.is_sent:
			value.is_sent = true
			var request := {"type": "match.send", "match": match_id, "data": value.data}
			_out.ask(request, _answered_latest.bind(name, value), self)


func _settle_up_to(n: int) -> void:
	while _open and _open[0].n <= n:
		_out.settle(_open.pop_front().call_id)
	_last = maxi(_last, n)


## Renumbers the pending inputs to start at [code]n[/code], if they start later. A gap would block the seat's inputs
## forever.
func _renumber(n: int) -> void:
	if (_open[0].n if _open else _last + 1) <= n:
		return
	for at in _open.size():
		_open[at].n = n + at
	_last = n + _open.size() - 1


func _answered(answer: Dictionary, entry: _Entry) -> void:
	if entry not in _open:
		return
	if answer.type != "error":
		_take(entry)
	elif answer.code in ["match.input_failed", "match.not_joined"]:
		_take(entry, answer)
	elif answer.code == "rate_limited":
		_hold(_Refusal.retry_ms(answer, _RETRY_MS))
	elif answer.code != "unavailable":
		_discard(entry, answer)
	elif not answer.details.has("n"):
		# With `n` the input came out of turn, and `match.resend` asks for it.
		_hold(_RETRY_MS)


func _answered_latest(answer: Dictionary, name: String, value: Dictionary) -> void:
	# No call waits for the answer, and the game would never learn that its values do not arrive.
	if answer.get("code") in ["too_large", "bad_message"]:
		_out.report(answer)
	if not is_same(_latest.get(name), value):
		return
	if answer.get("code") in ["rate_limited", "unavailable"]:
		value.is_sent = false
		_hold(_Refusal.retry_ms(answer, _RETRY_MS))
	else:
		_latest.erase(name)


## Completes and removes an input whose sequence number the server has consumed, with the error [code]refusal[/code] if
## it failed.
func _take(entry: _Entry, refusal := {}) -> void:
	_open.erase(entry)
	_out.settle(entry.call_id, refusal)
	flush()


## Fails an input that the server rejected, and renumbers the later inputs to close the gap.
func _discard(entry: _Entry, refusal: Dictionary) -> void:
	var at := _open.find(entry)
	_open.remove_at(at)
	for later: _Entry in _open.slice(at):
		later.n -= 1
	_last -= 1
	_out.settle(entry.call_id, refusal)
	send_from(entry.n)


## Pauses sending for [code]ms[/code] milliseconds, after which all pending inputs are resent.
func _hold(ms: float) -> void:
	_held_until = maxf(_held_until, _out.now + ms)

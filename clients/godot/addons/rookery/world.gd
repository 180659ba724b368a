class_name RookeryWorld
extends RefCounted
## A match's synced state: gives the newest state and the interpolated one to draw, and sends and predicts inputs.
##
## It is [member RookeryMatch.world], and stays the same object when the connection, the schema or the match changes.
## Structs and maps are dictionaries, and lists are arrays. They are changed in place: do not write to them.
## [code]rookery sdk --lang gdscript[/code] writes typed views of them.
## [codeblock]
## var state := GameState.new(game_match.world.state)
## game_match.world.changed.connect(func(): $Laps.text = str(state.laps))
## [/codeblock]

## Emitted when the first full snapshot of the state has arrived.
signal became_ready
## A frame has changed [member state].
signal changed
## A field of the root has changed. The name of a field in a struct has dots.
signal field_changed(field: String, value: Variant, before: Variant)
# The match sends this seat input, and calls `settled` with whether it was applied.
signal _submitted(input: Dictionary, settled: Callable)

const _Changes := preload("state/changes.gd")
const _Clock := preload("state/clock.gd")
const _Json := preload("driver/json.gd")
const _Listeners := preload("state/listeners.gd")
const _Mirror := preload("state/mirror.gd")
const _Past := preload("state/past.gd")
const _Paths := preload("state/paths.gd")
const _Receiver := preload("state/receiver.gd")
const _Scope := preload("state/scope.gd")
const _Screen := preload("state/screen.gd")
const _ShownListeners := preload("state/shown_listeners.gd")
const _StateTree := preload("state/tree.gd")

# A match without ticks is interpolated as if it had these.
const _TICK_MS := 50.0
# A node takes 300 inputs a second.
const _HZ_MAX := 240.0

## Whether the first full snapshot of the state has arrived. It never does in a match without synced state.
var is_ready: bool:
	get:
		return _mirror.root != null
## The state that the seat sees, as of the newest frame. Use it for rules and texts, and [member shown] for movement.
var state: Dictionary:
	get:
		return _tree.root
## The state to draw in this frame: slightly delayed, with smooth fields interpolated and predicted rows at their
## predicted values. Its dictionaries are separate from those of [member state], and are updated when it is first read
## in a frame.
var shown: Dictionary:
	get:
		_draw_once()
		return _past.tree.root if _past else {}
## The player's seat, which is the key of their row in a [code]t.bySeat[/code].
var seat := 0
## The match time of the newest frame, in milliseconds.
var time := 0
## The match time that [member shown] showed last, or -1. Inputs carry it, for the match's lag compensation.
var shown_time := -1.0

var _receiver: _Receiver
var _mirror := _Mirror.new()
var _tree := _StateTree.new()
var _listeners := _Listeners.new(_tree)
var _shown_listeners := _ShownListeners.new()
var _predictions: Array[RookeryPrediction] = []
var _clock := _Clock.new()
var _past: _Past
var _screen: _Screen
var _drawn_in := -1
var _match_id := ""
# The match that the state is of. After a transfer it is the one before, until a view comes.
var _read_id := ""
var _tick_ms := _TICK_MS
var _n := 0
var _is_closed := false
# The mistakes of the game that have been reported.
var _reported := {}


func _init(receiver: _Receiver) -> void:
	_receiver = receiver
	receiver.updated.connect(_read)


## Returns the signals of a map, set or list of [member state], such as [code]players.hand[/code].
func rows(table: String) -> RookeryRows:
	var listener := _listener_of(table)
	_listeners.add(listener)
	_listeners.announce.call_deferred()
	return listener


## Like [method rows], but for [member shown]: the signals are emitted when that state is updated for a frame. So a
## sprite that they create and free exists exactly while its row is drawn. [RookerySpawner] is built on this.
func shown_rows(table: String) -> RookeryRows:
	var listener := _listener_of(table)
	_shown_listeners.add(listener)
	_drawn_in = -1
	return listener


## Sends an input in a compact frame, with [member shown_time]. It is applied once, and in order with those of
## [method RookeryMatch.send]. A refusal is reported through the client's [code]error_reported[/code] signal.
func send(input: Variant) -> void:
	_send(input, Callable())


## Predicts the player's row of a top-level table. [param step] takes the row and an input, and changes the row as the
## match logic does. [param hz] is the number of inputs per second, by default the match's tick rate.
func predict(table: String, step: Callable, hz := 0.0) -> RookeryPrediction:
	return _predict([table], true, step, Callable(), hz)


## Predicts several rows, and those that the player spawns. [param step] takes the state, an input and the seat.
## [param tick] takes the state, and simulates the match tick that follows on these rows.[br]
## Among [param names], [code]ships[/code] is the player's row of a [code]t.bySeat[/code], all rows of another map, or a
## struct or field of the root. [code]shots.by[/code] is the rows whose field [code]by[/code] is the player's seat.
func predict_rows(names: PackedStringArray, step: Callable, tick := Callable(), hz := 0.0) -> RookeryPrediction:
	return _predict(names, false, step, tick, hz)


# The match has these values from now on.
func _seat(match_id: String, number: int, tick_hz: float) -> void:
	if match_id != _match_id or number != seat:
		for prediction in _predictions:
			prediction._clear()
	_match_id = match_id
	seat = number
	_tick_ms = 1000.0 / tick_hz if tick_hz > 0.0 else _TICK_MS
	_read(match_id)
	for prediction in _predictions:
		if not prediction._scope:
			prediction._reconcile()


# The player was transferred.
func _move(match_id: String, number: int, tick_hz: float, is_synced: bool) -> void:
	shown_time = -1.0
	_seat(match_id, number, tick_hz)
	if is_synced or not is_ready:
		return
	# No view will come that removes the rows of the match before.
	_listeners.announce()
	_apply(_mirror.clear(time)).call()


func _reset() -> void:
	for prediction in _predictions:
		prediction._reset()


# The state stays as it is, and `shown` goes on to it.
func _close() -> void:
	if _is_closed:
		return
	_is_closed = true
	_receiver.updated.disconnect(_read)
	for prediction in _predictions:
		prediction.stop()


func _now() -> float:
	return Time.get_ticks_usec() / 1000.0


# Returns whether a mistake of the game is reported for the first time.
func _is_news(mistake: String) -> bool:
	var was_reported := _reported.has(mistake)
	_reported[mistake] = true
	return not was_reported


func _listener_of(table: String) -> RookeryRows:
	var known := _mirror.layout.collections() if is_ready else PackedStringArray()
	if is_ready and table not in known:
		push_error('Rookery: the state has no map, set or list "%s". It has: %s' % [table, ", ".join(known)])
	return RookeryRows.new(table)


# Takes what is new in the match's copy.
func _read(match_id: String) -> void:
	var channel := _receiver.channel_of(match_id) if match_id == _match_id else null
	if not channel or _is_closed or not _mirror.is_behind(channel.copy):
		return
	_listeners.announce()
	var was_ready := is_ready
	var is_another := was_ready and match_id != _read_id
	var tell := _apply(_mirror.read(channel.copy, is_another, _tick_ms))
	# Another match has another clock, and so has one that went back to a save.
	if is_another or channel.copy.time < time:
		if _past:
			_past.reach(INF)
		_clock = _Clock.new()
		shown_time = -1.0
	_read_id = match_id
	time = channel.copy.time
	_n = channel.copy.n
	_clock.hear(_now(), time, _tick_ms)
	for prediction in _predictions:
		prediction._reconcile()
	if not was_ready:
		became_ready.emit()
	tell.call()


# Applies changes to both trees, and returns a function that emits their signals.
func _apply(changes: _Changes) -> Callable:
	var before := {}
	if _tree.root_slot and field_changed.get_connections():
		before = _Paths.copy_structs(_tree.root, _tree.root_slot.table.shape)
	if _past:
		_past.add(changes, _tick_ms)
	return _tell.bind(changes, _listeners.apply(changes), before)


func _tell(changes: _Changes, tell_rows: Callable, before: Dictionary) -> void:
	if changes.is_empty():
		return
	tell_rows.call()
	if field_changed.get_connections():
		for leaf in _mirror.root.table.leaves():
			var value: Variant = _Paths.read(state, leaf[1])
			if not _Paths.is_equal(value, _Paths.read(before, leaf[1])):
				field_changed.emit(".".join(leaf[1]), value, _Paths.read(before, leaf[1]))
	changed.emit()


func _draw_once() -> void:
	if _drawn_in == Engine.get_process_frames() or not is_ready or _shown_listeners.is_telling:
		return
	_drawn_in = Engine.get_process_frames()
	if not _past:
		_past = _Past.new(_mirror.all())
		_screen = _Screen.new(_past.tree)
	var now := _now()
	shown_time = maxf(0.0, _clock.read(now))
	_predictions = _predictions.filter(func(prediction: RookeryPrediction) -> bool: return not prediction._is_stopped)
	var going := _predictions.filter(func(prediction: RookeryPrediction) -> bool: return prediction._scope != null)
	_screen.begin(now, going)
	_past.show(shown_time, _tick_ms)
	for prediction: RookeryPrediction in going:
		prediction._draw(_screen, now)
	_screen.end()
	_shown_listeners.tell(_past.tree)


func _send(data: Variant, settled: Callable) -> Dictionary:
	if _is_closed:
		return {}
	var own: Variant = data.raw if data is RookeryView else data
	var objection := _Json.objection(own)
	if objection:
		push_error("Rookery: the input was not sent: %s" % objection)
		return {}
	_check_numbers(own)
	var input := _receiver.input(_match_id, _Json.copy(own), shown_time)
	if input.has("is_misfit") and _is_news("misfit"):
		push_warning("Rookery: the input %s does not fit the match's schema of inputs, and may be dropped." % [own])
	# A prediction that advances after a drawing is drawn anew.
	_drawn_in = -1
	_submitted.emit(input, _settle.bind(settled))
	return input


# The match drops such an input, and tells its sender nothing.
func _check_numbers(input: Variant) -> void:
	var stray := _receiver.stray_number(_match_id, input)
	if stray and _is_news("input " + stray.field):
		push_warning("Rookery: the match drops an input: %s %s." % [stray.field, stray.why])


# A prediction may be gone before its inputs are settled.
func _settle(is_applied: bool, settled: Callable) -> void:
	if settled.is_valid():
		settled.call(is_applied)


func _predict(
	names: PackedStringArray, is_one_row: bool, step: Callable, tick: Callable, hz: float
) -> RookeryPrediction:
	if hz < 0.0 or hz > _HZ_MAX:
		push_error("Rookery: a prediction makes at most %d inputs a second, not %s" % [_HZ_MAX, hz])
	if not step.is_valid():
		push_error("Rookery: a prediction needs a step function")
	var host := RookeryPrediction._Host.new()
	host.scope = _scope_of.bind(names, is_one_row)
	host.n = _last_input
	host.send = _send
	host.pace = _pace
	host.step_ms = _step_ms.bind(minf(hz, _HZ_MAX))
	host.now = _now
	var prediction := RookeryPrediction.new(host, step, tick)
	_predictions = _predictions.duplicate()
	_predictions.append(prediction)
	if _is_closed:
		prediction.stop()
	prediction._reconcile()
	return prediction


func _scope_of(last: _Scope, names: PackedStringArray, is_one_row: bool) -> _Scope:
	if not is_ready or _read_id != _match_id:
		return null
	if last and last.is_for(seat):
		return last
	var scope := _Scope.new(_mirror, _tree.root, names, seat, is_one_row)
	if scope.unknown:
		var takes := "top-level maps of structs, their int fields and fields of the root"
		if is_one_row:
			takes = "a top-level map of structs by seat"
		push_error('Rookery: "%s" cannot be predicted. That takes %s.' % [", ".join(scope.unknown), takes])
	return scope


func _last_input() -> int:
	return _n


func _pace() -> float:
	return _receiver.pace_of(_match_id)


func _step_ms(hz: float) -> float:
	return 1000.0 / hz if hz > 0.0 else _tick_ms

class_name RookeryPrediction
extends RefCounted
## Client-side prediction of rows, from [method RookeryWorld.predict] or [method RookeryWorld.predict_rows].
##
## Each input is applied to the rows immediately, and is kept until a server frame includes it. On each frame the
## remaining inputs are replayed on the server's rows. [RookeryPredictor] does all this for the local player without
## code.

const _Motion := preload("state/motion.gd")
const _Paths := preload("state/paths.gd")
const _Scope := preload("state/scope.gd")
const _Screen := preload("state/screen.gd")

# Without frames the rows stop after a second. The seat has at most 128 inputs under way.
const _AHEAD_MS := 1000.0
const _AHEAD_MAX := 120.0
# A game that was busy for longer makes up for only so much.
const _BEHIND_MS := 250.0
# So many of the first predictions are not wrong by chance.
const _WRONG_TO_WARN := 30

## How many times a prediction has been checked against a server frame that included the predicted input.
var predictions := 0
## How many predictions were wrong: the server's row differed in a field that the step function writes.
var mispredictions := 0
## The predicted row after all inputs so far, or the whole state if several rows are predicted. It is null while the row
## does not exist.
var predicted: Variant:
	get:
		return _scope.subject(_state) if _scope else null

var _host: _Host
var _step: Callable
var _tick: Callable
var _scope: _Scope
var _state := {}
## The predicted rows as they were in the last server frame. [code]_motions[/code] has each row's motion after the last
## step.
var _known := {}
var _motions := {}
var _pending: Array[_Pending] = []
var _stepped_at := NAN
var _advanced_at := 0.0
var _drawn_at := NAN
var _is_stopped := false


# What a prediction asks of its world. A Callable does not keep the world alive.
class _Host:
	# Takes the last scope, and returns the one that fits now, or null while there is no state.
	var scope: Callable
	# Returns the last input that the state shows.
	var n: Callable
	# Takes an input and a function that hears whether it was applied. Returns the seat's input, or nothing.
	var send: Callable
	# Returns how much faster than usual the inputs are to be made.
	var pace: Callable
	var step_ms: Callable
	var now: Callable


class _Pending:
	var input: Dictionary
	# The predicted rows after this input.
	var expected: Dictionary
	var is_applied := false


func _init(host: _Host, step: Callable, tick: Callable) -> void:
	_host = host
	_step = step
	_tick = tick


## Runs the prediction steps that are due. Call it every frame, before [member RookeryWorld.shown] is read. For each
## step, [param read_input] gets [member predicted] and returns the input, or null to skip the step.
func advance(read_input: Callable) -> void:
	if _is_stopped:
		return
	var now: float = _host.now.call()
	var step_ms: float = _host.step_ms.call()
	if is_nan(_stepped_at):
		_stepped_at = now - step_ms
	else:
		_stepped_at += (now - _advanced_at) * (1.0 - _host.pace.call())
	_advanced_at = now
	_stepped_at = maxf(_stepped_at, now - maxf(_BEHIND_MS, 2.0 * step_ms))
	while _stepped_at + step_ms <= now:
		_stepped_at += step_ms
		for motion: _Motion in _motions.values():
			motion.step([])
		if predicted == null or _pending.size() >= clampf(_AHEAD_MS / step_ms, 4.0, _AHEAD_MAX):
			continue
		var input: Variant = read_input.call(predicted)
		if input != null and _scope:
			_predict(input)


## Ends the prediction. Its rows are shown like the others again.
func stop() -> void:
	_is_stopped = true
	_clear()


# Forgets the rows and their inputs.
func _clear() -> void:
	_scope = null
	_pending.clear()
	_motions.clear()


# The match may have gone back to a save, so no frame may ever count the inputs that it had acknowledged.
func _reset() -> void:
	_pending = _pending.filter(func(pending: _Pending) -> bool: return not pending.is_applied)


# Takes the server's rows, and replays the inputs that they do not show.
func _reconcile() -> void:
	# The step function's node has been freed.
	if not _step.is_valid():
		stop()
	var last := _scope
	_scope = null if _is_stopped else _host.scope.call(last)
	if not _scope:
		return
	var before := _scope.bodies(_state) if _scope == last else {}
	var known := _known
	_state = _scope.copy()
	_known = _scope.bodies(_state)
	var n: int = _host.n.call()
	var shown: _Pending
	while _pending and _pending[0].input.get("n", n + 1) <= n:
		shown = _pending.pop_front()
	if shown and _scope == last:
		_check(shown.expected, known)
	var bodies := _known
	for pending in _pending:
		bodies = _apply(pending.input.data)
		pending.expected = bodies
	var kept := _follow(bodies)
	for id: String in _motions:
		_motions[id].correct(before[id].values if kept.has(id) and before.has(id) else [])


func _draw(screen: _Screen, now: float) -> void:
	var fade := _Motion.fade_of(_drawn_at, now)
	var ahead := 1.0 if is_nan(_stepped_at) else 1.0 - clampf((now - _stepped_at) / _host.step_ms.call(), 0.0, 1.0)
	_drawn_at = now
	for motion: _Motion in _motions.values():
		motion.draw(fade, ahead)
	screen.cover(self, _scope.parts, _state, _motions.values())


func _predict(controls: Variant) -> void:
	var pending := _Pending.new()
	pending.input = _host.send.call(controls, _settled.bind(pending))
	if pending.input.is_empty() or not _scope:
		return
	# A row that the input spawns is drawn from where it is before the tick.
	var stages: Array[Dictionary] = [_scope.snapshot(_state)]
	pending.expected = _apply(pending.input.data, stages)
	_pending.append(pending)
	_follow(pending.expected)
	for motion: _Motion in _motions.values():
		var body := motion.body
		var from := []
		for stage in stages:
			if from.is_empty() and stage[body.part].has(body.key):
				from = body.part.values_of(stage[body.part][body.key])
		for at in from.size():
			if not _Paths.is_equal(from[at], body.values[at]):
				body.part.stepped[at] = true
		motion.step(from)


func _settled(is_applied: bool, pending: _Pending) -> void:
	pending.is_applied = is_applied
	if not is_applied and pending in _pending:
		_pending.erase(pending)
		_reconcile()


# Applies an input, and returns the predicted rows after it. If there are `stages`, the rows before the tick join them.
func _apply(input: Variant, stages: Array[Dictionary] = []) -> Dictionary:
	var scope := _scope
	scope.step(_step, _state, input)
	scope.round_in(_state)
	if _tick.is_valid():
		if stages:
			stages.append(scope.snapshot(_state))
		_tick.call(_state)
		scope.round_in(_state)
	return scope.bodies(_state)


# Compares the server's rows. A row that it had `before` may be removed; one that it never had is wrong.
func _check(expected: Dictionary, before: Dictionary) -> void:
	predictions += 1
	for id: String in expected:
		var known: _Motion._Body = _known.get(id)
		var guess: _Motion._Body = expected[id]
		var field := "a spawned row" if not known and not before.has(id) else ""
		for at in mini(known.values.size(), guess.values.size()) if known else 0:
			if known.part.stepped[at] and not _Paths.is_equal(guess.values[at], known.values[at]):
				field = '"%s"' % ".".join(known.part.paths[at])
		if field:
			mispredictions += 1
			if mispredictions == _WRONG_TO_WARN and predictions < 2 * _WRONG_TO_WARN and OS.is_debug_build():
				push_warning("Rookery: most predictions are wrong, now of %s. Is the step that of the match?" % field)
			return


# Gives each predicted row its motion, and returns those that had one. A key that now names another row gets a new one.
func _follow(bodies: Dictionary) -> Dictionary:
	var kept := {}
	var motions := {}
	for id: String in bodies:
		var body: _Motion._Body = bodies[id]
		var last: _Motion = _motions.get(id)
		if last and (last.body.entity == null or last.body.entity == body.entity):
			kept[id] = last
		motions[id] = kept[id] if kept.has(id) else _Motion.new()
		motions[id].body = body
	_motions = motions
	return kept

extends RefCounted
## How a predicted row is drawn: between its last two steps, and with what is left of its corrections.
##
## A motion lasts as long as its row is predicted, from its spawning through the server's first frame of it. So it is
## also that row's identity on the screen.

const _Entity := preload("entity.gd")
const _Part := preload("part.gd")
const _Paths := preload("paths.gd")

const FADE_MS := 100.0

var body: _Body
var drawn := {}

## For each field: its movement in the last step, and how far from the prediction it is still drawn.
var _strides := PackedFloat64Array()
var _errors := PackedFloat64Array()


## A predicted row at one moment.
class _Body:
	var part: _Part
	var key: Variant
	var row: Dictionary
	## The server's row. A spawned row has none until a frame shows it.
	var entity: _Entity
	var values: Array


## Returns the share of a correction that is left after some time. `since` is NAN before the first drawing.
static func fade_of(since: float, now: float) -> float:
	return 1.0 if is_nan(since) else exp(minf(0.0, since - now) / FADE_MS)


## The row has made a step from these values. Without any it stands still.
func step(before: Array) -> void:
	_strides = body.part.ways(before, body.values)


## A frame has changed the row, which had these values.
func correct(before: Array) -> void:
	var fields := body.part.fields
	if _errors.size() != fields.size() or _strides.size() != fields.size():
		_errors = body.part.ways([], [])
		_strides.resize(fields.size())
	for at in fields.size():
		var error := fields[at].way(body.values[at], before[at]) if before else NAN
		if is_nan(error):
			_errors[at] = 0.0
			_strides[at] = 0.0
		else:
			_errors[at] += error


## Renews `drawn`. `ahead` is the share of the last step that is not shown yet.
func draw(fade: float, ahead: float) -> void:
	var part := body.part
	_Paths.assign_structs(drawn, body.row, part.table.shape)
	part.shift(drawn, _strides, -ahead)
	part.fade_out(_errors, fade)
	part.shift(drawn, _errors, 1.0)

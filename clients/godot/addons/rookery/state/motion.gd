extends RefCounted
## Computes how a predicted row is drawn: interpolated between its last two steps, and offset by the remaining
## corrections.
##
## A motion lasts as long as its row is predicted: from when the client spawns the row, and on after the server's
## version arrives. So it also identifies the row for rendering.

const _Entity := preload("entity.gd")
const _Part := preload("part.gd")
const _Paths := preload("paths.gd")

const FADE_MS := 100.0

var body: _Body
var drawn := {}

## How far each field moved in the last prediction step. [code]_errors[/code] has each field's remaining correction: how
## far from the prediction it is still drawn.
var _strides := PackedFloat64Array()
var _errors := PackedFloat64Array()


## A predicted row at one moment.
class _Body:
	var part: _Part
	var key: Variant
	var row: Dictionary
	## The server's version of the row. A row that the client spawned has none until a frame contains it.
	var entity: _Entity
	var values: Array


## Returns the fraction of a correction that remains after decaying exponentially from [code]since[/code] to
## [code]now[/code]. [code]since[/code] is NAN before the first draw.
static func fade_of(since: float, now: float) -> float:
	return 1.0 if is_nan(since) else exp(minf(0.0, since - now) / FADE_MS)


## Records how far the row moved in a prediction step, from the values [code]before[/code]. If that is empty, the row
## did not move.
func step(before: Array) -> void:
	_strides = body.part.ways(before, body.values)


## Records a server frame's correction to the row, so that it can be smoothed out. [code]before[/code] has the row's
## previous values.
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


## Updates [code]drawn[/code], the row to render. [code]ahead[/code] is the fraction of the last step that is not shown
## yet.
func draw(fade: float, ahead: float) -> void:
	var part := body.part
	_Paths.assign_structs(drawn, body.row, part.table.shape)
	part.shift(drawn, _strides, -ahead)
	part.fade_out(_errors, fade)
	part.shift(drawn, _errors, 1.0)

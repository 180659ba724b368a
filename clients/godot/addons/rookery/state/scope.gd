extends RefCounted
## Defines what a prediction covers: one row, or the player's rows in several tables. A scope is valid for one schema
## and one seat.
##
## It copies and rounds the state that the step function works on, and lists the predicted rows in it.

const _Mirror := preload("mirror.gd")
const _Motion := preload("motion.gd")
const _Part := preload("part.gd")
const _Paths := preload("paths.gd")
const _Table := preload("table.gd")

var parts: Array[_Part] = []
## The names given for prediction that the schema does not have.
var unknown := PackedStringArray()

var _mirror: _Mirror
var _truth: Dictionary
var _root: _Table
var _seat: int
var _is_one_row: bool


## Creates the scope for the predicted [code]names[/code]. With [code]is_one_row[/code], [code]names[/code] holds one
## table, and only the seat's row in it is predicted.
func _init(mirror: _Mirror, truth: Dictionary, names: PackedStringArray, seat: int, is_one_row: bool) -> void:
	_mirror = mirror
	_truth = truth
	_root = mirror.root.table
	_seat = seat
	_is_one_row = is_one_row
	for name in names:
		var part := _Part.named(_root, name, seat)
		if part and is_one_row:
			part.only_key = seat
		if part and (not is_one_row or (part.table.name == name and part.table.key in ["seat", "int"])):
			parts.append(part)
		else:
			unknown.append(name)


func is_for(seat: int) -> bool:
	return seat == _seat and _root == _mirror.root.table


## Returns a copy of the server's state that the step function may change. When a single row is predicted, the copy
## contains only that row.
func copy() -> Dictionary:
	if not _is_one_row:
		return _truth.duplicate(true)
	var state := {}
	for part in parts:
		var row: Variant = part.rows_of(_truth).get(_seat)
		_Paths.write(state, part.table.path, {} if row == null else {_seat: row.duplicate(true)})
	return state


## Returns the step function's argument, taken from a copy of the state: the predicted row (which may be null), or the
## whole state if several rows are predicted.
func subject(state: Dictionary) -> Variant:
	if not _is_one_row:
		return state
	return parts[0].rows_of(state).get(_seat) if parts else null


func step(by: Callable, state: Dictionary, input: Variant) -> void:
	if not _is_one_row:
		by.call(state, input, _seat)
	elif subject(state) != null:
		by.call(subject(state), input)


func round_in(state: Dictionary) -> void:
	for part in parts:
		part.round_in(state, _truth)


## Returns the predicted rows in a state, keyed by ids that stay the same across schema changes.
func bodies(state: Dictionary) -> Dictionary:
	var found := {}
	for part in parts:
		var rows := part.rows_of(state)
		for key: Variant in part.candidates(rows):
			if rows[key] is not Dictionary or not part.owns(rows[key], key):
				continue
			var body := _Motion._Body.new()
			body.part = part
			body.key = key
			body.row = rows[key]
			body.entity = _mirror.find(part.table, key)
			body.values = part.values_of(body.row)
			found["%s/%s" % [part.name, key]] = body
	return found


## Returns a copy of all rows of each predicted table, since a step may turn any of them into a predicted row.
func snapshot(state: Dictionary) -> Dictionary:
	var copies := {}
	for part in parts:
		copies[part] = part.rows_of(state).duplicate(true)
	return copies

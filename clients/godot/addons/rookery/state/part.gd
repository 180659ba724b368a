extends RefCounted
## Describes the predicted rows of one table, or the predicted fields of the root. A part is valid for one schema and
## one seat.

const _Field := preload("field.gd")
const _Part := preload("part.gd")
const _Paths := preload("paths.gd")
const _Table := preload("table.gd")

var name: String
var table: _Table
## The fields of a row and of the structs in it, and their paths.
var fields: Array[_Field] = []
var paths: Array[Array] = []
## For each field, whether the step function has ever changed it.
var stepped: Array[bool] = []
## The key of the only predicted row, or null.
var only_key: Variant

## The path of the field that marks a row as predicted when it holds the player's seat. Empty if rows are not selected
## by a field.
var _owner := []
var _seat: int


## Resolves a name given to [code]predict_rows[/code] against a schema. Returns null if the schema has no such name.
static func named(root: _Table, wanted: String, seat: int) -> _Part:
	for child in root.children:
		if child.key == "index" or not child.is_struct or not (wanted + ".").begins_with(child.name + "."):
			continue
		var part := _Part.new(wanted, child, child.leaves(), seat)
		if wanted == child.name:
			if child.key == "seat":
				part.only_key = seat
			return part
		part._owner = Array(wanted.trim_prefix(child.name + ".").split("."))
		var at := part.paths.find(part._owner)
		return part if at >= 0 and part.fields[at].type == _Field._Type.INT else null
	var leaves: Array[Array] = []
	for field in root.fields:
		if (".".join(field.path) + ".").begins_with(wanted + "."):
			leaves.append([field, field.path])
	return _Part.new(wanted, root, leaves, seat) if leaves else null


func _init(called: String, of: _Table, leaves: Array[Array], seat: int) -> void:
	name = called
	table = of
	_seat = seat
	for leaf in leaves:
		fields.append(leaf[0])
		paths.append(leaf[1])
		stepped.append(false)


## Returns whether a row of the table is a predicted one.
func owns(row: Variant, key: Variant) -> bool:
	if _owner:
		return _Paths.is_equal(_Paths.read(row, _owner), _seat)
	return only_key == null or _Paths.is_equal(key, only_key)


## Returns the keys in [code]rows[/code] that may belong to predicted rows.
func candidates(rows: Dictionary) -> Array:
	if only_key == null:
		return rows.keys()
	return [only_key] if rows.has(only_key) else []


## Returns all rows of the table in a state, by their keys.
func rows_of(state: Dictionary) -> Dictionary:
	if table.parent < 0:
		var row := {}
		for path in paths:
			_Paths.write(row, path, _Paths.read(state, path))
		return {null: row}
	var rows: Variant = _Paths.read(state, table.path)
	if rows is not Dictionary:
		return {}
	return {null: rows} if table.key == "none" else rows


func values_of(row: Variant) -> Array:
	return paths.map(func(path: Array) -> Variant: return _Paths.read(row, path))


## Rounds the table's rows in [code]state[/code] as the node will. Rows still equal to the server's, in
## [code]truth[/code], are skipped.
func round_in(state: Dictionary, truth: Dictionary) -> void:
	if table.parent < 0:
		for at in paths.size():
			_Paths.write(state, paths[at], fields[at].rounded(_Paths.read(state, paths[at])))
		return
	var rows := rows_of(state)
	var true_rows := rows_of(truth)
	for key: Variant in rows:
		if not _Paths.is_equal(rows[key], true_rows.get(key)):
			table.rounded(rows[key])


## Returns how far each field moves between two lists of values, with 0 for a change that is not interpolated.
func ways(from: Array, to: Array) -> PackedFloat64Array:
	var found := PackedFloat64Array()
	for at in fields.size():
		var way := fields[at].way(from[at], to[at]) if from else NAN
		found.append(0.0 if is_nan(way) else way)
	return found


## Moves each smooth field of a row by its entry in [code]by[/code], multiplied by [code]times[/code].
func shift(row: Dictionary, by: PackedFloat64Array, times: float) -> void:
	for at in by.size():
		var value: Variant = _Paths.read(row, paths[at]) if by[at] else null
		if value is float or value is int:
			_Paths.write(row, paths[at], fields[at].moved(value, by[at] * times))


## Multiplies the remaining corrections by [code]fade[/code], in place. One below 1% of the field's quantization step
## becomes zero.
func fade_out(errors: PackedFloat64Array, fade: float) -> void:
	for at in errors.size():
		errors[at] *= fade
		if absf(errors[at] * fields[at].scale) < 0.01 and fields[at].type != _Field._Type.FLOAT:
			errors[at] = 0.0

extends RefCounted
## A field of the schema, and the rules of its values: reading, rounding and blending.

enum _Type { BOOL, INT, ENUM, FIXED, ANGLE, FLOAT, DOUBLE, TEXT, BYTES }

const TYPES: PackedStringArray = ["bool", "int", "enum", "fixed", "angle", "float", "double", "text", "bytes"]
const FLOAT_MAX := 3.4028234663852886e38

var path: Array
## The field's name if its path has exactly one element. Empty for a field that is the whole row or is nested in a
## struct.
var name := ""
var type: _Type
var is_optional: bool
var is_smooth: bool
## The largest change of a smooth field that is still interpolated. A larger one snaps.
var jump: float
## The quantization scale: how many steps of the encoded integer make one unit of the value.
var scale := 1.0
## The bit mask at which the encoded value wraps: an angle's largest encoded value, or all bits for other fields.
var mask := -1
var names: Array
## The field's index in its table.
var index: int
## The index of the first column that holds the field's value. An optional field's presence flag is in the column before
## it.
var column: int


## Returns whether this is a field as docs/reference/state-tables.md describes it.
static func is_valid(given: Variant) -> bool:
	if not (given is Dictionary and is_path(given.get("path")) and given.get("type") is String):
		return false
	for key: String in ["scale", "bits", "jump"]:
		if given.get(key) != null and given[key] is not float:
			return false
	var can_be_smooth: bool = not given.get("optional") and given.type in ["int", "fixed", "angle", "float"]
	return (
		given.type in TYPES
		and given.get("values", []) is Array
		and (given.type != "fixed" or given.get("scale", 0.0) > 0.0)
		and (given.type != "angle" or int(given.get("bits", 0.0)) in range(2, 17))
		and (can_be_smooth or not given.get("smooth"))
	)


static func is_path(given: Variant) -> bool:
	return given is Array and given.all(func(part: Variant) -> bool: return part is String)


## Rounds a number to the nearest 32-bit float.
static func single(value: float) -> float:
	return PackedFloat32Array([value])[0]


func _init(given: Dictionary) -> void:
	path = given.path
	if path.size() == 1:
		name = path[0]
	type = TYPES.find(given.type) as _Type
	is_optional = true if given.get("optional") else false
	is_smooth = true if given.get("smooth") else false
	jump = given.jump if given.get("jump") != null else INF
	names = given.get("values", [])
	if type == _Type.FIXED:
		scale = given.scale
	elif type == _Type.ANGLE:
		mask = (1 << int(given.bits)) - 1
		scale = (mask + 1) / TAU


## Decodes the field's value from a row's raw columns.
func read(words: PackedInt32Array, blobs: Dictionary) -> Variant:
	if is_optional and not words[column - 1]:
		return null
	var word := words[column]
	var value: Variant
	match type:
		_Type.FIXED:
			value = word / scale
		_Type.INT:
			value = word
		_Type.ANGLE:
			value = (word & mask) * (TAU / (mask + 1))
		_Type.BOOL:
			value = word != 0
		_Type.ENUM:
			value = names[word] if word >= 0 and word < names.size() else blank()
		_Type.FLOAT:
			value = words.slice(column, column + 1).to_byte_array().decode_float(0)
		_Type.DOUBLE:
			value = words.slice(column, column + 2).to_byte_array().decode_double(0)
		_Type.TEXT, _Type.BYTES:
			value = blobs[column]
	return value


## Decodes a smooth field's values for many rows, each given as its raw columns. [code]befores[/code] gets the previous
## values, computed from the delta in column [code]last[/code].
func read_smooth(rows: Array, last: int, befores: PackedFloat64Array) -> Variant:
	var values := PackedFloat64Array()
	var at := column
	if type == _Type.FIXED:
		var divisor := scale
		for words: PackedInt32Array in rows:
			values.append(words[at] / divisor)
			befores.append((words[at] - words[last]) / divisor)
		return values
	if type == _Type.ANGLE:
		var bits := mask
		var unit := TAU / (mask + 1)
		for words: PackedInt32Array in rows:
			values.append((words[at] & bits) * unit)
			befores.append((words[at] - words[last] & bits) * unit)
		return values
	var exact := []
	for words: PackedInt32Array in rows:
		var earlier := words.duplicate()
		earlier[at] -= words[last]
		exact.append(read(words, {}))
		befores.append(read(earlier, {}))
	return exact


## Returns the field's default value, or null if it is optional.
func blank() -> Variant:
	if is_optional:
		return null
	return [false, 0, names[0] if names else null, 0.0, 0.0, 0.0, 0.0, "", PackedByteArray()][type]


## Quantizes a value the way the node does when it sends this field.
func rounded(value: Variant) -> Variant:
	if type in [_Type.BOOL, _Type.ENUM, _Type.TEXT, _Type.BYTES]:
		return blank() if value == null else str(value) if value is StringName else value
	if not (value is float or value is int) or not is_finite(value):
		return blank()
	if type == _Type.DOUBLE:
		return float(value)
	if type == _Type.FLOAT:
		return single(clampf(value, -FLOAT_MAX, FLOAT_MAX))
	var word := floorf(value * scale + 0.5)
	if type == _Type.ANGLE:
		return fposmod(word, mask + 1) * (TAU / (mask + 1))
	word = clampf(word, -2147483648.0, 2147483647.0)
	return type_convert(word / scale, TYPE_INT if type == _Type.INT else TYPE_FLOAT)


## Returns the signed distance between two values of an interpolated field. An angle takes the shorter arc.
func distance(from: float, to: float) -> float:
	if mask < 0:
		return to - from
	# In words, so that exactly half a turn goes the same way whatever the last bits are.
	var half := (mask + 1) >> 1
	return (((floori((to - from) * scale + 0.5) + half) & mask) - half) / scale


## Returns the signed distance between two values, or NAN if the change is not to be interpolated.
func way(from: Variant, to: Variant) -> float:
	if not (is_smooth and (from is float or from is int) and (to is float or to is int)):
		return NAN
	var by := distance(from, to)
	return by if absf(by) <= jump else NAN


## Returns a smooth field's value after a movement. An angle stays within one turn.
func moved(value: float, by: float) -> float:
	return value + by if mask < 0 else fposmod(value + by, TAU)

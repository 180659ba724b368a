@tool
extends RefCounted
## Converts a field's value to the type of a node's property. The engine itself would give zeros for types that it
## cannot convert.

const _NUMBERS: Array[int] = [TYPE_BOOL, TYPE_INT, TYPE_FLOAT]
const _TEXTS: Array[int] = [TYPE_STRING, TYPE_STRING_NAME, TYPE_NODE_PATH]


## Converts the value to this type, or returns null if there is no meaningful conversion. [code]TYPE_NIL[/code] accepts
## any value.
static func convert_to(value: Variant, type: int) -> Variant:
	if type == TYPE_NIL or typeof(value) == type:
		return value
	if type in _TEXTS:
		return type_convert(str(value), type)
	if value is String:
		return _of_text(value, type)
	if typeof(value) not in _NUMBERS:
		return type_convert(value, type) if type >= TYPE_ARRAY or type == TYPE_BOOL else null
	if type in _NUMBERS or (type == TYPE_COLOR and value is int):
		return type_convert(value, type)
	return _vector_of(float(value), type)


static func _of_text(text: String, type: int) -> Variant:
	if type == TYPE_COLOR:
		var color := Color.from_string(text, Color(-1, -1, -1))
		if color.r >= 0.0:
			return color
	elif type == TYPE_BOOL or (type in _NUMBERS and text.is_valid_float()):
		return type_convert(text, type)
	return null


static func _vector_of(number: float, type: int) -> Variant:
	match type:
		TYPE_VECTOR2, TYPE_VECTOR2I:
			return type_convert(Vector2.ONE * number, type)
		TYPE_VECTOR3, TYPE_VECTOR3I:
			return type_convert(Vector3.ONE * number, type)
		TYPE_VECTOR4, TYPE_VECTOR4I:
			return type_convert(Vector4.ONE * number, type)
	return null

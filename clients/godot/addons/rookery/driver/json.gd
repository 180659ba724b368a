extends RefCounted
## Reads and writes JSON the way the server expects. The engine's own JSON class reads every number as a float, writes
## [code]5.0[/code], rounds fractions, leaves control characters unescaped, and writes values such as a
## [code]Vector2[/code] as strings.

## The types that are written as a list.
const LISTS: Array[int] = [
	TYPE_ARRAY,
	TYPE_PACKED_INT32_ARRAY,
	TYPE_PACKED_INT64_ARRAY,
	TYPE_PACKED_FLOAT32_ARRAY,
	TYPE_PACKED_FLOAT64_ARRAY,
	TYPE_PACKED_STRING_ARRAY,
]
const _SCALARS: Array[int] = [TYPE_NIL, TYPE_BOOL, TYPE_INT, TYPE_FLOAT, TYPE_STRING, TYPE_STRING_NAME]
const _WHOLE_MAX := 9007199254740992.0
# The server reads no deeper values. The limit also ends the walk through a value that contains itself.
const _DEPTH_MAX := 128
# Passes over an escaped backslash and a pair of surrogates, and finds half of a pair or a NUL.
const _UNREADABLE := (
	r"(?:\\\\|\\u[dD][89abAB]..\\u[dD][c-fC-F]..)(*SKIP)(*FAIL)" + r"|\\u(?:[dD][89a-fA-F][[:xdigit:]]{2}|0000)"
)


## Returns the value of a text, with whole numbers as `int`, or null if the text is not JSON.
static func parse(text: String) -> Variant:
	return _with_integers(parse_with_floats(text))


## Parses JSON like [code]parse[/code], but leaves every number a [code]float[/code]. U+FFFD replaces what a String
## cannot hold: NUL, and a lone surrogate, for which the engine would reject the whole text. If the text is nested too
## deeply for the engine, arrays and dictionaries below level 128 become null.
static func parse_with_floats(text: String) -> Variant:
	var mended := RegEx.create_from_string(_UNREADABLE).sub(text, "\uFFFD", true) if text.contains("\\u") else text
	var json := JSON.new()
	return json.data if json.parse(mended) == OK or json.parse(_without_deep_values(mended)) == OK else null


## Returns a value as text. Bytes become base64, and numbers that are not finite become null.
static func write(value: Variant) -> String:
	var parts := PackedStringArray()
	match typeof(value):
		TYPE_BOOL, TYPE_INT:
			return str(value)
		TYPE_FLOAT:
			return _write_float(value)
		TYPE_STRING, TYPE_STRING_NAME:
			return _write_text(value)
		TYPE_PACKED_BYTE_ARRAY:
			return '"%s"' % (Marshalls.raw_to_base64(value) if value else "")
		TYPE_DICTIONARY:
			for key: Variant in value:
				parts.append(_write_text(str(key)) + ":" + write(value[key]))
			return "{" + ",".join(parts) + "}"
		var type when type in LISTS:
			for item: Variant in value:
				parts.append(write(item))
	return "[" + ",".join(parts) + "]" if typeof(value) in LISTS else "null"


## Returns why a payload cannot be sent, or an empty string. A byte array may be the whole payload, but not nested
## inside one.
static func objection(value: Variant, depth := 0) -> String:
	var type := typeof(value)
	if type == TYPE_FLOAT and not is_finite(value):
		return '%s cannot be sent: JSON has only finite numbers (upgrade step "values")' % value
	if type in _SCALARS or (type == TYPE_PACKED_BYTE_ARRAY and depth == 0):
		return ""
	if type != TYPE_DICTIONARY and type not in LISTS:
		return "a %s cannot be sent: use numbers, texts, booleans, arrays and dictionaries" % type_string(type)
	if depth >= _DEPTH_MAX:
		return "the value is nested too deeply, or contains itself"
	for item: Variant in value.values() if type == TYPE_DICTIONARY else value:
		var found := objection(item, depth + 1)
		if found:
			return found
	return ""


## Returns a copy of a payload, so that the game may change its own afterwards.
static func copy(value: Variant) -> Variant:
	if value is Dictionary or value is Array:
		return value.duplicate(true)
	return value.duplicate() if value is PackedByteArray or typeof(value) in LISTS else value


## Returns whether a float stands for an integer.
static func is_whole(number: float) -> bool:
	return number == floorf(number) and absf(number) <= _WHOLE_MAX


static func _without_deep_values(text: String) -> String:
	var kept := PackedStringArray()
	var from := 0
	var depth := 0
	var is_quoted := false
	var is_escaped := false
	for at in text.length():
		var letter := text[at]
		if is_quoted:
			is_quoted = is_escaped or letter != '"'
			is_escaped = not is_escaped and letter == "\\"
		elif letter == '"':
			is_quoted = true
		elif letter == "[" or letter == "{":
			if depth == _DEPTH_MAX:
				kept.append(text.substr(from, at - from) + "null")
				from = text.length()
			depth += 1
		elif letter == "]" or letter == "}":
			depth -= 1
			if depth == _DEPTH_MAX:
				from = at + 1
	return "".join(kept) + text.substr(from)


# It has no recursion, because the engine reads deeper values than a script may nest its calls.
static func _with_integers(value: Variant) -> Variant:
	var top := [value]
	var open := [top]
	while open:
		var holder: Variant = open.pop_back()
		for key: Variant in holder if holder is Dictionary else holder.size():
			var item: Variant = holder[key]
			if item is float and is_whole(item):
				holder[key] = int(item)
			elif item is Dictionary or item is Array:
				open.append(item)
	return top[0]


static func _write_float(number: float) -> String:
	if is_whole(number):
		return str(int(number))
	if not is_finite(number):
		return "null"
	# Godot 4.3 counts the digits of negative numbers wrongly.
	return ("-" if number < 0.0 else "") + JSON.stringify(absf(number), "", false, true)


static func _write_text(text: String) -> String:
	var escaped := text.replace("\\", "\\\\").replace('"', '\\"')
	if escaped.strip_escapes().length() != escaped.length():
		for code in range(1, 32):
			escaped = escaped.replace(String.chr(code), "\\u%04x" % code)
	return '"' + escaped + '"'

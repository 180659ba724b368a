extends RefCounted
## Bit-packs a channel's inputs using the input schema that its node has offered (docs/reference/protocol.md).
##
## Each frame is delta-encoded against the previous one, so every frame that is built must be sent.

const _Field := preload("field.gd")
const _Writer := preload("writer.gd")

const FIRST := 1
const PACKED := 4
const FLOAT := 6
const DOUBLE := 7
const DECIMALS: PackedFloat64Array = [1.0, 10.0, 100.0, 1e3, 1e4, 1e5]
const NUMBER_LIMIT := 1e15
const STEPS_LIMIT := 1 << 30
## How far a non-integer input may exceed a bound and still be accepted by the match: absolute for bounds up to 1,
## relative beyond.
const MARGIN := 2.4e-7
const INT_LIMIT := 2147483648.0

var _channel: int
var _offer: int
var _tags := []
var _types: Array[Array] = []
var _is_first := true
var _received := 0
var _n := 0
var _shown := 0


## A field of an input.
class _Part:
	var name: String
	var kind: String
	var is_optional: bool
	var values: Array
	var parts: Array
	var low: float
	var high: float
	## The lowest value that the match accepts; [code]most[/code] is the highest. The range may be wider than what can
	## be packed.
	var least: float
	var most: float
	## The field's quantization: [code]scale[/code] steps per [code]unit[/code].
	var scale: float
	var unit: float
	## How the client rounds the value before sending: "grid" (to the field's steps), "float" (to 32 bits), or empty for
	## not at all.
	var rounding: String
	## The value last sent for this field; for an enum, its index.
	var last := 0.0

	static func all_of(struct: Dictionary) -> Array:
		return struct.get("fields", []).map(func(field: Dictionary) -> _Part: return _Part.new(field))

	func _init(given: Dictionary) -> void:
		name = given.name
		kind = given.kind
		is_optional = given.get("optional", false)
		values = given.get("values", [])
		parts = all_of(given)
		low = given.get("min", -NUMBER_LIMIT)
		high = given.get("max", NUMBER_LIMIT)
		least = given.get("min", -INT_LIMIT if kind == "int" else -INF)
		most = given.get("max", INT_LIMIT - 1.0 if kind == "int" else INF)
		scale = given.get("scale", 1.0)
		unit = given.get("unit", 1.0)
		rounding = given.get("round", "")

	func takes(value: float) -> bool:
		if kind == "int":
			return value == floorf(value) and value >= least and value <= most
		return value >= least - MARGIN * maxf(1.0, absf(least)) and value <= most + MARGIN * maxf(1.0, absf(most))


func _init(channel: int, offer: int, types: Array) -> void:
	_channel = channel
	_offer = offer
	for type: Dictionary in types:
		_tags.append(type.type)
		_types.append(_Part.all_of(type))


## Rounds the input's [code]rounded()[/code] fields in place. Returns whether [code]pack[/code] can encode it; if not,
## it goes as JSON.
func prepare(input: Variant) -> bool:
	return knows(input) and _prepare(_types[_place_of(input.type, _tags)], input, 1)


## Returns whether the schema has the input's type.
func knows(input: Variant) -> bool:
	return input is Dictionary and _place_of(input.get("type"), _tags) >= 0


## Finds the input's first number that the match will reject although [code]pack[/code] can encode it. Returns its
## [code]field[/code], and in [code]why[/code] the end of an error sentence. Returns an empty dictionary if there is
## none.
func stray_number(input: Variant) -> Dictionary:
	return _stray_number(_types[_place_of(input.type, _tags)], input, str(input.type)) if knows(input) else {}


## Encodes an input that passed [code]prepare[/code] as a binary frame. [code]received[/code] is the number of frames to
## acknowledge, and [code]shown[/code] the match time on screen, or -1.
func pack(input: Dictionary, received: int, n: int, shown: int) -> PackedByteArray:
	var writer := _Writer.new()
	writer.varint(_channel * 8 + PACKED + (FIRST if _is_first else 0))
	if _is_first:
		writer.bits(_offer, 8)
	_is_first = false
	_received = _put_counter(writer, received, _received)
	_n = _put_counter(writer, n, _n)
	writer.bits(int(shown >= 0), 1)
	if shown >= 0:
		_shown = _put_counter(writer, shown, _shown)
	var type := _place_of(input.type, _tags)
	writer.count(type)
	_put_parts(writer, _types[type], input)
	return writer.bytes


# JSON has neither integers nor StringNames.
static func _place_of(value: Variant, values: Array) -> int:
	if value is int:
		return values.find(float(value))
	return values.find(str(value) if value is StringName else value)


# `known` counts the keys that the schema has.
static func _prepare(parts: Array, given: Variant, known: int) -> bool:
	if given is not Dictionary:
		return false
	var fits := true
	for part: _Part in parts:
		if not given.has(part.name):
			fits = fits and part.is_optional
			continue
		known += 1
		var value: Variant = given[part.name]
		var is_number := value is float or value is int
		if part.rounding and is_number:
			value = _rounded(part, value)
			given[part.name] = value
		if part.kind == "struct":
			fits = _prepare(part.parts, value, 0) and fits
		elif part.kind == "bool":
			fits = fits and value is bool
		elif part.kind == "enum":
			fits = fits and _place_of(value, part.values) >= 0
		else:
			fits = fits and is_number and absf(value) < NUMBER_LIMIT
	return fits and known == given.size()


static func _stray_number(parts: Array, given: Dictionary, path: String) -> Dictionary:
	for part: _Part in parts:
		var value: Variant = given.get(part.name)
		if part.kind == "struct" and value is Dictionary:
			var found := _stray_number(part.parts, value, path + "." + part.name)
			if found:
				return found
		elif (value is float or value is int) and part.kind in ["int", "number"] and not part.takes(value):
			var wanted := "a whole number" if part.kind == "int" else "a number"
			var why := "is %s, not %s from %s to %s" % [value, wanted, part.least, part.most]
			return {"field": path + "." + part.name, "why": why}
	return {}


static func _rounded(part: _Part, value: float) -> float:
	var steps := floorf(value * part.scale / part.unit + 0.5)
	if not (value >= part.low and value <= part.high and absf(steps) < STEPS_LIMIT):
		return value
	var nearest := _Field.single(value) if part.rounding == "float" else steps * part.unit / part.scale
	return clampf(nearest, part.low, part.high) + 0.0


static func _put_parts(writer: _Writer, parts: Array, struct: Dictionary) -> void:
	for part: _Part in parts:
		var given: Variant = struct.get(part.name)
		if part.is_optional:
			writer.bits(int(struct.has(part.name)), 1)
		if not struct.has(part.name):
			continue
		if part.kind == "struct":
			_put_parts(writer, part.parts, given)
			continue
		if part.kind == "bool":
			writer.bits(int(given), 1)
			continue
		var value: float = _place_of(given, part.values) if part.kind == "enum" else given
		writer.bits(int(value != part.last), 1)
		if value == part.last:
			continue
		if part.kind == "enum":
			writer.count(int(value))
		else:
			_put_value(writer, part, value)
		part.last = value


# Writes a number in the first form that holds it exactly.
static func _put_value(writer: _Writer, part: _Part, value: float) -> void:
	for form in FLOAT:
		var scale := DECIMALS[form] if form else part.scale
		var unit := 1.0 if form else part.unit
		var steps := _steps_of(value, scale, unit)
		if steps * unit / scale == value:
			writer.bits(form, 3)
			writer.number(steps - _steps_of(part.last, scale, unit))
			return
	var is_float := _Field.single(value) == value
	writer.bits(FLOAT if is_float else DOUBLE, 3)
	for byte in (
		PackedFloat32Array([value]).to_byte_array() if is_float else PackedFloat64Array([value]).to_byte_array()
	):
		writer.bits(byte, 8)


static func _steps_of(value: float, scale: float, unit: float) -> int:
	var steps := floorf(value * scale / unit + 0.5)
	return int(steps) if absf(steps) < STEPS_LIMIT else 0


static func _put_counter(writer: _Writer, value: int, last: int) -> int:
	var more := value - last
	if more == 1:
		writer.bits(0, 1)
	elif more >= 0 and more < 64:
		writer.bits(more * 4 + 1, 8)
	else:
		writer.bits(3, 2)
		writer.varint(value)
	return value

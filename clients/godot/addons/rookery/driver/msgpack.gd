extends RefCounted
## Writes MessagePack, as compact inputs carry it. The client reads none: its messages are JSON.

const Json := preload("json.gd")


## Returns a value of JSON, or bytes, as MessagePack. Whole floats become integers, and the keys of maps become text.
static func encode(value: Variant) -> PackedByteArray:
	var out := StreamPeerBuffer.new()
	out.big_endian = true
	_write(out, value)
	return out.data_array


static func _write(out: StreamPeerBuffer, value: Variant) -> void:
	match typeof(value):
		TYPE_NIL:
			out.put_u8(0xc0)
		TYPE_BOOL:
			out.put_u8(0xc3 if value else 0xc2)
		TYPE_INT:
			_write_integer(out, value)
		TYPE_FLOAT:
			_write_float(out, value)
		TYPE_STRING, TYPE_STRING_NAME:
			var bytes := str(value).to_utf8_buffer()
			_write_length(out, bytes.size(), 0xda, 0xa0, 31)
			out.put_data(bytes)
		TYPE_PACKED_BYTE_ARRAY:
			_write_length(out, value.size(), 0xc5, 0, -1)
			out.put_data(value)
		TYPE_DICTIONARY:
			_write_length(out, value.size(), 0xde, 0x80, 15)
			for key: Variant in value:
				_write(out, str(key))
				_write(out, value[key])
		var type when type in Json.LISTS:
			_write_length(out, value.size(), 0xdc, 0x90, 15)
			for item: Variant in value:
				_write(out, item)
		_:
			push_error("Rookery: a %s cannot be sent, so null takes its place" % type_string(typeof(value)))
			out.put_u8(0xc0)


static func _write_float(out: StreamPeerBuffer, number: float) -> void:
	if Json.is_whole(number):
		_write_integer(out, int(number))
	elif is_finite(number):
		out.put_u8(0xcb)
		out.put_double(number)
	else:
		out.put_u8(0xc0)


static func _write_integer(out: StreamPeerBuffer, number: int) -> void:
	if number >= -32 and number < 0:
		out.put_8(number)
	elif number < 0 or number > 0xffffffff:
		out.put_u8(0xd3 if number < 0 else 0xcf)
		out.put_64(number)
	else:
		_write_length(out, number, 0xcd, 0, 127)


## Adds the length to `short` up to `short_max`, or writes it in 1, 2 or 4 bytes. `kind` is the marker for 2 bytes.
## Lists and maps have no form with 1 byte.
static func _write_length(out: StreamPeerBuffer, length: int, kind: int, short: int, short_max: int) -> void:
	if length <= short_max:
		out.put_u8(short | length)
	elif length < 0x100 and kind < 0xdc:
		out.put_u8(kind - 1)
		out.put_u8(length)
	elif length < 0x10000:
		out.put_u8(kind)
		out.put_u16(length)
	else:
		out.put_u8(kind + 1)
		out.put_u32(length)

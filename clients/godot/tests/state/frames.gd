extends RefCounted
## Encodes frames with the full state of a small race, for tests that need no recorded frames.

const Writer := preload("res://addons/rookery/state/writer.gd")

const MATCH_ID := "0000000000000000000000000a"
const X := {"path": ["x"], "type": "fixed", "scale": 16, "smooth": true, "jump": 100}
const SCHEMA := {
	"tables":
	[
		{"key": "none", "fields": [{"path": ["round"], "type": "int"}]},
		{"parent": 0, "path": ["cars"], "key": "seat", "fields": [X, {"path": ["hp"], "type": "int"}]},
		{"parent": 1, "path": ["flags"], "key": "index", "fields": [{"path": ["colour"], "type": "int"}]},
	]
}


static func schema(tables := SCHEMA) -> PackedByteArray:
	return PackedByteArray([Writer.MARK, 4]) + (MATCH_ID + JSON.stringify(tables)).to_utf8_buffer()


## Encodes a frame with the race's full state. `cars` has `[x, hp, colours of flags]` by seat.
static func view(time: int, n: int, round_number: int, cars: Dictionary) -> PackedByteArray:
	var writer := Writer.new()
	for number: int in [3, time, n]:
		writer.varint(number)
	_begin_table(writer, 1)
	writer.number(round_number)
	_begin_table(writer, cars.size())
	var flags := []
	for seat: int in cars:
		for number: int in [seat, roundi(cars[seat][0] * 16.0), cars[seat][1]]:
			writer.number(number)
		for at: int in cars[seat][2].size():
			flags.append([cars.keys().find(seat), at, cars[seat][2][at]])
	_begin_table(writer, flags.size())
	for flag: Array in flags:
		writer.count(flag[0])
		writer.number(flag[1])
		writer.number(flag[2])
	return writer.bytes


static func _begin_table(writer: Writer, added: int) -> void:
	writer.bits(1, 1)
	for count: int in [0, 0, added]:
		writer.count(count)

extends RefCounted
## One match's frames on one connection: its copy, what the node knows to have arrived, and the frames that answer.

const _Copy := preload("copy.gd")
const _Packer := preload("packer.gd")
const _Writer := preload("writer.gd")

const INPUT := 1
const WITH_TIME := 2
const CONFIRM_FRAMES := 16
const CONFIRM_BYTES := 64 * 1024

var number: int
var match_id: String
var copy: _Copy
## None until the node offers a schema of inputs.
var packer: _Packer
## Whether the seat has joined anew since the schema, so that another schema and view are on their way.
var is_stale := false
## The bytes of the frames that are not confirmed.
var bytes := 0
## How fast the node wants paced inputs to be made, and up to which match time.
var pace := 1.0
var pace_until := 0

var _confirmed := 0


func _init(channel: int, id: String, rows: _Copy) -> void:
	number = channel
	match_id = id
	copy = rows


## Confirming the first view tells the node that this client confirms.
func is_confirmation_due() -> bool:
	return copy.frames == 1 or copy.frames - _confirmed >= CONFIRM_FRAMES or bytes >= CONFIRM_BYTES


## Returns a frame that confirms all that has arrived.
func confirmation() -> PackedByteArray:
	return _head(0).bytes


## Returns the frame of an input. `shown` is the match time on the player's screen, or -1.
func compact(n: int, shown: int, payload: PackedByteArray) -> PackedByteArray:
	var writer := _head(INPUT | WITH_TIME if shown >= 0 else INPUT)
	writer.varint(n)
	if shown >= 0:
		writer.varint(shown)
	return writer.bytes + payload


func packed(n: int, shown: int, by: _Packer, input: Dictionary) -> PackedByteArray:
	return by.pack(input, _confirm(), n, shown)


func _head(flags: int) -> _Writer:
	var writer := _Writer.new()
	writer.varint(number * 8 + flags)
	writer.varint(_confirm())
	return writer


func _confirm() -> int:
	_confirmed = copy.frames
	bytes = 0
	return _confirmed

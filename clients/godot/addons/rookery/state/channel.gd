extends RefCounted
## The synced-state channel of one match on one connection: holds the decoded state, tracks what was acknowledged to the
## node, and builds acknowledgement and input frames.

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
## The encoder of bit-packed inputs; null until the node offers an input schema.
var packer: _Packer
## Whether the seat has rejoined since this channel's schema arrived, so that a new schema and full snapshot are on
## their way.
var is_stale := false
## The total size in bytes of the received frames that are not acknowledged yet.
var bytes := 0
## The factor by which the node wants the input rate scaled. It applies until the match time [code]pace_until[/code].
var pace := 1.0
var pace_until := 0

var _confirmed := 0


func _init(channel: int, id: String, rows: _Copy) -> void:
	number = channel
	match_id = id
	copy = rows


## Returns whether an acknowledgement is due: after enough frames or bytes, and after the first frame, which tells the
## node that this client sends acknowledgements.
func is_confirmation_due() -> bool:
	return copy.frames == 1 or copy.frames - _confirmed >= CONFIRM_FRAMES or bytes >= CONFIRM_BYTES


## Builds a frame that acknowledges everything received so far.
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

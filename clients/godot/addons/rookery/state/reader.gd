extends RefCounted
## Reads the varints and the stream of bits in a frame.
##
## Reading beyond the end gives zeros and sets `damage`, which every loop over a frame must look at.

const WIDTHS: PackedInt32Array = [0, 2, 5, 9, 13, 18, 32]
const ENDS_EARLY := "it ends too early"
## How many zero bytes are appended to the frame, so that a row of 256 fields needs no bounds checks, even if it starts
## at the last bit.
const PADDING := 4096

## How many bits have been read.
var at := 0
var end: int
var bytes: PackedByteArray
## Why the frame is corrupt, or an empty string if it is not.
var damage := ""


func _init(frame: PackedByteArray) -> void:
	end = frame.size() * 8
	var zeros := PackedByteArray()
	zeros.resize(PADDING)
	zeros.fill(0)
	bytes = frame + zeros


## Decodes UTF-8. A byte order mark is kept as part of the text. NUL, which a String cannot hold, becomes U+FFFD.
static func text_of(utf8: PackedByteArray) -> String:
	var parts := PackedStringArray()
	var from := 0
	while from <= utf8.size():
		var to := utf8.find(0, from)
		if to < 0:
			to = utf8.size()
		parts.append((PackedByteArray([32]) + utf8.slice(from, to)).get_string_from_utf8().substr(1))
		from = to + 1
	return "\uFFFD".join(parts)


func refuse(why: String) -> void:
	if not damage:
		damage = why


## Reads up to 32 bits, without a sign.
func bits(width: int) -> int:
	if at + width > end:
		refuse(ENDS_EARLY)
		return 0
	var word := (bytes.decode_u32(at >> 3) | bytes[(at >> 3) + 4] << 32) >> (at & 7)
	at += width
	return word & ((1 << width) - 1)


func varint() -> int:
	var value := 0
	for shift in range(0, 63, 7):
		var byte := bits(8)
		value |= (byte & 127) << shift
		if byte < 128:
			return value
	refuse("a varint is too long")
	return 0


## Reads an exp-Golomb code.
func count() -> int:
	var zeros := 0
	while not bits(1):
		zeros += 1
		if zeros > 30:
			refuse("a count is too large")
			return 0
	return (1 << zeros) + bits(zeros) - 1 if zeros else 0


## Reads a zigzag-encoded signed integer, whose bit width is selected by a prefix of up to six 1 bits.
func number() -> int:
	var head := bytes.decode_u16(at >> 3) >> (at & 7)
	var ones := 0
	while ones < 6 and head >> ones & 1:
		ones += 1
	at += mini(ones + 1, 6)
	var zigzag := bits(WIDTHS[ones])
	return (zigzag >> 1) ^ -(zigzag & 1)


func blob() -> PackedByteArray:
	var length := count()
	if at + length * 8 > end:
		refuse("a text is longer than the frame")
		return PackedByteArray()
	var shift := at & 7
	var whole := bytes.slice(at >> 3, (at >> 3) + length + 8)
	at += length * 8
	if shift:
		for index in range(0, length, 4):
			whole.encode_u32(index, (whole.decode_u32(index) | whole[index + 4] << 32) >> shift & 0xFFFFFFFF)
	whole.resize(length)
	return whole

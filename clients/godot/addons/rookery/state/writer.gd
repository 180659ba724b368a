extends RefCounted
## Writes the varints and the stream of bits of a frame for the node.

const _Reader := preload("reader.gd")

## The first byte of each frame of synced state.
const MARK := 0xC1

var bytes := PackedByteArray([MARK])
## How many bits of the last byte are free.
var _free := 0


## Writes the lowest [code]width[/code] bits of a non-negative integer.
func bits(word: int, width: int) -> void:
	while width > 0:
		if _free == 0:
			bytes.append(0)
			_free = 8
		var taken := mini(width, _free)
		bytes[-1] |= (word & ((1 << taken) - 1)) << (8 - _free)
		word >>= taken
		width -= taken
		_free -= taken


func varint(value: int) -> void:
	while value >= 128:
		bits(value & 127 | 128, 8)
		value >>= 7
	bits(value, 8)


func count(value: int) -> void:
	var zeros := 0
	while (value + 1) >> (zeros + 1):
		zeros += 1
	bits(1 << zeros, zeros + 1)
	bits(value + 1, zeros)


func number(value: int) -> void:
	var zigzag := value * 2 if value >= 0 else -value * 2 - 1
	var ones := 0
	while zigzag >> _Reader.WIDTHS[ones]:
		ones += 1
	bits((1 << ones) - 1, mini(ones + 1, 6))
	bits(zigzag, _Reader.WIDTHS[ones])

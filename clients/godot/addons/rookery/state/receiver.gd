extends RefCounted
## Receives a session's frames of synced state: keeps the decoded state of each match, acknowledges frames, and builds
## compact inputs.
##
## It has no clock and no socket of its own.

## A frame is to be sent on the current connection.
signal wrote(frame: PackedByteArray)
## Emitted when a frame of synced state includes the effects of the inputs up to number [code]n[/code].
signal counted(match_id: String, n: int)
## Emitted when a frame has been applied to the match's decoded state.
signal updated(match_id: String)

const _Channel := preload("channel.gd")
const _Copy := preload("copy.gd")
const _Json := preload("../driver/json.gd")
const _Layout := preload("layout.gd")
const _Packer := preload("packer.gd")
const _Reader := preload("reader.gd")

const SCHEMA := 4
const PACE := 5
const OFFER := 6
const PACE_HOLDS_MS := 1000
const MATCH_ID_LENGTH := 26
## The largest payload of a compact input, so that its frame stays within the 1,024 bytes that every node accepts. A
## larger input is sent as a request, whose size the session checks.
const COMPACT_MAX := 990
const ENDS := [
	"match.left", "match.detached", "match.ended", "match.failed", "match.lost", "match.kicked", "match.moved"
]

## The channels of the current connection, by their numbers.
var _channels := {}
## The channel of the match that ended last. It is kept because that match's join may complete only after the end.
var _ended: _Channel


## Drops all channels. Called when a new connection begins.
func reset() -> void:
	_channels.clear()


func hear_message(message: Dictionary) -> void:
	var channel := _find(str(message.get("match")))
	var type := str(message.get("type"))
	if type == "match.ended":
		_ended = channel
	if channel and type in ENDS:
		_channels.erase(channel.number)
	if channel and type == "match.joined":
		channel.is_stale = true


## Applies a frame of synced state. Returns false if it is corrupt; the session then resumes on a new connection, with a
## full snapshot.
func hear_frame(frame: PackedByteArray) -> bool:
	var reader := _Reader.new(frame)
	reader.bits(8)
	var head := reader.varint()
	var channel: _Channel = _channels.get(head >> 3)
	var kind := head & 7
	if not reader.damage and kind == SCHEMA:
		_open(head >> 3, frame.slice(reader.at >> 3), reader)
	elif not reader.damage and channel:
		if kind == PACE:
			channel.pace = clampi(reader.varint(), 250, 2000) / 1000.0
			channel.pace_until = channel.copy.time + PACE_HOLDS_MS
		elif kind == OFFER:
			_take_offer(channel, frame.slice(reader.at >> 3))
		elif kind < SCHEMA:
			_apply(channel, kind, reader)
	return reader.damage.is_empty()


## Returns whether a schema has arrived for the match.
func has(match_id: String) -> bool:
	return _find(match_id) != null


## Returns the match's state channel, or null until it has received a view (a full snapshot).
func channel_of(match_id: String) -> _Channel:
	var channel := _find(match_id)
	if not channel and _ended and _ended.match_id == match_id:
		channel = _ended
	return channel if channel and channel.copy.frames > 0 and not channel.is_stale else null


## Returns the factor by which to scale the seat's input rate, so that inputs reach a paced match just in time. 1 is the
## normal rate.
func pace_of(match_id: String) -> float:
	var channel := _find(match_id)
	return channel.pace if channel and channel.copy.time <= channel.pace_until else 1.0


## Builds a seat input from [code]data[/code], which it rounds in place. [code]shown[/code] is the match time on screen,
## or -1.
func input(match_id: String, data: Variant, shown: float) -> Dictionary:
	var channel := channel_of(match_id)
	if not channel:
		return {"data": data}
	var time := roundi(shown)
	var packer := channel.packer
	if packer and packer.prepare(data):
		return {"data": data, "compact": func(n: int) -> PackedByteArray: return channel.packed(n, time, packer, data)}
	var made := {"data": data}
	if packer and packer.knows(data):
		made["is_misfit"] = true
	var payload: PackedByteArray = data if data is PackedByteArray else _Json.write(data).to_utf8_buffer()
	if payload.size() <= COMPACT_MAX:
		made["compact"] = func(n: int) -> PackedByteArray: return channel.compact(n, time, payload)
	return made


## Checks whether the match will drop an input for an invalid number. Returns the same dictionary as
## [code]Packer.stray_number[/code].
func stray_number(match_id: String, data: Variant) -> Dictionary:
	var channel := _find(match_id)
	return channel.packer.stray_number(data) if channel and channel.packer else {}


func _find(match_id: String) -> _Channel:
	for channel: _Channel in _channels.values():
		if channel.match_id == match_id:
			return channel
	return null


func _open(number: int, body: PackedByteArray, reader: _Reader) -> void:
	var match_id := _Reader.text_of(body.slice(0, MATCH_ID_LENGTH))
	var before := _find(match_id)
	if before:
		_channels.erase(before.number)
	_channels.erase(number)
	var layout := _Layout.new(_Reader.text_of(body.slice(MATCH_ID_LENGTH)))
	if layout.tables.is_empty():
		reader.refuse("its schema is invalid")
	else:
		_channels[number] = _Channel.new(number, match_id, _Copy.new(layout))


# An offer of another version is not a list, and is ignored.
func _take_offer(channel: _Channel, body: PackedByteArray) -> void:
	var types: Variant = _Json.parse_with_floats(_Reader.text_of(body.slice(1)))
	if types is Array:
		channel.packer = _Packer.new(channel.number, body[0], types)


func _apply(channel: _Channel, kind: int, reader: _Reader) -> void:
	channel.copy.apply(kind, reader)
	if reader.damage:
		_channels.erase(channel.number)
		return
	channel.bytes += reader.end >> 3
	if kind == _Copy.VIEW:
		channel.is_stale = false
	if channel.is_confirmation_due():
		wrote.emit(channel.confirmation())
	counted.emit(channel.match_id, channel.copy.n)
	updated.emit(channel.match_id)

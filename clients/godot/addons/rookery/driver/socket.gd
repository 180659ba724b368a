extends RefCounted
## One WebSocket to a node. It never skips a frame: where the engine may have dropped one, the socket counts as broken.

# A view has at most 1 MiB of values, and a node keeps as much again for a slow reader.
const INBOUND_BYTES := 8 << 20
const _OUTBOUND_BYTES := 4 << 20
const _PACKETS_MAX := 16_384
const _ABNORMAL := 1006

var is_open := false
var is_closed := false
var close_code := _ABNORMAL
var close_reason := ""
## Whether the engine drops frames when its buffer is full. Native builds stop reading instead, from Godot 4.4 on.
var may_drop: bool = OS.has_feature("web") or Engine.get_version_info().hex < 0x040400

var _peer := WebSocketPeer.new()


func _init(place: String, tls: TLSOptions) -> void:
	_peer.inbound_buffer_size = INBOUND_BYTES
	_peer.outbound_buffer_size = _OUTBOUND_BYTES
	_peer.max_queued_packets = _PACKETS_MAX
	_peer.supported_protocols = ["rookery.v1.json"]
	is_closed = _peer.connect_to_url("ws%s/v1/ws" % place.trim_prefix("http"), tls) != OK


## Returns the frames that have arrived: a `String` for text, and a `PackedByteArray` for the others.
func poll() -> Array:
	if is_closed:
		return []
	_peer.poll()
	var state := _peer.get_ready_state()
	if state == WebSocketPeer.STATE_OPEN and not is_open:
		is_open = true
		if not OS.has_feature("web"):
			_peer.set_no_delay(true)
	var frames := []
	var bytes := 0
	while _peer.get_available_packet_count() > 0:
		# The frames up to half of the buffer had room. One may be missing behind them.
		if may_drop and (2 * bytes > INBOUND_BYTES or 2 * frames.size() > _PACKETS_MAX):
			is_closed = true
			return frames
		var packet := _peer.get_packet()
		bytes += packet.size()
		if _peer.was_string_packet():
			frames.append(packet.get_string_from_utf8())
		else:
			frames.append(packet)
	if state == WebSocketPeer.STATE_CLOSED:
		is_closed = true
		close_code = maxi(_peer.get_close_code(), 0)
		close_reason = _peer.get_close_reason()
	return frames


func send(frame: PackedByteArray, mode: WebSocketPeer.WriteMode) -> void:
	if not is_closed and _peer.get_ready_state() == WebSocketPeer.STATE_OPEN:
		is_closed = _peer.send(frame, mode) != OK


## Begins to close the socket. Further polls deliver what has been sent.
func close(code := 1000) -> void:
	if _peer.get_ready_state() != WebSocketPeer.STATE_CLOSED:
		_peer.close(code)

extends RefCounted
## One WebSocket to a node. It never skips a frame: where the engine may have dropped one, the socket counts as broken.

const _AddressSearch := preload("address_search.gd")
const _Places := preload("../session/places.gd")

# A view has at most 1 MiB of values, and a node keeps as much again for a slow reader.
const INBOUND_BYTES := 8 << 20
const _OUTBOUND_BYTES := 4 << 20
const _PACKETS_MAX := 16_384
const _ABNORMAL := 1006
# The reasons with which the engine itself closes a socket whose frame it refuses, from Godot 4.4 on.
const _REFUSALS: Array[String] = ["Protocol error", "Invalid frame payload data", "Message too big"]
const _CONNECT_TIMEOUT := "network/limits/tcp/connect_timeout_seconds"

var is_open := false
var is_closed := false
var close_code := _ABNORMAL
var close_reason := ""
## Whether the engine drops frames when its buffer is full. Native builds stop reading instead, from Godot 4.4 on.
var may_drop: bool = OS.has_feature("web") or Engine.get_version_info().hex < 0x040400

var _peer: WebSocketPeer
var _url: String
var _tls: TLSOptions
var _search: _AddressSearch
## The host's unresponsive IP addresses that the engine should skip, in the order in which it tries them.
var _silent := []


func _init(place: String, tls: TLSOptions) -> void:
	_url = "ws%s/v1/ws" % place.trim_prefix("http")
	_tls = tls
	var endpoint := _Places.endpoint(place)
	_search = _AddressSearch.new(endpoint.host, endpoint.port)
	_connect()


## Returns the frames that have arrived: a `String` for text, and a `PackedByteArray` for the others.
func poll() -> Array:
	if is_closed:
		return []
	_hurried(_peer.poll)
	if _search and _peer.get_ready_state() == WebSocketPeer.STATE_CONNECTING:
		_follow_search()
	var state := _peer.get_ready_state()
	if state == WebSocketPeer.STATE_OPEN and not is_open:
		is_open = true
		_search = null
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


## Returns whether the engine closed the socket because it rejected a frame. Browsers do not report this.
func has_refused_frame() -> bool:
	return close_reason in _REFUSALS


func send(frame: PackedByteArray, mode: WebSocketPeer.WriteMode) -> void:
	if not is_closed and _peer.get_ready_state() == WebSocketPeer.STATE_OPEN:
		is_closed = _peer.send(frame, mode) != OK


## Begins to close the socket. Further polls deliver what has been sent.
func close() -> void:
	_search = null
	_silent = []
	if _peer.get_ready_state() != WebSocketPeer.STATE_CLOSED:
		# A browser throws for any code but 1000 and 3000 to 4999, and a web export does not catch that.
		_peer.close(1000)


func _connect() -> void:
	_peer = WebSocketPeer.new()
	_peer.inbound_buffer_size = INBOUND_BYTES
	_peer.outbound_buffer_size = _OUTBOUND_BYTES
	_peer.max_queued_packets = _PACKETS_MAX
	_peer.supported_protocols = ["rookery.v1.json"]
	# Some firewalls refuse a request without this header. A browser sends its own, and the engine warns of ours there.
	if not OS.has_feature("web"):
		var engine := "%d.%d" % [Engine.get_version_info().major, Engine.get_version_info().minor]
		_peer.handshake_headers = ["User-Agent: GodotEngine/%s (%s)" % [engine, OS.get_name()]]
	is_closed = _hurried(_peer.connect_to_url.bind(_url, _tls)) != OK


## Restarts the connection if the address search finds that a later address responds than the one that the engine is
## waiting on.
func _follow_search() -> void:
	var found := _search.poll()
	if found and _search.addresses.find(_peer.get_connected_host()) < _search.addresses.find(found):
		_silent = _search.addresses.slice(0, _search.addresses.find(found))
		_connect()


## Runs [code]step[/code] with the TCP connect timeout set to zero, so that the engine skips the host's unresponsive
## addresses.
##
## A [code]WebSocketPeer[/code] takes the [code]Host[/code] header from its URL, so the URL must keep the host name.
## That leaves only the project's timeout setting to select an address with. The engine reads it each time it starts on
## an address.
func _hurried(step: Callable) -> Variant:
	if _silent.is_empty():
		return step.call()
	var usual: Variant = ProjectSettings.get_setting(_CONNECT_TIMEOUT)
	ProjectSettings.set_setting(_CONNECT_TIMEOUT, 0)
	var outcome: Variant = step.call()
	ProjectSettings.set_setting(_CONNECT_TIMEOUT, usual)
	var is_connecting := _peer.get_ready_state() == WebSocketPeer.STATE_CONNECTING
	# The engine has no address while it looks the name up. After the last silent one it gets the usual time.
	if not is_connecting or _peer.get_connected_host() not in [""] + _silent.slice(0, -1):
		_silent = []
	return outcome

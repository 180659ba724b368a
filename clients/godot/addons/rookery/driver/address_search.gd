extends RefCounted
## Finds a responsive IP address of a host while the engine is stuck connecting to an unresponsive one.
##
## The engine tries a name's addresses in sequence, for 30 s each, and caches them forever. A search belongs to one
## connection. It starts when that connection is slow, and races empty TCP connections, as in Happy Eyeballs (RFC 8305).

const _STAGGER_MS := 250

## The host's addresses, in the engine's order.
var addresses := []

var _host: String
var _port: int
var _is_over: bool
var _due_at := Time.get_ticks_msec() + _STAGGER_MS
var _query := IP.RESOLVER_INVALID_ID
var _untried := []
## The racing TCP connections, by IP address.
var _racing := {}


## Prepares a search and clears the host's DNS cache. Call it before the engine connects, so that the engine resolves
## the name again. In a browser no search is needed.
func _init(host: String, port: int) -> void:
	_host = host
	_port = port
	_is_over = OS.has_feature("web") or host.is_valid_ip_address()
	if not _is_over:
		IP.clear_cache(host)


func _notification(what: int) -> void:
	if what == NOTIFICATION_PREDELETE and _query != IP.RESOLVER_INVALID_ID:
		IP.erase_resolve_item(_query)


## Advances the search. Returns, once, the address that connected first, unless the engine tries it first anyway;
## otherwise "".
func poll() -> String:
	if _is_over:
		return ""
	if Time.get_ticks_msec() >= _due_at and addresses.is_empty():
		_resolve()
	if Time.get_ticks_msec() >= _due_at and _untried:
		_due_at = Time.get_ticks_msec() + _STAGGER_MS
		var address: String = _untried.pop_front()
		_racing[address] = StreamPeerTCP.new()
		_racing[address].connect_to_host(address, _port)
	for address: String in _racing:
		var connection: StreamPeerTCP = _racing[address]
		connection.poll()
		if connection.get_status() == StreamPeerTCP.STATUS_CONNECTED:
			_is_over = true
			_racing.clear()
			return "" if address == addresses[0] else address
	return ""


func _resolve() -> void:
	if _query == IP.RESOLVER_INVALID_ID:
		_query = IP.resolve_hostname_queue_item(_host)
	if _query != IP.RESOLVER_INVALID_ID:
		var status := IP.get_resolve_item_status(_query)
		if status == IP.RESOLVER_STATUS_WAITING:
			return
		if status == IP.RESOLVER_STATUS_DONE:
			addresses = IP.get_resolve_item_addresses(_query)
		IP.erase_resolve_item(_query)
		_query = IP.RESOLVER_INVALID_ID
	_is_over = addresses.size() < 2
	if not _is_over:
		_untried = _by_turns(addresses)


## Interleaves the IPv6 and IPv4 addresses, since a network that drops one address of a family usually drops them all.
static func _by_turns(all: Array) -> Array:
	var families := [[], []]
	for address: String in all:
		families[int(address.contains(":") != all[0].contains(":"))].append(address)
	var order := []
	for at in all.size():
		order.append_array(families[0].slice(at, at + 1) + families[1].slice(at, at + 1))
	return order

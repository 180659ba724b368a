extends RefCounted
## Keeps the list of node URLs that the client can connect to, and picks the next to try. A place is a base URL (origin
## and path), such as [code]https://host/game[/code], to which [code]/v1/...[/code] is appended.

## Whether the client uses the node addresses that the server advertises.
var learns: bool
var current: String:
	get:
		return _order[_at]

var _first: String
## The node URLs, in the order in which they are tried, round-robin.
var _order: Array[String]
var _at := 0
## The nodes that have failed or gone away since a session was last opened, the latest at the end.
var _failed: Array[String] = []


## Creates the list from the game's [code]url[/code], which must come from [code]normalize[/code]. That URL is never
## dropped, because it may be a load balancer's.
func _init(url: String, learns_nodes := true) -> void:
	learns = learns_nodes
	_first = url
	_order = [url]


## Turns a hand-typed address into a base URL, or returns an empty string if it is invalid. Without a scheme, a domain
## with no port gets TLS, and anything else does not.
static func normalize(typed: String) -> String:
	var url := typed.strip_edges()
	if not url.contains("://"):
		var plain := split("http://" + url)
		if plain.is_empty():
			return ""
		var is_domain: bool = plain.host.contains(".") and not plain.host.is_valid_ip_address()
		url = ("https://" if plain.port == ":443" or (is_domain and not plain.port) else "http://") + url
	var parts := split(url)
	return _write(parts) if parts else ""


## Returns the `scheme`, `host`, `port` (with its colon) and `path` of a URL, or nothing if it is none.
static func split(url: String) -> Dictionary:
	var pattern := r"(?i)^(?:http|ws)(s?)://(?:[^/]*@)?(\[.*?\]|[^/:?#\s]+)(:\d{1,5})?(/[^?#\s]*)?(?:[?#].*)?$"
	var found := RegEx.create_from_string(pattern).search(url)
	if not found:
		return {}
	var is_secure := not found.get_string(1).is_empty()
	var port := found.get_string(3)
	return {
		"scheme": "https" if is_secure else "http",
		"host": found.get_string(2).to_lower(),
		"port": "" if port == (":443" if is_secure else ":80") else port,
		# The socket's own path and the file of a page are not part of the place.
		"path": RegEx.create_from_string(r"(/v1/ws|/[^/]*\.html?)?/*$").sub(found.get_string(4), ""),
	}


## Returns a base URL's [code]host[/code], without IPv6 brackets, and its [code]port[/code] as a number.
static func endpoint(place: String) -> Dictionary:
	var url := split(place)
	var usual := 443 if url.scheme == "https" else 80
	return {"host": url.host.lstrip("[").rstrip("]"), "port": int(url.port.substr(1)) if url.port else usual}


## Returns every known node, the current one first.
func all() -> Array[String]:
	return _unique(_order.slice(_at) + _order)


## Returns every known node, in the order in which they are tried after the current one.
func upcoming() -> Array[String]:
	return _unique(_order.slice(_at + 1) + _order)


## Replaces the list of the cluster's nodes. [code]chance[/code], from 0 to 1, picks the node to try after the current
## one, so that the players of a failed node spread over the others.
func learn(nodes: Array, chance := 0.0) -> void:
	_failed = []
	var here := current
	var others := reachable(nodes).filter(func(node: String) -> bool: return node != here and node != _first)
	var start := floori(chance * others.size())
	_line([here], others.slice(start) + others.slice(0, start))


## Goes on to the next node, because the current one does not answer.
func next() -> void:
	_fail(current)
	_at = (_at + 1) % _order.size()


## Makes this node the current one, whether it was known or not.
func prefer(node: String) -> void:
	if node not in _order:
		_order.append(node)
	_at = _order.find(node)


## Reorders the list when the node [code]here[/code] shuts down, so that [code]nodes[/code] are tried first. Nodes that
## have failed go last, or a dead one would always be next.
func leave(nodes: Array, here: String) -> void:
	_fail(here)
	var known := _unique(reachable(nodes) + all())
	var others := known.filter(func(node: String) -> bool: return node not in _failed)
	others.append_array(_failed.filter(func(node: String) -> bool: return node != here and node in known))
	_line([], others)
	_order.append(here)


## Rewrites the URLs that nodes advertise into URLs that this client can use, and drops those that it must not use.
func reachable(nodes: Array) -> Array[String]:
	var found: Array[String] = []
	var given := split(_first)
	for node: String in nodes if learns else []:
		var url := split(node)
		if url.is_empty() or (given.scheme == "https" and url.scheme != "https"):
			continue
		# A node that was not told its address says where it listens. From here that is on the host that we know.
		if _is_loopback(url.host) and not _is_loopback(given.host):
			url.host = given.host
		found.append(_write(url))
	return found


func _fail(node: String) -> void:
	_failed.erase(node)
	_failed.append(node)


## Sets the order of attempts: [code]begin[/code], then [code]others[/code] with the game's own URL after each. Nodes
## may advertise addresses that only other nodes can reach, and each of those takes seconds to fail.
func _line(begin: Array, others: Array) -> void:
	_order.assign(begin)
	for node: String in others:
		_order.append_array([node] if node == _first else [node, _first])
	if others.is_empty():
		_order.append(_first)
	_at = 0


static func _unique(nodes: Array) -> Array[String]:
	var found: Array[String] = []
	for node: String in nodes:
		if node not in found:
			found.append(node)
	return found


static func _is_loopback(host: String) -> bool:
	return (
		host in ["localhost", "0.0.0.0", "[::1]", "[::]"] or (host.begins_with("127.") and host.is_valid_ip_address())
	)


static func _write(parts: Dictionary) -> String:
	return "%s://%s%s%s" % [parts.scheme, parts.host, parts.port, parts.path]

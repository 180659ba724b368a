extends RefCounted
## Posts to `/v1/auth/...` of one node after the other, and repeats a call that a busy node has put off.

const _Json := preload("json.gd")
const _Places := preload("../session/places.gd")
const _Refusal := preload("../session/refusal.gd")
const _Waits := preload("waits.gd")

const _ANSWER_MS := 8000
# A password waits its turn in the node's queue.
const _PASSWORD_MS := 30_000
const _EXPORT_MS := 120_000
const _PATIENCE_MS := 60_000.0
# Players who were refused together do not come back together.
const _JITTER_MS := 1000.0
# A longer frame is a pause of the game, which does not count against the node.
const _FRAME_MAX_MS := 250
const _PROBLEMS := {
	HTTPClient.STATUS_CANT_RESOLVE: "its host name is unknown",
	HTTPClient.STATUS_CANT_CONNECT: "is the server running?",
	HTTPClient.STATUS_TLS_HANDSHAKE_ERROR: "its certificate is not trusted, or it does not speak TLS",
	HTTPClient.STATUS_CONNECTION_ERROR: "the connection broke",
	HTTPClient.STATUS_DISCONNECTED: "the connection was closed",
}

var places: _Places

var _tls: TLSOptions
var _waits: _Waits


func _init(waits: _Waits, known: _Places, tls: TLSOptions) -> void:
	_waits = waits
	places = known
	_tls = tls


## Returns the error for a node that cannot be reached.
static func silence(place: String, problem: String) -> Dictionary:
	return _Refusal.error("network", "no Rookery server answers at %s: %s" % [place, problem], {"url": place})


## Returns the answer, with the `type` "answer", or the message `error`. `token` is an access token.
func post(path: String, body: Dictionary, token := "") -> Dictionary:
	if _Json.objection(body):
		await _waits.frame()
		return _Refusal.error("bad_message", _Json.objection(body))
	var last_at := Time.get_ticks_msec() + _PATIENCE_MS
	var answer := await _post_anywhere(path, body, token)
	while answer.type == "error" and _Refusal.is_temporary(answer):
		var pause := _Refusal.retry_ms(answer, INF) + randf() * _JITTER_MS
		if Time.get_ticks_msec() + pause >= last_at:
			break
		await _waits.sleep(pause)
		answer = await _post_anywhere(path, body, token)
	return answer


func _post_anywhere(path: String, body: Dictionary, token: String) -> Dictionary:
	var failure := {}
	for place in places.all():
		var answer := await _post_at(place, "/v1/auth/" + path, body, token)
		if answer.get("code") != "network" and not answer.erase("is_node_at_fault"):
			return answer
		# The answer to a registration may be lost after the name was taken by it.
		if path == "register" and answer.code == "network":
			return answer
		if failure.is_empty() or answer.code != "network":
			failure = answer
	return failure


func _post_at(place: String, path: String, body: Dictionary, token: String) -> Dictionary:
	var url := _Places.split(place)
	var is_secure: bool = url.scheme == "https"
	var port: int = int(url.port.substr(1)) if url.port else (443 if is_secure else 80)
	var http := HTTPClient.new()
	http.read_chunk_size = 1 << 20
	http.connect_to_host(url.host.lstrip("[").rstrip("]"), port, _tls if is_secure else null)
	var headers := PackedStringArray(["Content-Type: application/json"])
	if token:
		headers.append("Authorization: Bearer " + token)
	var left_ms := _PASSWORD_MS if body.has("password") else _EXPORT_MS if path.ends_with("/export") else _ANSWER_MS
	var is_sent := false
	var bytes := PackedByteArray()
	while left_ms > 0:
		var before := Time.get_ticks_msec()
		if not await _waits.frame():
			return _Waits.aborted()
		left_ms -= mini(Time.get_ticks_msec() - before, _FRAME_MAX_MS)
		http.poll()
		var status := http.get_status()
		if status == HTTPClient.STATUS_CONNECTED and not is_sent:
			is_sent = true
			http.request(HTTPClient.METHOD_POST, url.path + path, headers, _Json.write(body))
		elif status == HTTPClient.STATUS_BODY:
			bytes.append_array(http.read_response_body_chunk())
		elif status == HTTPClient.STATUS_CONNECTED:
			return _read(place, http.get_response_code(), bytes)
		elif status in _PROBLEMS:
			return _read(place, http.get_response_code(), bytes) if bytes else silence(place, _PROBLEMS[status])
	return silence(place, "the time is up")


func _read(place: String, status: int, bytes: PackedByteArray) -> Dictionary:
	var answer: Variant = _Json.parse(bytes.get_string_from_utf8())
	if answer is Dictionary and answer.get("code") is String:
		var error := _Refusal.as_error(answer).merged({"message": "HTTP %d" % status, "details": {}})
		return error.merged({"is_node_at_fault": true}) if status >= 500 else error
	if answer is Dictionary and status < 300:
		return answer.merged({"type": "answer"}, true)
	return silence(place, "something else does, with HTTP status %d" % status)

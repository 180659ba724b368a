extends RefCounted
## Sends account requests to [code]/v1/auth/...[/code], trying one node after another, and retries a request that a busy
## node has deferred.

const _AddressSearch := preload("address_search.gd")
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
# The answer to these may be lost after they have taken the name, or used the code up.
const _ONCE: Array[String] = ["register", "reset"]
const _TOKENS := {"player": TYPE_STRING, "access_token": TYPE_STRING, "refresh_token": TYPE_STRING}
const _CREDENTIALS := {"credentials": TYPE_ARRAY}
# The fields by which a node's answer differs from that of a captive portal or a proxy.
const _ANSWERS := {
	"guest": _TOKENS,
	"register": _TOKENS,
	"claim": _TOKENS,
	"login": _TOKENS,
	"provider": _TOKENS,
	"refresh": _TOKENS,
	"link": _CREDENTIALS,
	"unlink": _CREDENTIALS,
	"credentials": _CREDENTIALS,
	"password": _CREDENTIALS,
	"reset": {"player": TYPE_STRING, "credentials": TYPE_ARRAY},
	"erase": {"player": TYPE_STRING},
	"export": {"player": TYPE_STRING},
}
const _ERROR_CODE := r"^[a-z_.]+$"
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


## Posts an account request. Returns the answer with the [code]type[/code] "answer", or an [code]error[/code] message.
## [code]token[/code] is an access token.
func post(path: String, body: Dictionary, token := "") -> Dictionary:
	if _Json.objection(body):
		await _waits.frame()
		return _Refusal.error("bad_message", _Json.objection(body))
	var last_at := Time.get_ticks_msec() + _PATIENCE_MS
	var answer := await _post_anywhere(path, body, token)
	while answer.type == "error" and _Refusal.is_temporary(answer):
		var pause := _Refusal.retry_ms(answer, INF) + randf() * _JITTER_MS
		# A repetition would use up the next guess at a password.
		if Time.get_ticks_msec() + pause >= last_at or is_same(answer.details.get("reason"), "guesses"):
			break
		await _waits.sleep(pause)
		answer = await _post_anywhere(path, body, token)
	return answer


func _post_anywhere(path: String, body: Dictionary, token: String) -> Dictionary:
	var failure := {}
	for place in places.all():
		var answer := await _post_at(place, path, body, token)
		if answer.get("code") != "network" and not answer.erase("is_node_at_fault"):
			return answer
		if path in _ONCE and answer.code == "network":
			return answer
		# A node that has failed may have used the code, unless it has only put the call off.
		if path == "reset" and not (answer.details.has("retry_ms") or answer.code in ["not_ready", "draining"]):
			return answer
		if failure.is_empty() or answer.code != "network":
			failure = answer
	return failure


func _post_at(place: String, path: String, body: Dictionary, token: String) -> Dictionary:
	var http := HTTPClient.new()
	http.read_chunk_size = 1 << 20
	var answer := await _exchange(http, place, path, body, token)
	# A client that is only freed keeps its place in the engine's queue of names.
	http.close()
	return answer


func _exchange(http: HTTPClient, place: String, path: String, body: Dictionary, token: String) -> Dictionary:
	var url := _Places.split(place)
	var endpoint := _Places.endpoint(place)
	var is_secure: bool = url.scheme == "https"
	var search := _AddressSearch.new(endpoint.host, endpoint.port)
	http.connect_to_host(endpoint.host, endpoint.port, _tls if is_secure else null)
	var headers := PackedStringArray(["Content-Type: application/json"])
	if token:
		headers.append("Authorization: Bearer " + token)
	var left_ms := (
		_PASSWORD_MS if body.has("password") else _EXPORT_MS if ("/" + path).ends_with("/export") else _ANSWER_MS
	)
	var code := 0
	var bytes := PackedByteArray()
	while left_ms > 0:
		var before := Time.get_ticks_msec()
		if not await _waits.frame():
			return _Waits.aborted()
		left_ms -= mini(Time.get_ticks_msec() - before, _FRAME_MAX_MS)
		http.poll()
		var status := http.get_status()
		# The engine forgets the code when a body ends with its connection.
		code = maxi(code, http.get_response_code())
		if status == HTTPClient.STATUS_CONNECTED and search:
			search = null
			http.request(HTTPClient.METHOD_POST, url.path + "/v1/auth/" + path, headers, _Json.write(body))
		elif status == HTTPClient.STATUS_BODY:
			bytes.append_array(http.read_response_body_chunk())
		elif status == HTTPClient.STATUS_CONNECTED:
			return _read(place, path, code, bytes)
		elif status in _PROBLEMS:
			return _read(place, path, code, bytes) if bytes else silence(place, _PROBLEMS[status])
		var address := search.poll() if search else ""
		if address:
			headers.append("Host: " + url.host + url.port)
			var tls := TLSOptions.client(_tls.get_trusted_ca_chain(), endpoint.host) if is_secure else null
			http.connect_to_host(address, endpoint.port, tls)
	return silence(place, "the time is up")


func _read(place: String, path: String, status: int, bytes: PackedByteArray) -> Dictionary:
	var answer: Variant = _Json.parse(bytes.get_string_from_utf8())
	var code: String = answer.code if _has_fields(answer, {"code": TYPE_STRING}) else ""
	if status >= 300 and RegEx.create_from_string(_ERROR_CODE).search(code):
		var error := _Refusal.as_error(answer).merged({"message": "HTTP %d" % status})
		# A proxy's own error may have a `type` too.
		error["type"] = "error"
		if error.get("details") is not Dictionary:
			error["details"] = {}
		return error.merged({"is_node_at_fault": true}) if status >= 500 else error
	if status < 300 and _has_fields(answer, _ANSWERS.get(path, {})):
		return answer.merged({"type": "answer"}, true)
	return silence(place, "something else does, or the answer was cut, with HTTP status %d" % status)


static func _has_fields(answer: Variant, types: Dictionary) -> bool:
	var is_there := func(field: String) -> bool: return typeof(answer.get(field)) == types[field]
	return answer is Dictionary and types.keys().all(is_there)

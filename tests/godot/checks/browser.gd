extends RefCounted
## Imitates the browser behaviour of a Godot web export, following the engine's source. web.mjs copies it into the
## add-on.


## Imitates `godot_js_eval`, which logs an exception of the code and then returns null. Node.js runs the code, with its
## own `localStorage`.
static func eval(code: String, _is_global: bool) -> Variant:
	var output := []
	# The engine passes arguments through a shell.
	var words := ["--localstorage-file", OS.get_environment("BROWSER_STORAGE"), OS.get_environment("BROWSER_EVAL")]
	if OS.execute(OS.get_environment("BROWSER_NODE"), words + [Marshalls.utf8_to_base64(code)], output) != 0:
		push_error("The code has thrown: " + code)
		return null
	return JSON.parse_string(output[0])


## Imitates `GodotWebSocket.close`, which passes the close code to the browser's socket without catching exceptions. An
## invalid code therefore ends the game.
static func close(peer: WebSocketPeer, code: int) -> void:
	if peer.handshake_headers:
		push_warning("Custom headers are not supported in Web platform.")
	if code != 1000 and (code < 3000 or code > 4999):
		printerr("InvalidAccessError: the close code must be either 1000, or between 3000 and 4999, not %d" % code)
		OS.kill(OS.get_process_id())
	peer.close(code)

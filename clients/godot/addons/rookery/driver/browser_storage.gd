extends RefCounted
## Stores one string in the browser's [code]localStorage[/code], which all tabs share. Outside a web export it stores
## nothing.
##
## A web export's [code]user://[/code] is an in-memory copy that is read from IndexedDB only when the page loads. So a
## tab never sees what another tab has written there since.

const _Json := preload("json.gd")

var _key: String


func _init(name: String) -> void:
	# Portals serve many games from one origin.
	_key = _Json.write("rookery:%s/%s" % [OS.get_user_data_dir().get_file(), name])


## Whether the page is in a frame of another origin, whose address it may not read.
static func is_in_portal() -> bool:
	return OS.has_feature("web") and not _evaluate("globalThis.top?.location.href; true")


## Returns the text, or an empty one.
func read() -> String:
	var text: Variant = _evaluate("localStorage.getItem(%s)" % _key)
	return text if text is String else ""


## Stores the text, and returns whether that succeeded. On failure the previous text is removed.
func write(text: String) -> bool:
	if _evaluate("localStorage.setItem(%s, %s); true" % [_key, _Json.write(text)]):
		return true
	_evaluate("localStorage.removeItem(%s)" % _key)
	return false


## Evaluates JavaScript, and returns null if it throws, as it does when the browser's storage is blocked or full. Only
## [code]eval[/code] can catch that: through a [code]JavaScriptObject[/code] it would be a script error.
static func _evaluate(code: String) -> Variant:
	return JavaScriptBridge.eval("try { %s } catch { null }" % code, true) if OS.has_feature("web") else null

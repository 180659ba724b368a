class_name RookeryResult
extends RefCounted
## The outcome of an awaited call of Rookery: a value, or why there is none.
##
## Check [member ok] first. Reading the value of a failure, or dropping a failure that nobody has looked at, prints an
## error.
## [codeblock]
## var result := await client.quick("arena")
## if not result.ok:
##     label.text = result.message
##     return
## result.game_match.send({"move": "left"})
## [/codeblock]

const _Refusal := preload("session/refusal.gd")

## Whether the call has succeeded.
var ok: bool:
	get:
		_is_seen = true
		return _error.is_empty()
## The machine-readable error code, such as [code]match.full[/code] or [code]network[/code]. Empty after a success.
var code: String:
	get:
		_is_seen = true
		return _error.get("code", "")
## The human-readable error message. If the game's own logic refused the call, this is its text.
var message: String:
	get:
		_is_seen = true
		return _message
## More about a failure. The keys depend on [member code].
var details: Dictionary:
	get:
		_is_seen = true
		return _error.get("details", {})
## Whether the call has failed, but may succeed later.
var is_temporary: bool:
	get:
		return not ok and _Refusal.is_temporary(_error)
## What the call returns. Each call says what that is.
var value: Variant:
	get:
		if not ok:
			push_error("Rookery: the value of a failure was read. Check `ok` first. %s" % self)
		return _value
## The match that the call has joined.
var game_match: RookeryMatch:
	get:
		var found: Variant = value
		return found if found is RookeryMatch else null
## The chat channel that the call has joined.
var channel: RookeryChannel:
	get:
		var found: Variant = value
		return found if found is RookeryChannel else null

var _what := ""
var _value: Variant
var _error := {}
var _message := ""
var _is_seen := false


func _notification(what: int) -> void:
	if what == NOTIFICATION_PREDELETE and _error and not _is_seen:
		push_error("Rookery: %s has failed, and nobody checked the result: %s (%s)" % [_what, _message, _error.code])


func _to_string() -> String:
	return "%s: ok" % _what if ok else "%s has failed: %s (%s)" % [_what, _message, _error.code]


# Makes the result of the call `what` from an answer or the message `error`. The value is the answer's `field`, the
# whole answer for "*", or null. Failures with one of the `expected` codes may be dropped.
static func _of(what: String, outcome: Dictionary, field := "", expected: Array[String] = []) -> RookeryResult:
	var result := RookeryResult.new()
	result._what = what
	if outcome.type != "error":
		result._value = outcome if field == "*" else outcome.get(field)
		return result
	result._error = outcome
	result._is_seen = outcome.code == "aborted" or outcome.code in expected
	result._message = outcome.get("message", outcome.code)
	if (outcome.details.get("gate") or outcome.code.ends_with(".refused")) and outcome.details.get("reason"):
		result._message = str(outcome.details.reason)
	return result

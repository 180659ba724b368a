extends RefCounted
## Helpers for refusals: dictionaries with [code]code[/code], [code]message[/code] and [code]details[/code], like the
## server's errors.

# For refusals without `retry`, such as the client's own.
const _TEMPORARY: Array[String] = [
	"rate_limited",
	"not_ready",
	"draining",
	"unavailable",
	"internal",
	"queue.full",
	"world.not_online",
	"network",
	"backlog_full",
	"connection_lost",
	"timeout",
]


static func make(code: String, message: String, details := {}) -> Dictionary:
	return {"code": code, "message": message, "details": details}


## Converts a refusal to a message of the type [code]error[/code].
static func as_error(refusal: Dictionary) -> Dictionary:
	return refusal.merged({"type": "error"})


## Builds a message of the type [code]error[/code].
static func error(code: String, message: String, details := {}) -> Dictionary:
	return as_error(make(code, message, details))


## Returns whether the same call may succeed later.
static func is_temporary(refusal: Dictionary) -> bool:
	return refusal.retry if refusal.get("retry") != null else refusal.code in _TEMPORARY


## Returns the pause that the server asks for, or `otherwise`.
static func retry_ms(refusal: Dictionary, otherwise: float) -> float:
	var asked: Variant = refusal.details.get("retry_ms")
	return otherwise if asked == null else float(asked)

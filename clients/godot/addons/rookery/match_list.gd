class_name RookeryMatchList
extends RefCounted
## A list of public matches that is kept up to date. Get one from [method RookeryClient.watch_matches].
##
## It goes on through reconnects and sign-ins. It stops with [method stop], or when no variable holds it
## and [signal changed] has no handler, as after the lobby's scene is freed.

## The first list has arrived, or one that differs from the last.
signal changed(matches: Array)

const _Driver := preload("driver/driver.gd")
const _Refusal := preload("session/refusal.gd")

# Below the 2 s for which a node shares an answer, so that a watcher gets each of them.
const _POLL_MS := 1500.0

## The matches, the oldest first. Each has [code]match[/code] (its id), [code]module[/code], [code]players[/code],
## [code]max_players[/code], [code]label[/code] and [code]joinable[/code].
var matches: Array = []
## Whether the list is no longer kept up to date.
var is_stopped := false

var _driver: _Driver
var _fields: Dictionary
var _due_at := 0.0
var _has_list := false
var _failure := ""


func _init(driver: _Driver, filter: Dictionary) -> void:
	_driver = driver
	_fields = filter.duplicate(true).merged({"shared": true})


## Stops asking the server.
func stop() -> void:
	is_stopped = true


func _poll() -> void:
	var now := _Driver.now()
	if now < _due_at or _driver.link != "online":
		return
	_due_at = INF
	var answer := await _driver.request("match.list", _fields)
	_due_at = now + _POLL_MS
	if not is_stopped:
		_take(answer)


func _take(answer: Dictionary) -> void:
	if answer.type != "error":
		_failure = ""
		if not _has_list or answer.matches != matches:
			_has_list = true
			matches = answer.matches
			changed.emit(matches)
	elif _Refusal.is_temporary(answer):
		_due_at = maxf(_due_at, _Driver.now() + _Refusal.retry_ms(answer, 0.0))
	elif answer.code not in ["offline", "aborted", _failure]:
		_failure = answer.code
		_driver.report(answer)

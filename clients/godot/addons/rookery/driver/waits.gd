extends RefCounted
## Provides all the waits that the client's coroutines use, so that they can be aborted together. When the client leaves
## the tree all waits end, so no call hangs. They also end when the game quits, because the engine leaks the variables
## of a suspended coroutine.

signal _polled

const _Refusal := preload("../session/refusal.gd")

## Whether the client is outside of the tree. Each wait then ends at once.
var is_closed := true

var _open := {}


class _Wait:
	signal ended(outcome: Dictionary)

	func end(outcome: Dictionary) -> void:
		ended.emit(outcome)


## Returns the error of a call that the game has given up or replaced.
static func aborted(message := "the client has left the scene tree") -> Dictionary:
	return _Refusal.error("aborted", message)


## Waits for the next frame. Returns false if there will be none.
func frame() -> bool:
	if not is_closed:
		await _polled
	return not is_closed


## Sleeps for [code]ms[/code] milliseconds of real time. Returns false if the client has left the tree.
func sleep(ms: float) -> bool:
	var until := Time.get_ticks_msec() + ms
	while Time.get_ticks_msec() < until and not is_closed:
		await _polled
	return not is_closed


## Makes a callback-style operation awaitable: gives [code]begin[/code] a callback, and returns the dictionary later
## passed to it.
func outcome_of(begin: Callable) -> Dictionary:
	if is_closed:
		return aborted()
	var wait := _Wait.new()
	_open[wait] = true
	begin.call(wait.end)
	var outcome: Dictionary = await wait.ended
	_open.erase(wait)
	return outcome


func poll() -> void:
	_polled.emit()


## Ends all waits with `aborted`.
func abort() -> void:
	for wait: _Wait in _open.keys():
		wait.end(aborted())
	_polled.emit()

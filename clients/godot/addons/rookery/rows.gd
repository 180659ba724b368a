class_name RookeryRows
extends RefCounted
## The signals of one map, set or list of a match's state.
##
## It comes from [method RookeryWorld.rows] or [method RookeryWorld.shown_rows]. Connect to it at once: it then emits
## [signal added] for the rows that are there already.
## [codeblock]
## game_match.world.rows("racers").added.connect(func(racer, seat): print(racer.name, " has seat ", seat))
## [/codeblock]
## It ends with [method stop], or when no variable holds it and no handler is left.

## A row has appeared. A struct is a [Dictionary] that stays current. [param key] is a list's index or a map's key.
signal added(row: Variant, key: Variant)
## A field of a row has changed. [param before] is a copy of the row before that.
signal changed(row: Variant, key: Variant, before: Variant)
## A row is gone. It still has its last values.
signal removed(row: Variant, key: Variant)

## The table's name, such as [code]racers[/code] or [code]players.hand[/code].
var table: String
## While a signal is being emitted: the keys of the row's ancestor rows, outermost first.
var parents := []

var _is_stopped := false
# Only the rows below the row with these keys are told of.
@warning_ignore("unused_private_class_variable")
var _within := []
# What the shown rows were in the drawing before.
@warning_ignore("unused_private_class_variable")
var _known: RefCounted


func _init(name: String) -> void:
	table = name


## Ends the signals.
func stop() -> void:
	_is_stopped = true
	for event: Signal in [added, changed, removed]:
		for connection: Dictionary in event.get_connections():
			event.disconnect(connection.callable)


# Removes those that have ended from a list. Any reference beyond the list and the variable is the game's.
static func _prune(all: Array) -> void:
	for at in range(all.size() - 1, -1, -1):
		var rows: RefCounted = all[at]
		if rows._is_stopped or (rows.get_reference_count() <= 2 and not rows._has_handlers()):
			all.remove_at(at)


func _has_handlers() -> bool:
	return added.get_connections() or changed.get_connections() or removed.get_connections()


func _tell(event: StringName, keys: Array, row: Variant, key: Variant, before: Variant = null) -> void:
	if _is_stopped:
		return
	parents = keys
	if event == &"changed":
		changed.emit(row, key, before)
	elif event == &"added":
		added.emit(row, key)
	else:
		removed.emit(row, key)

class_name RookeryRows
extends RefCounted
## The signals of one map, set or list of a match's state.
##
## It comes from [method RookeryWorld.rows] or [method RookeryWorld.shown_rows]. Connect to it at once: it then emits
## [signal added] for the rows that are there already.
## [codeblock]
## var hand := game_match.world.rows("players.hand")
## hand.added.connect(func(card, place): print("seat ", hand.parents[0], " drew ", card))
## [/codeblock]

## A row has appeared. A struct is a [Dictionary] that stays current. [param key] is a list's index or a map's key.
signal added(row: Variant, key: Variant)
## A field of a row has changed. [param before] is a copy of the row before that.
signal changed(row: Variant, key: Variant, before: Variant)
## A row is gone. It still has its last values.
signal removed(row: Variant, key: Variant)

## The table's name, such as [code]racers[/code] or [code]players.hand[/code].
var table: String
## During a signal: the keys of the rows that the row is in, from the outermost on.
var parents := []

var _is_stopped := false


func _init(name: String) -> void:
	table = name


## Ends the signals.
func stop() -> void:
	_is_stopped = true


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

extends RefCounted
## What one frame has done to the entities.

const Entity := preload("entity.gd")
const Table := preload("table.gd")

## The match time of the frame.
var time := 0
## Removals with children before their parents, and then additions and changes of schema with parents first.
var steps: Array[Step] = []
## The changes of rows that stay as they are in the schema. They are the bulk of a frame, and so make no object each.
var updates: Array[Updates] = []


class Step:
	## `DROP` removes a row together with its parent. `RESHAPE` moves it to another schema's table.
	enum Kind { ADD, RESHAPE, REMOVE, DROP }

	var kind: Kind
	var entity: Entity
	var table: Table
	var values: Array

	func _init(what: Kind, of: Entity) -> void:
		kind = what
		entity = of
		table = of.table
		values = of.values


## Rows of one table, with the values after the frame and the time of the change before.
class Updates:
	var table: Table
	## Whether only smooth fields differ.
	var are_moves: bool
	var entities: Array[Entity] = []
	var values: Array[Array] = []
	var since := PackedInt64Array()

	func _init(of: Table, only_moves: bool) -> void:
		table = of
		are_moves = only_moves


func is_empty() -> bool:
	return steps.is_empty() and updates.is_empty()


## Returns all entities that are added, changed or removed.
func entities() -> Array[Entity]:
	var all: Array[Entity] = []
	for step in steps:
		all.append(step.entity)
	for some in updates:
		all.append_array(some.entities)
	return all

extends RefCounted
## What one frame has done to the entities.

const _Entity := preload("entity.gd")
const _Field := preload("field.gd")
const _Table := preload("table.gd")

## The match time of the frame.
var time := 0
## Removals with children before their parents, and then additions and changes of schema with parents first.
var steps: Array[_Step] = []
## The changes of rows that stay as they are in the schema. They are the bulk of a frame, and so make no object each.
var updates: Array[_Updates] = []


class _Step:
	## `DROP` removes a row together with its parent. `RESHAPE` gives it all values anew, perhaps of another schema.
	enum _Kind { ADD, RESHAPE, REMOVE, DROP }

	var kind: _Kind
	var entity: _Entity
	var table: _Table
	var values: Array

	func _init(what: _Kind, of: _Entity) -> void:
		kind = what
		entity = of
		table = of.table
		if kind <= _Kind.RESHAPE:
			values = of.values()


## New values of some fields, in some rows of one table. They are kept by field, since a loop over rows is then short.
class _Updates:
	var table: _Table
	var entities := []
	var fields: Array[_Field] = []
	## For each field, an array or a packed one with each entity's value.
	var values := []
	## For smooth fields: the values before, and the match time at which the rows begin to move away from those.
	var befores: Array[PackedFloat64Array] = []
	var begin := INF

	func _init(of: _Table, changed: Array[_Field]) -> void:
		table = of
		fields = changed


func is_empty() -> bool:
	return steps.is_empty() and updates.is_empty()


## Returns all entities that are added, changed or removed.
func entities() -> Array[_Entity]:
	var all: Array[_Entity] = []
	for step in steps:
		all.append(step.entity)
	for some in updates:
		all.append_array(some.entities)
	return all

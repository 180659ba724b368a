extends RefCounted
## The changes that one frame of synced state made to the entities (rows).

const _Entity := preload("entity.gd")
const _Field := preload("field.gd")
const _Table := preload("table.gd")

## The match time of the frame.
var time := 0
## The frame's structural changes, in order: removals with children before parents, then additions and schema changes
## with parents first.
var steps: Array[_Step] = []
## The frame's value changes to existing rows with an unchanged schema. As the bulk of a frame, they are batched, not
## one object each.
var updates: Array[_Updates] = []


class _Step:
	## The kind of structural change. [code]DROP[/code] removes a row together with its parent. [code]RESHAPE[/code]
	## replaces all of a row's values, possibly with another schema.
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


## A batch of new values for some fields of some rows of one table. They are stored column by column, which keeps the
## loop over rows short.
class _Updates:
	var table: _Table
	var entities := []
	var fields: Array[_Field] = []
	## For each field, an array or packed array with the new value of each entity.
	var values := []
	## For smooth (interpolated) fields: the previous values, by field and row. [code]begin[/code] is the match time at
	## which interpolation from them starts.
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

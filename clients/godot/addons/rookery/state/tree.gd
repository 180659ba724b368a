extends RefCounted
## The game's dictionaries and arrays for a set of entities, changed in place.
##
## A world has one tree for the newest state, and one for the past that it shows.

const _Changes := preload("changes.gd")
const _Entity := preload("entity.gd")
const _Paths := preload("paths.gd")
const _Slot := preload("slot.gd")
const _Table := preload("table.gd")

## The state. It is the same dictionary for as long as the tree lives.
var root := {}
var root_slot: _Slot
## The slot of each entity, parents first.
var slots := {}

## By the id of each top-level table, its entities by their keys.
var _tops := {}


## Applies a frame. Returns the slots that came and went, each as `[is_added, Slot]`.
func apply(changes: _Changes) -> Array[Array]:
	var comings: Array[Array] = []
	for step in changes.steps:
		var slot: _Slot = slots.get(step.entity)
		if step.kind == _Changes._Step._Kind.ADD:
			comings.append([true, add(step.entity, step.table, step.values)])
		elif step.kind == _Changes._Step._Kind.RESHAPE:
			_reshape(slot, step.table, step.values)
		else:
			slots.erase(step.entity)
			if slot.parent == root_slot:
				entities_of(slot.table).erase(slot.key)
			# A row that is removed keeps its children, for the signals.
			if step.kind == _Changes._Step._Kind.REMOVE:
				slot.hide()
			comings.append([false, slot])
	for updates in changes.updates:
		_update(updates)
	return comings


## Gives an entity a new slot and a new object.
func add(entity: _Entity, table: _Table, values: Array) -> _Slot:
	var slot := _Slot.new(slots.get(entity.parent), table, entity.key)
	slot.values = values
	slots[entity] = slot
	if not slot.parent:
		root_slot = slot
		slot.value = root
	elif table.is_struct:
		slot.place([], {})
	if slot.parent == root_slot:
		entities_of(table)[entity.key] = entity
	slot.write(table.fields)
	for child in table.children:
		slot.place(child.path, child.empty())
	return slot


## Returns the entities of a top-level table by their keys.
func entities_of(table: _Table) -> Dictionary:
	return _tops.get_or_add(table.id, {})


func _update(updates: _Changes._Updates) -> void:
	var fields := updates.table.smooth if updates.are_moves else updates.table.fields
	var entities := updates.entities
	for at in entities.size():
		var slot: _Slot = slots[entities[at]]
		var values := updates.values[at]
		slot.values = values
		for field in fields:
			if field.name:
				slot.value[field.name] = values[field.index]
			else:
				slot.place(field.path, values[field.index])


# The schema has changed: the row loses what the new one lacks, and gets its new collections.
func _reshape(slot: _Slot, table: _Table, values: Array) -> void:
	var old := slot.table
	slot.table = table
	slot.values = values
	var old_ids := old.children.map(func(child: _Table) -> String: return child.id)
	if table.is_struct and not old.is_struct:
		slot.place([], {})
	elif table.is_struct:
		var kept := {}
		for child in table.children:
			if child.id in old_ids:
				_Paths.write(kept, child.path, _Paths.read(slot.value, child.path))
		slot.value.clear()
		slot.value.merge(kept)
	slot.write(table.fields)
	for child in table.children:
		if child.id not in old_ids:
			slot.place(child.path, child.empty())

extends RefCounted
## Maintains the dictionaries and arrays that the game sees for a set of entities, updating them in place.
##
## A world has one tree for the newest state, and one for the delayed state that is rendered.

const _Changes := preload("changes.gd")
const _Entity := preload("entity.gd")
const _Field := preload("field.gd")
const _Paths := preload("paths.gd")
const _Slot := preload("slot.gd")
const _Table := preload("table.gd")

## The state. It is the same dictionary for as long as the tree lives.
var root := {}
var root_slot: _Slot
## The slot of each entity, parents first.
var slots := {}
## The server's values of the root's fields, kept because a prediction may overwrite them in [code]root[/code].
var root_values := []
## A counter that increases whenever a row's object is added, removed or replaced.
var version := 0

## The entities of the top-level tables, by table id and then by key.
var _tops := {}
## Caches the results of [code]structs_of[/code] for the current [code]version[/code], as [code][entities,
## structs][/code] keyed by the batch's first field.
var _found := {}
var _found_in := 0


## Applies a frame's changes. Returns the slots that were added or removed, each as [code][is_added, Slot][/code].
func apply(changes: _Changes) -> Array[Array]:
	var comings: Array[Array] = []
	version += changes.steps.size()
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
		_update(updates, structs_of(updates))
	return comings


## Gives an entity a new slot and a new object.
func add(entity: _Entity, table: _Table, values: Array) -> _Slot:
	var slot := _Slot.new(slots.get(entity.parent), table, entity.key)
	slots[entity] = slot
	if not slot.parent:
		root_slot = slot
		slot.value = root
		root_values = values.duplicate()
	elif table.is_struct:
		slot.place([], {})
	if slot.parent == root_slot:
		entities_of(table)[entity.key] = entity
	slot.write(values)
	for child in table.children:
		slot.place(child.path, child.empty())
	return slot


## Returns the entities of a top-level table by their keys.
func entities_of(table: _Table) -> Dictionary:
	return _tops.get_or_add(table.id, {})


## Replaces an entity's struct in this tree with a deep copy, so that the tree no longer writes to the original.
func renew(entity: _Entity) -> void:
	var top: _Slot = slots[entity]
	top.value = top.value.duplicate(true)
	version += 1
	var renewed := {top: true}
	for slot: _Slot in slots.values() if top.table.children else []:
		if renewed.has(slot.parent):
			renewed[slot] = true
			var rows: Variant = _Paths.read(slot.parent.value, slot.table.path)
			slot.value = rows if slot.table.key == "none" else rows[slot.key]


## Returns the dictionaries of the rows in a batch of updates. A row that the tree lacks, or holds under another schema,
## gets a dummy.
func structs_of(updates: _Changes._Updates) -> Array:
	if _found_in != version:
		_found_in = version
		_found.clear()
	# The same rows usually move in one tick after the other, and the past shows each tick in several frames.
	var last: Array = _found.get(updates.fields[0], [])
	if last and last[0] == updates.entities:
		return last[1]
	var structs := []
	_found[updates.fields[0]] = [updates.entities, structs]
	var all := slots
	var table := updates.table
	for entity: Variant in updates.entities:
		var slot: Variant = all.get(entity)
		structs.append(slot.value if slot and slot.table == table else {})
	return structs


## Writes one field's new values to the rows in a batch of updates. [code]structs[/code] is that batch's
## [code]structs_of[/code].
func write(updates: _Changes._Updates, structs: Array, field: _Field, values: Variant) -> void:
	var name := field.name
	if name:
		for at in structs.size():
			structs[at][name] = values[at]
	elif field.path:
		for at in structs.size():
			_Paths.write(structs[at], field.path, values[at])
	else:
		for at: int in values.size():
			var slot: _Slot = slots.get(updates.entities[at])
			if slot and slot.table == updates.table:
				slot.place([], values[at])


func _update(updates: _Changes._Updates, structs: Array) -> void:
	for at in updates.fields.size():
		write(updates, structs, updates.fields[at], updates.values[at])
		if updates.table.parent < 0:
			root_values[updates.fields[at].index] = updates.values[at][0]


# The row gets all values anew. With another schema it loses what that lacks, and gets its new collections.
func _reshape(slot: _Slot, table: _Table, values: Array) -> void:
	var old := slot.table
	slot.table = table
	if slot == root_slot:
		root_values = values.duplicate()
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
	slot.write(values)
	for child in table.children:
		if child.id not in old_ids:
			slot.place(child.path, child.empty())

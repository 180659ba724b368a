extends RefCounted
## Emits the signals of [code]world.rows[/code]. It first applies a whole frame to the live state, so handlers never see
## a partial one.

const _Changes := preload("changes.gd")
const _Entity := preload("entity.gd")
const _ListChange := preload("list_change.gd")
const _Paths := preload("paths.gd")
const _Slot := preload("slot.gd")
const _StateTree := preload("tree.gd")
const _Table := preload("table.gd")

var _tree: _StateTree
var _all: Array[RookeryRows] = []
## New listeners that have not yet got [code]added[/code] for the existing rows.
var _new: Array[RookeryRows] = []


func _init(tree: _StateTree) -> void:
	_tree = tree


func add(rows: RookeryRows) -> void:
	_new.append(rows)


## Emits [code]added[/code] to new listeners for the rows that already exist.
func announce() -> void:
	while _new:
		var rows: RookeryRows = _new.pop_front()
		_all.append(rows)
		for slot: _Slot in _tree.slots.values():
			if _is_of(slot.table, rows):
				rows._tell(&"added", slot.parent_keys(), slot.value, slot.key)


## Applies the changes, and returns a function that emits the signals.
func apply(changes: _Changes) -> Callable:
	RookeryRows._prune(_all)
	var entities: Array[_Entity] = []
	if _all:
		entities = changes.entities()
	var befores := _befores(entities)
	var lists := _lists(entities).filter(func(list: _ListChange) -> bool: return list.keep())
	var comings := _tree.apply(changes)
	lists = lists.filter(func(list: _ListChange) -> bool: return list.settle())
	return _tell.bind(_all.duplicate(), comings, lists, befores)


static func _is_of(table: _Table, rows: RookeryRows) -> bool:
	return table.name == rows.table and not table.path.is_empty()


func _tell(all: Array[RookeryRows], comings: Array[Array], lists: Array, befores: Dictionary) -> void:
	var items := {}
	for list: _ListChange in lists:
		for slot in list.slots:
			items[slot] = true
	for coming in comings:
		var slot: _Slot = coming[1]
		for rows in all:
			if _is_of(slot.table, rows) and not items.has(slot):
				rows._tell(&"added" if coming[0] else &"removed", slot.parent_keys(), slot.value, slot.key)
	for list: _ListChange in lists:
		for rows in all:
			if _is_of(list.table, rows):
				list.tell(rows)
	for slot: _Slot in befores:
		if items.has(slot) or _Paths.is_equal(slot.value, befores[slot]):
			continue
		for rows in all:
			if _is_of(slot.table, rows):
				rows._tell(&"changed", slot.parent_keys(), slot.value, slot.key, befores[slot])


# Copies the rows that are about to change and that somebody listens to.
# A field with a rule of its own counts as one of its row.
func _befores(entities: Array[_Entity]) -> Dictionary:
	var befores := {}
	var names := {}
	for rows in _all:
		if rows.changed.get_connections():
			names[rows.table] = true
	for entity in entities:
		while entity and names:
			var slot: _Slot = _tree.slots.get(entity)
			if slot and entity.is_there and names.has(entity.table.name) and not befores.has(slot):
				befores[slot] = (
					_Paths.copy_structs(slot.value, slot.table.shape) if slot.table.is_struct else slot.value
				)
			entity = entity.parent if entity.table.key == "none" else null
	return befores


# Returns the lists that the entities are in, and that somebody listens to.
func _lists(entities: Array[_Entity]) -> Array:
	var lists := {}
	for entity in entities:
		while entity.parent:
			var table := entity.table
			if table.key == "index" and _follows_items(table) and _tree.slots.has(entity.parent):
				var array: Variant = _Paths.read(_tree.slots[entity.parent].value, table.path)
				var id := [entity.parent, table.id]
				if array is Array and not lists.has(id):
					lists[id] = _ListChange.new(_tree, entity.parent, table, array)
				if array is Array:
					lists[id].entities[entity] = true
			entity = entity.parent
	return lists.values()


# Listeners to what is in the items know those by their places.
func _follows_items(table: _Table) -> bool:
	var is_within := func(rows: RookeryRows) -> bool: return rows.table.begins_with(table.name + ".")
	return _all.any(func(rows: RookeryRows) -> bool: return _is_of(table, rows)) and not _all.any(is_within)

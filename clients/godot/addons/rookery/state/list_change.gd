extends RefCounted
## Turns one frame's changes to a list into signals about its items.
##
## Only items that really entered or left the list are added or removed, and a struct stays the same dictionary wherever
## it moves. Each signal is an exact operation on a copy of the list that grows and shrinks at its end.

const _Entity := preload("entity.gd")
const _Items := preload("items.gd")
const _Paths := preload("paths.gd")
const _Slot := preload("slot.gd")
const _StateTree := preload("tree.gd")
const _Table := preload("table.gd")

var table: _Table
## The set of entities at the list indexes that the frame changes.
var entities := {}
## The tree slots of the list's changed items, from both before and after the frame.
var slots: Array[_Slot] = []

var _tree: _StateTree
var _parent: _Entity
var _array: Array
var _length: int
## By changed index: the item object that the game holds. [code]_copies[/code] has a copy of its values from before the
## frame.
var _items := {}
var _copies := {}
var _places := []
## The old indexes of the items that left the list. [code]_came[/code] has the indexes of the new items.
var _gone := []
var _came := []


func _init(tree: _StateTree, parent: _Entity, of: _Table, array: Array) -> void:
	_tree = tree
	_parent = parent
	table = of
	_array = array
	_length = array.size()


## Snapshots the list items that are about to change. Returns false if per-index changes are enough, so that items need
## no tracking.
func keep() -> bool:
	var sorted := entities.keys()
	sorted.sort_custom(func(one: _Entity, other: _Entity) -> bool: return one.key < other.key)
	_places = sorted.map(func(entity: _Entity) -> int: return entity.key)
	# The list of another match has other rows in the same places.
	if _Items.set_of(_places).size() < sorted.size() or (sorted.size() == 1 and not table.is_plain):
		return false
	for entity: _Entity in sorted:
		var slot: _Slot = _tree.slots.get(entity)
		if not slot:
			continue
		if slot.table != table:
			return false
		slots.append(slot)
		_copies[slot.key] = _Paths.snapshot(slot.value)
		_items[slot.key] = slot.value if table.is_struct else _copies[slot.key]
	return true


## Matches old and new items after a frame is applied, and moves each struct's dictionary to its new index. False if
## matching fails.
func settle() -> bool:
	var present := []
	for entity: _Entity in entities:
		if _tree.slots.has(entity):
			present.append(_tree.slots[entity])
	var places := _places.filter(func(at: int) -> bool: return at < _array.size())
	# Only damaged bytes leave gaps.
	var is_dense := present.size() == places.size() and places.size() - _items.size() == _array.size() - _length
	if not is_dense or not _tree.slots.has(_parent) or present.any(func(one: _Slot) -> bool: return one.table != table):
		return false
	var origins := _origins(places)
	var kept := _Items.set_of(origins.values())
	_gone = _items.keys().filter(func(at: int) -> bool: return not kept.has(at))
	_came = places.filter(func(at: int) -> bool: return not origins.has(at))
	slots.append_array(present)
	if not table.is_struct:
		return true
	_tree.version += 1
	var moved := present.filter(func(slot: _Slot) -> bool: return origins.get(slot.key, -1) != slot.key)
	for slot: _Slot in moved:
		slot.place([], _Paths.copy_structs(slot.value, table.shape))
	for slot: _Slot in moved:
		if origins.has(slot.key):
			slot.place([], _Paths.assign_structs(_items[origins[slot.key]], slot.value, table.shape))
	for at: int in _gone:
		_Paths.assign_structs(_items[at], _copies[at], table.shape)
	return true


func tell(rows: RookeryRows) -> void:
	var gone := _gone
	var came := _came
	var has_change := not rows.changed.get_connections().is_empty()
	var has_remove := not rows.removed.get_connections().is_empty()
	var has_both := has_remove and not rows.added.get_connections().is_empty()
	if has_change and not has_both:
		# These listeners could not follow an item that goes while another comes.
		var count := mini(gone.size(), came.size())
		gone = gone.slice(0, gone.size() - count)
		came = came.slice(count)
	elif has_change or not has_both:
		# A plain value that has taken the place of another is a change.
		var left := _Items.set_of(gone)
		var entered := _Items.set_of(came)
		gone = gone.filter(func(at: int) -> bool: return not entered.has(at))
		came = came.filter(func(at: int) -> bool: return not left.has(at))
	var parents := _Slot.new(_tree.slots[_parent], table, 0).parent_keys()
	var end := _length - gone.size()
	for nth in range(gone.size() - 1, -1, -1):
		var item: Variant = _items[gone[nth]]
		if has_remove:
			_replace(rows, parents, end + nth, item, _was(end + nth))
		rows._tell(&"removed", parents, item, end + nth)
	for nth in came.size():
		rows._tell(&"added", parents, _array[came[nth]], end + nth)
	for at: int in _places:
		if at < end:
			_replace(rows, parents, at, _array[at], _was(at))
	for nth in came.size():
		_replace(rows, parents, end + nth, _array[end + nth], _array[came[nth]])


func _origins(places: Array) -> Dictionary:
	var paths := []
	for field in table.fields:
		if not field.is_smooth and field.path:
			paths.append(field.path)
	var item_of := func(value: Variant) -> Array:
		return (
			[JSON.stringify(value, "", true, true)]
			+ paths.map(func(path: Array) -> Variant: return _Paths.read(value, path))
		)
	var before := {}
	var after := {}
	for at: int in _copies:
		before[at] = item_of.call(_copies[at])
	for at: int in places:
		after[at] = item_of.call(_array[at])
	var origins := _Items.origins_of(before, after, paths.find(["id"]) + 1)
	if not table.is_plain:
		_Items.keep_places(before, after, origins)
	return origins


func _was(at: int) -> Variant:
	return _copies[at] if _copies.has(at) else _array[at]


# The maps and lists within two items do not count.
func _replace(rows: RookeryRows, parents: Array, at: int, item: Variant, held: Variant) -> void:
	for leaf in table.leaves():
		if not _Paths.is_equal(_Paths.read(item, leaf[1]), _Paths.read(held, leaf[1])):
			rows._tell(&"changed", parents, item, at, held)
			return

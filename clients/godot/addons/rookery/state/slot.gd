extends RefCounted
## A slot: holds the game's object for one entity, and knows its position in a state tree.

const _Paths := preload("paths.gd")
const _Slot := preload("slot.gd")
const _Table := preload("table.gd")

var parent: _Slot
var key: Variant
var table: _Table
## The row as the game sees it: a struct, a plain value or a collection.
var value: Variant


func _init(above: _Slot, of: _Table, at: Variant) -> void:
	parent = above
	table = of
	key = at


## Gives the row's fields these values.
func write(values: Array) -> void:
	for field in table.fields:
		place(field.path, values[field.index])


## Sets the value at a path within the row. The empty path replaces the row itself.
func place(path: Array, part: Variant) -> void:
	if path:
		_Paths.write(value, path, part)
	else:
		value = part
		show(part)


## Writes [code]row[/code] into the parent's object at this slot's position. The slot's own [code]value[/code] is
## unchanged.
func show(row: Variant) -> void:
	if not parent:
		return
	if table.key == "none":
		parent.place(table.path, row)
		return
	var rows: Variant = _Paths.read(parent.value, table.path)
	if table.key == "index" and rows is Array:
		if key >= rows.size():
			rows.resize(key + 1)
		rows[key] = row
	elif table.key != "index" and rows is Dictionary:
		rows[key] = row


## Removes the row from the parent's object at this slot's position.
func hide() -> void:
	var rows: Variant = _Paths.read(parent.value, table.path)
	if table.key == "none":
		parent.place(table.path, null)
	elif rows is Dictionary:
		rows.erase(key)
	elif rows is Array and key < rows.size():
		# An item that may be null is no gap. No rule hides such items, so they go only from the end.
		if not table.is_struct and (table.fields[0].is_optional if table.is_plain else table.children[0].key == "none"):
			rows.resize(key)
			return
		rows[key] = null
		while rows and rows[-1] == null:
			rows.pop_back()


## Returns the keys of the ancestor rows, outermost first.
func parent_keys() -> Array:
	var keys := []
	var above := parent
	while above:
		if above.table.key != "none":
			keys.push_front(above.key)
		above = above.parent
	return keys

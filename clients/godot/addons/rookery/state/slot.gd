extends RefCounted
## An entity's place in a tree, and the game's object for it.

const _Field := preload("field.gd")
const _Paths := preload("paths.gd")
const _Slot := preload("slot.gd")
const _Table := preload("table.gd")

var parent: _Slot
var key: Variant
var table: _Table
var values: Array
## The row as the game sees it: a struct, a plain value or a collection.
var value: Variant


func _init(above: _Slot, of: _Table, at: Variant) -> void:
	parent = above
	table = of
	key = at


## Gives these fields of the row their `values`.
func write(fields: Array[_Field]) -> void:
	for field in fields:
		place(field.path, values[field.index])


## Sets what is at a path of the row. The empty path is the row itself.
func place(path: Array, part: Variant) -> void:
	if path:
		_Paths.write(value, path, part)
	else:
		value = part
		show(part)


## Puts a row into the slot's place in its parent. The slot's own value stays as it is.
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


## Empties the slot's place in its parent.
func hide() -> void:
	var rows: Variant = _Paths.read(parent.value, table.path)
	if table.key == "none":
		parent.place(table.path, null)
	elif rows is Dictionary:
		rows.erase(key)
	elif rows is Array and key < rows.size():
		rows[key] = null
		while rows and rows[-1] == null:
			rows.pop_back()


## Returns the keys of the rows above, from the outermost on.
func parent_keys() -> Array:
	var keys := []
	var above := parent
	while above:
		if above.table.key != "none":
			keys.push_front(above.key)
		above = above.parent
	return keys

extends RefCounted
## A table of the schema, laid out in columns.
##
## A table holds its children, and knows its parent only by number: a cycle of references would never be freed.

const _Field := preload("field.gd")
const _Paths := preload("paths.gd")
const _Table := preload("table.gd")

var index: int
## The number of the parent table, or -1 for the root.
var parent := -1
var path: Array
## The table's dotted path from the root of the state.
var name := ""
## Identifies the table across schema versions: tables with the same [code]id[/code] hold the same rows.
var id: String
## The type of the table's keys: "none", "int", "seat", "text" or "index".
var key: String
## Whether each row is a single plain value. [code]is_struct[/code] says whether it is a struct. If neither, it is a
## collection.
var is_plain: bool
var is_struct := true
var fields: Array[_Field] = []
var smooth: Array[_Field] = []
var children: Array[_Table] = []
## The tree of structs nested in a row: maps each struct's name to the same kind of dictionary for the structs inside
## it.
var shape := {}
## Each column's kind: 0 for an integer, or the field's type for text or bytes.
var kinds := PackedInt32Array()
## For each column, the number of its field.
var owners := PackedInt32Array()
var smooth_columns := PackedInt32Array()
var other_columns := PackedInt32Array()


func _init(given: Dictionary, number: int, above: _Table) -> void:
	index = number
	path = given.get("path", [])
	key = given.key
	for one: Dictionary in given.get("fields", []):
		_add_field(_Field.new(one))
	is_plain = not fields.is_empty() and fields[0].path.is_empty()
	is_struct = not is_plain
	id = JSON.stringify([path, "int" if key == "seat" else key, is_plain, is_plain and fields[0].names == ["set"]])
	if above:
		parent = above.index
		id = above.id + id
		name = ".".join(([above.name] if above.name else []) + path)
		above.children.append(self)
		above.is_struct = above.is_struct and not path.is_empty()


## Computes [code]shape[/code]. The child tables must have computed theirs first.
func find_shape() -> void:
	for field in fields:
		_struct_at(field.path.slice(0, -1))
	for child in children:
		if child.key == "none" and child.is_struct:
			_struct_at(child.path).merge(child.shape)
		else:
			_struct_at(child.path.slice(0, -1))


## Returns the value that represents the table when it has no rows: null, [code][][/code] or [code]{}[/code].
func empty() -> Variant:
	if key == "none":
		return null
	if key == "index":
		return []
	return {}


## Returns each field of a row with its path, as [code][Field, Array][/code]. That includes fields with their own
## visibility rule, which are stored as child tables.
func leaves(prefix := []) -> Array[Array]:
	var found: Array[Array] = []
	for field in fields:
		found.append([field, prefix + field.path])
	for child in children:
		if child.key == "none":
			found.append_array(child.leaves(prefix + child.path))
	return found


## Recursively rounds a row the way the node will, in place if it is a struct. Missing fields get their defaults.
func rounded(row: Variant) -> Variant:
	if not is_struct:
		return fields[0].rounded(row) if is_plain else children[0].all_rounded(row)
	if row is Dictionary:
		for field in fields:
			_Paths.write(row, field.path, field.rounded(_Paths.read(row, field.path)))
		for child in children:
			_Paths.write(row, child.path, child.all_rounded(_Paths.read(row, child.path)))
	return row


func all_rounded(rows: Variant) -> Variant:
	if rows == null:
		return empty()
	if key == "none":
		return rounded(rows)
	for at: Variant in _Paths.keys_of(rows):
		rows[at] = rounded(rows[at])
	return rows


func _add_field(field: _Field) -> void:
	field.index = fields.size()
	fields.append(field)
	if field.is_optional:
		_add_column(other_columns, 0)
	field.column = kinds.size()
	if field.is_smooth:
		smooth.append(field)
		_add_column(smooth_columns, 0)
		return
	_add_column(other_columns, field.type if field.type >= _Field._Type.TEXT else 0)
	if field.type == _Field._Type.DOUBLE:
		_add_column(other_columns, 0)


func _add_column(columns: PackedInt32Array, kind: int) -> void:
	columns.append(kinds.size())
	kinds.append(kind)
	owners.append(fields.size() - 1)


func _struct_at(names: Array) -> Dictionary:
	var struct := shape
	for part: String in names:
		struct = struct.get_or_add(part, {})
	return struct

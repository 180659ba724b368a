extends RefCounted
## Parses and validates a schema of synced state (docs/reference/state-tables.md) into the tables that clients get,
## parents first.

const _Field := preload("field.gd")
const _Json := preload("../driver/json.gd")
const _Table := preload("table.gd")

const TABLES_MAX := 64
const FIELDS_MAX := 256
const KEYS := ["none", "int", "seat", "text", "index"]

var text: String
## The schema's tables, parents first. Empty if the text is not a valid schema.
var tables: Array[_Table] = []


func _init(schema: String) -> void:
	text = schema
	var given: Variant = _Json.parse_with_floats(schema)
	if given is not Dictionary or not _lay_out(given.get("tables")):
		tables.clear()


## Returns the table with a name like [code]cars[/code] or [code]cars.hand[/code], or null. Nested lists share a name;
## the outer one wins.
func find(name: String) -> _Table:
	for table in tables:
		if table.name == name:
			return table
	return null


## Returns the names of the maps, sets and lists.
func collections() -> PackedStringArray:
	var names := PackedStringArray()
	for table in tables:
		if table.key != "none" and table.path:
			names.append(table.name)
	return names


func _lay_out(all: Variant) -> bool:
	if all is not Array or all.size() > TABLES_MAX:
		return false
	# Viewers and what is below them stay on the server, but count in the numbers of parents.
	var declared: Array[_Table] = []
	for given: Variant in all:
		if not _is_table(given, declared.size()):
			return false
		var parent: _Table = declared[int(given.parent)] if declared else null
		var is_sent: bool = declared.is_empty() or (parent != null and not given.get("viewers"))
		declared.append(_Table.new(given, tables.size(), parent) if is_sent else null)
		if is_sent:
			tables.append(declared[-1])
	for at in range(tables.size() - 1, -1, -1):
		var table := tables[at]
		var parts := []
		parts.append_array(table.fields)
		parts.append_array(table.children)
		if parts.any(func(part: Variant) -> bool: return part.path.is_empty()) and (at == 0 or parts.size() > 1):
			return false
		table.find_shape()
	return true


static func _is_table(given: Variant, number: int) -> bool:
	if not (given is Dictionary and _Field.is_path(given.get("path", [])) and given.get("key") in KEYS):
		return false
	var fields: Variant = given.get("fields", [])
	if not (fields is Array and fields.size() <= FIELDS_MAX and fields.all(_Field.is_valid)):
		return false
	if number == 0:
		return given.key == "none"
	return given.get("parent") is float and given.parent >= 0 and given.parent < number

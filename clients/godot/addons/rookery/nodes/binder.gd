@tool
class_name RookeryBinder
extends RookeryFollower
## Sets node properties from the fields of a row of synced state, every frame. Smooth fields are interpolated between
## the server's ticks.
##
## In a scene that a [RookerySpawner] creates for [member RookeryFollower.table], the binder uses that scene's row.
## Elsewhere it uses the player's own row of the table, or the root of the state if no table is set.[br] The inspector
## lists the row's fields under [b]Fields[/b]. Give a field the path of a property, relative to the binder's parent:
## [code]position:x[/code], [code]rotation[/code] or [code]Name:text[/code]. Commas separate several paths.

## Emitted when a field that is not smooth (interpolated) gets its first value or changes. The field need not be bound
## to a property.
signal field_changed(field: String, value: Variant)

const _Conversion := preload("conversion.gd")
const _Paths := preload("../state/paths.gd")

const _PREFIX := "fields/"

## The row as it is drawn. It is empty while there is none.
var row := {}
## The row's key, such as a seat.
var key: Variant
## Whether the row is the player's own.
var is_own := false

# The paths of properties by the names of fields, as they were typed. An empty one is kept, since it may override
# that of an inherited scene.
var _paths := {}
var _bindings: Array[_Binding] = []
# The fields of `field_changed`.
var _told: Array[_Binding] = []
var _is_held := false
var _own_path := []


class _Binding:
	var field: String
	var path: Array
	# The target, which a field that is only told of lacks.
	var node: Node
	var property: NodePath
	var type: int
	var last: Variant


func _init() -> void:
	process_priority = -100


## Binds a field to a property as the inspector does. An empty [param path] unbinds it.
func bind(field: String, path: String) -> void:
	_paths[field] = path.strip_edges()
	update_configuration_warnings()
	_use(_world)


func _set(property: StringName, value: Variant) -> bool:
	if property.begins_with(_PREFIX):
		bind(property.trim_prefix(_PREFIX), str(value))
	return property.begins_with(_PREFIX)


func _get(property: StringName) -> Variant:
	return _paths.get(property.trim_prefix(_PREFIX), "") if property.begins_with(_PREFIX) else null


func _get_property_list() -> Array[Dictionary]:
	var fields := _fields_in(_Schemas.tables()) if Engine.is_editor_hint() else PackedStringArray()
	for field: String in _paths:
		if field not in fields and (_paths[field] or not Engine.is_editor_hint()):
			fields.append(field)
	var properties: Array[Dictionary] = []
	for field in fields:
		var property := {"name": _PREFIX + field, "type": TYPE_STRING, "hint": PROPERTY_HINT_PLACEHOLDER_TEXT}
		property["hint_string"] = "not bound"
		property["usage"] = PROPERTY_USAGE_DEFAULT if _paths.has(field) else PROPERTY_USAGE_EDITOR
		properties.append(property)
	return properties


func _spawned_for(of: String, keys: Array, held: Dictionary, is_players: bool) -> void:
	if _table() == of:
		_is_held = true
		row = held
		key = keys[-1]
		is_own = is_players


func _fits(candidate: _Table) -> bool:
	return candidate.key != "none" and candidate.is_struct


func _check_scene() -> PackedStringArray:
	var faults := PackedStringArray()
	for field: String in _paths:
		for path: String in _paths[field].split(",", false):
			if get_parent() and not _resolve(field, path):
				var advice := "Write it as `position:x` or `Child:text`, from the binder's parent."
				faults.append('The field "%s" is bound to "%s", which is no property. %s' % [field, path, advice])
	return faults


func _check_names(tables: Array[_Table]) -> PackedStringArray:
	var faults := PackedStringArray()
	if table:
		faults = _Schemas.check(table, _Schemas.names(tables, _fits), "map or list of structs")
	if faults:
		return faults
	var fields := _fields_in(tables)
	for field: String in _paths:
		if _paths[field] and _Schemas.spelled(field, fields) not in fields:
			var hint := "" if table else " For the rows of a map or list, set the table."
			faults.append(_Schemas.check(field, fields, "field")[0] + hint)
	return faults


func _begin(_is_valid: bool) -> void:
	_bindings.clear()
	var fields := _fields_in(_world._mirror.layout.tables)
	for field: String in _paths:
		for path: String in _paths[field].split(",", false):
			_bindings.append(_resolve(_Schemas.spelled(field, fields), path))
	_bindings = _bindings.filter(is_instance_valid)
	var found := _world._mirror.layout.find(_table())
	if not found:
		return
	_own_path = found.path
	if table and not _is_held and (found.parent > 0 or found.key not in ["seat", "int"]):
		push_error('Rookery: %s has no row: "%s" is not by seat, and no spawner made the scene.' % [get_path(), table])
	for leaf in found.leaves():
		var field := ".".join(leaf[1])
		if not leaf[0].is_smooth and not _told.any(func(told: _Binding) -> bool: return told.field == field):
			var binding := _Binding.new()
			binding.field = field
			binding.path = leaf[1]
			_told.append(binding)


func _work() -> void:
	if not _is_held:
		_find_row()
	elif _world._drawn_in != Engine.get_process_frames():
		_world._draw_once()
	_write()
	if field_changed.get_connections():
		_tell()


func _end() -> void:
	_bindings = []
	_told = []
	if not _is_held:
		row = {}


func _fields_in(tables: Array[_Table]) -> PackedStringArray:
	return _Schemas.fields(tables, _table_in(tables))


func _write() -> void:
	for binding in _bindings:
		var value: Variant = row.get(binding.field) if binding.path.size() == 1 else _Paths.read(row, binding.path)
		if value == null or is_same(value, binding.last) or not is_instance_valid(binding.node):
			continue
		binding.last = value
		var converted: Variant = value if typeof(value) == binding.type else _Conversion.convert_to(value, binding.type)
		if converted != null:
			binding.node.set_indexed(binding.property, converted)
		# An empty text stands for no colour or number yet. Each spawned scene has the same fault.
		elif not is_same(value, "") and _world._is_news("%s to %s" % [binding.field, binding.property]):
			var facts := [get_path(), binding.field, var_to_str(value), binding.property, type_string(binding.type)]
			push_error('Rookery: %s: the field "%s" is %s, which "%s" cannot take: its type is %s.' % facts)


func _tell() -> void:
	for binding: _Binding in _told:
		var value: Variant = _Paths.read(row, binding.path)
		if row and not _Paths.is_equal(value, binding.last):
			binding.last = value
			field_changed.emit(binding.field, value)


func _find_row() -> void:
	var found: Variant = _world.shown
	# A handler of the drawing may have ended the match.
	if not _layout:
		return
	if table:
		key = _world.seat
		is_own = true
		found = _Paths.read(found, _own_path)
		found = found.get(key) if found is Dictionary else null
	row = found if found is Dictionary else {}


# Returns null unless the path leads to a property. Its first part is a property of the parent, or else a node.
func _resolve(field: String, path: String) -> _Binding:
	var parts := path.replace(" :", ":").replace(": ", ":").strip_edges().split(":", false)
	var node := get_parent()
	if parts and not _has_property(node, parts[0]):
		node = node.get_node_or_null(parts[0])
		parts = parts.slice(1)
	if not node or parts.is_empty() or not _has_property(node, parts[0]):
		return null
	var binding := _Binding.new()
	binding.field = field
	binding.path = Array(field.split("."))
	binding.node = node
	binding.property = NodePath(":".join(parts))
	binding.type = typeof(node.get_indexed(binding.property))
	if binding.type == TYPE_NIL and parts.size() == 1:
		binding.type = _declared_type(node, parts[0])
	return binding if binding.type != TYPE_NIL or parts.size() == 1 or parts[0] not in node else null


# A property such as `texture` is null until it has an object.
static func _declared_type(node: Node, property: String) -> int:
	for listed in node.get_property_list():
		if listed.name == property:
			return listed.type
	return TYPE_NIL


# In the editor, a node has only the exported variables of a script that is no tool.
static func _has_property(node: Node, property: String) -> bool:
	if property in node:
		return true
	var script: Script = node.get_script() if Engine.is_editor_hint() else null
	var is_it := func(listed: Dictionary) -> bool: return listed.name == property
	return script != null and script.get_script_property_list().any(is_it)

@tool
class_name RookeryFollower
extends Node
## The base of [RookerySpawner], [RookeryBinder] and [RookeryPredictor]: a node that works on a table of the state.
##
## It follows the match that its client has joined last. When that match ends, the node keeps its last state; when the
## player leaves it, the node has none. With several matches at once, set [member world] yourself.

const _Schemas := preload("schemas.gd")
const _Table := preload("../state/table.gd")

## The client whose match is followed. Without one it is the first in the tree, such as an autoload.
@export var client: RookeryClient
## The table's name in the match's schema, such as [code]racers[/code].
@export var table := "":
	set(name):
		table = name.strip_edges()
		if Engine.is_editor_hint():
			notify_property_list_changed()
			update_configuration_warnings()
		elif _world:
			_use(_world)

## The state that the node works on, or null. Once it is set, the node no longer follows its client.
var world: RookeryWorld:
	get:
		return _world
	set(chosen):
		_is_chosen = true
		_use(chosen)

var _world: RookeryWorld
var _is_chosen := false
# The schema with which the node works, or null.
var _layout: RefCounted
var _followed: RookeryMatch


# A script that extends a node would replace `_ready` and `_process`, but not this.
func _notification(what: int) -> void:
	if Engine.is_editor_hint():
		if what == NOTIFICATION_APPLICATION_FOCUS_IN or what == NOTIFICATION_EDITOR_POST_SAVE:
			update_configuration_warnings()
	elif what == NOTIFICATION_READY:
		set_process(true)
		_find_client()
	elif what == NOTIFICATION_PROCESS:
		_follow_frame()
	elif (what == NOTIFICATION_PREDELETE or what == NOTIFICATION_UNPARENTED) and _layout:
		_layout = null
		_end()


func _validate_property(property: Dictionary) -> void:
	if property.name == "table" and Engine.is_editor_hint():
		property.hint = PROPERTY_HINT_ENUM_SUGGESTION
		property.hint_string = ",".join(_Schemas.names(_Schemas.tables(), _fits))


func _get_configuration_warnings() -> PackedStringArray:
	var tables := _Schemas.tables()
	return _check_scene() + (_check_names(tables) if tables else PackedStringArray([_Schemas.MISSING]))


func _find_client() -> void:
	if _is_chosen:
		return
	if not client:
		client = get_tree().get_first_node_in_group(&"rookery_client")
	if not client:
		push_error("Rookery: %s finds no RookeryClient. Add one to the scene, or as an autoload." % get_path())
		return
	client.current_match_changed.connect(_follow)
	_follow()


func _follow() -> void:
	if _is_chosen:
		return
	var has_ended: bool = _followed != null and _followed.is_over and _followed._end.why != "left"
	if client.current_match or not has_ended:
		_followed = client.current_match
		if not _followed or _followed.world != _world:
			_use(_followed.world if _followed else null)


func _use(other: RookeryWorld) -> void:
	_world = other
	if _layout:
		_layout = null
		_end()


# A node does not begin when it is ready, since its parent is not: that takes no children then, and lacks its variables.
func _follow_frame() -> void:
	if not _world or not _world.is_ready:
		return
	if _layout != _world._mirror.layout:
		_layout = _world._mirror.layout
		# The server's own schema is checked, so a wrong name is reported in a build too.
		var faults := _check_scene() + _check_names(_world._mirror.layout.tables)
		for fault in faults:
			# Each spawned scene has the same faults.
			if _world._is_news(fault):
				push_error("Rookery: %s: %s" % [get_path(), fault])
		_begin(faults.is_empty())
	_work()


# Returns `table` as these tables spell it.
func _table_in(tables: Array[_Table]) -> String:
	return _Schemas.spelled(table, _Schemas.names(tables, _fits))


# Returns `table` as the match spells it.
func _table() -> String:
	return _table_in(_world._mirror.layout.tables)


# A spawner has made the node's scene for a row. `_keys` are those of the rows above it, and its own.
func _spawned_for(_of: String, _keys: Array, _row: Dictionary, _is_own: bool) -> void:
	pass


# Returns whether the node can work on a table.
func _fits(_candidate: _Table) -> bool:
	return true


# Returns what is wrong with the settings that name parts of the scene.
func _check_scene() -> PackedStringArray:
	return []


# Returns what is wrong with the settings that name parts of the state.
func _check_names(_tables: Array[_Table]) -> PackedStringArray:
	return []


# Called for the first schema, and again without `_end` for each that follows.
func _begin(_is_valid: bool) -> void:
	pass


func _work() -> void:
	pass


func _end() -> void:
	pass

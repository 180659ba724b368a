@tool
class_name RookerySpawner
extends RookeryFollower
## Makes a scene for each row of a table, and frees it when the row is gone.
##
## A scene exists exactly while its row is drawn. Each [RookeryBinder] in it has the row before the scene is ready. A
## spawner in it for a table within the row, such as [code]players.hand[/code], makes scenes for that row alone.

## A row's scene has entered the tree. [param row] stays current, with its smooth fields blended.
signal spawned(node: Node, row: Dictionary, key: Variant)
## A row is gone. Its scene is still in the tree.
signal despawned(node: Node, row: Dictionary, key: Variant)

## The scene of each row.
@export var scene: PackedScene:
	set(packed):
		scene = packed
		update_configuration_warnings()
## The scene for the player's own row, if it should differ from [code]scene[/code].
@export var own_scene: PackedScene
## The parent of the scenes. Without one it is the spawner's parent.
@export var container: Node
## Turn this off to free the scenes yourself after [signal despawned], such as at the end of an animation.
@export var frees_scenes := true

var _rows: RookeryRows
var _seat := 0
# Each scene and its row, by the keys of the rows above and its own.
var _spawned := {}
# In a spawned scene: the keys of that scene's row.
var _within := []


func _init() -> void:
	# After the predictors, and before the binders and the game's own scripts.
	process_priority = -200


## Returns the scene instance of a row, or null. For a nested table, pass an array of all keys, outermost first.
func node_of(key: Variant) -> Node:
	var node: Variant = _spawned.get(key if key is Array else _within + [key], [null])[0]
	return node if is_instance_valid(node) else null


func _spawned_for(of: String, keys: Array, _row: Dictionary, _is_own: bool) -> void:
	if _table().begins_with(of + "."):
		_within = keys


func _fits(candidate: _Table) -> bool:
	return candidate.key != "none" and candidate.is_struct


func _check_scene() -> PackedStringArray:
	return PackedStringArray([] if scene else ["Choose the scene to make for each row."])


func _check_names(tables: Array[_Table]) -> PackedStringArray:
	return _Schemas.check(table, _Schemas.names(tables, _fits), "map or list of structs")


func _begin(is_valid: bool) -> void:
	if is_valid and not _rows:
		_seat = _world.seat
		_rows = _world.shown_rows(_table())
		_rows._within = _within
		_rows.added.connect(_spawn)
		_rows.removed.connect(_on_removed)


func _work() -> void:
	# Other rows are the player's own now.
	if _rows and _seat != _world.seat:
		_use(_world)
		_follow_frame()
	else:
		_world._draw_once()


func _end() -> void:
	if _rows:
		_rows.stop()
		_rows = null
	for keys: Array in _spawned.keys():
		_despawn(keys)


func _spawn(row: Dictionary, key: Variant) -> void:
	var keys := _rows.parents + [key]
	var of := _rows.table
	var top := _world._mirror.layout.find(of)
	var is_own: bool = top != null and top.key == "seat" and key == _world.seat
	var node := (own_scene if is_own and own_scene else scene).instantiate()
	var inners := node.find_children("*", "RookeryFollower", true, false)
	for inner: RookeryFollower in inners:
		inner.world = _world
		inner._spawned_for(of, keys, row, is_own)
	_spawned[keys] = [node, row]
	(container if container else get_parent()).add_child(node)
	for inner: Variant in inners:
		if is_instance_valid(inner) and inner.is_inside_tree():
			inner._follow_frame()
	spawned.emit(node, row, key)


func _on_removed(_row: Dictionary, key: Variant) -> void:
	_despawn(_rows.parents + [key])


func _despawn(keys: Array) -> void:
	var entry: Array = _spawned.get(keys, [null])
	_spawned.erase(keys)
	if not is_instance_valid(entry[0]):
		return
	var node: Node = entry[0]
	if is_inside_tree():
		despawned.emit(node, entry[1], keys[-1])
	if frees_scenes or not is_inside_tree():
		node.queue_free()

extends "../case.gd"
## Tests the spawner, the binder and the predictor in a scene tree, on synced state in virtual time.

const Frames := preload("../state/frames.gd")
const Stage := preload("../state/stage.gd")

var _stage := Stage.new(Frames.MATCH_ID)
var _time := 1000
var _controls: Variant


class Hud:
	extends Node

	var hp := 0:
		set(value):
			label.text = str(value)

	@onready var label := Label.new()

	func _ready() -> void:
		add_child(label)


func _ready() -> void:
	_stage.hear(Frames.schema())


func test_a_scene_exists_while_its_row_is_drawn_and_its_binder_moves_it_evenly() -> void:
	var spawner := _spawner("cars", _car_scene())
	var heard := []
	spawner.spawned.connect(func(_node: Node, _row: Dictionary, seat: int) -> void: heard.append(seat))
	spawner.despawned.connect(func(node: Node, _row: Dictionary, _seat: int) -> void: heard.append(node.position.x))
	_add(spawner)
	var places := []
	for tick in 6:
		await _tick({1: [0, 7, []], 2: [8 * tick, 9, []]}, func() -> void: places.append(spawner.node_of(2).position.x))
	check_equal(places.slice(4), [0, 4, 8, 12, 16, 20, 24, 28])
	var own := spawner.node_of(1)
	check_equal([own.get_node("Hp").text, own.get_node("Binder").key, own.get_node("Binder").is_own], ["7", 1, true])
	await _tick({1: [0, 7, []]})
	check_equal(heard, [1, 2], "the past still has the car")
	for tick in 3:
		await _tick({1: [0, 7, []]})
	check_equal([heard, spawner.node_of(2), get_child_count()], [[1, 2, 40], null, 2])
	spawner.world = null
	await get_tree().process_frame
	check(not is_instance_valid(own), "without a world there are no scenes")


func test_a_spawner_in_a_spawned_scene_makes_the_rows_of_that_scene() -> void:
	var inner := _spawner("cars.flags", _pack(Marker2D.new(), [_binder("cars.flags", {"colour": "z_index"})]))
	var outer := _spawner("cars", _pack(Node2D.new(), [inner]))
	_add(outer)
	await _tick({1: [0, 7, [3]], 2: [0, 9, [4, 5]]})
	var colours := func(seat: int) -> Array:
		return outer.node_of(seat).get_children().slice(1).map(func(flag: Node2D) -> int: return flag.z_index)
	check_equal([colours.call(1), colours.call(2)], [[3], [4, 5]])


func test_without_a_spawner_a_binder_has_the_root_or_the_own_row() -> void:
	var label := Label.new()
	var heard := []
	add_child(label)
	for binder: RookeryBinder in [_binder("", {"round": " text , .:tooltip_text"}), _binder("cars", {"hp": "z_index"})]:
		binder.world = _stage
		binder.field_changed.connect(func(field: String, value: int) -> void: heard.append([field, value]))
		label.add_child(binder)
	for tick in 4:
		await _tick({2: [0, 9, []], 1: [tick, 7 if tick == 0 else 6, []]})
	check_equal([label.text, label.tooltip_text, label.z_index], ["1", "1", 6])
	check_equal(heard, [["round", 1], ["hp", 7], ["hp", 6]])


func test_a_number_fills_a_vector_and_a_property_that_cannot_take_it_is_reported() -> void:
	var sprite := Sprite2D.new()
	var solid := Node3D.new()
	solid.name = "Solid"
	sprite.add_child(solid)
	var binder := _binder("cars", {"hp": "scale, Solid:scale, transform, texture"})
	binder.world = _stage
	sprite.add_child(binder)
	add_child(sprite)
	await _tick({1: [0, 7, []]})
	check_equal([sprite.scale, solid.scale], [Vector2(7, 7), Vector3(7, 7, 7)])
	check_equal(_stage._reported.keys(), ["hp to transform", "hp to texture"])


func test_a_value_is_converted_only_where_it_has_a_meaning() -> void:
	for case: Array in [
		[2.5, TYPE_INT, 2],
		[0, TYPE_BOOL, false],
		[7, TYPE_STRING_NAME, &"7"],
		["1.5", TYPE_FLOAT, 1.5],
		["red", TYPE_COLOR, Color.RED],
		["#00ff00", TYPE_COLOR, Color.GREEN],
		[0x0000ffff, TYPE_COLOR, Color.BLUE],
		[3, TYPE_VECTOR2I, Vector2i(3, 3)],
		["Ana", TYPE_FLOAT, null],
		["Ana", TYPE_COLOR, null],
		["1", TYPE_VECTOR2, null],
		[0.5, TYPE_COLOR, null],
		[0.5, TYPE_QUATERNION, null],
	]:
		check_equal(RookeryBinder._Conversion.convert_to(case[0], case[1]), case[2], str(case))


func test_the_predictor_moves_the_own_scene_before_the_server_does() -> void:
	var spawner := _spawner("cars", _car_scene())
	var predictor := RookeryPredictor.new()
	predictor.table = "cars"
	_add(spawner)
	_add(predictor)
	_controls = {"dx": 2}
	for tick in 4:
		await _tick({1: [0, 7, []]})
	check_equal([_stage.inputs.size(), predictor.prediction.predicted.x, spawner.node_of(1).position.x], [4, 8, 7])
	predictor.free()
	await _tick({1: [0, 7, []]})
	check_equal([_stage.inputs.size(), spawner.node_of(1).position.x], [4, 0])


func test_a_scene_that_is_loaded_in_a_running_match_gets_its_rows_after_it_is_ready() -> void:
	await _tick({1: [0, 7, []], 2: [0, 9, []]})
	var top := Hud.new()
	var spawner := _spawner("cars", _car_scene())
	for node: RookeryFollower in [spawner, _binder("cars", {"hp": "hp"})]:
		node.world = _stage
		top.add_child(node)
	add_child(top)
	await _tick({1: [0, 7, []], 2: [0, 9, []]})
	check_equal([spawner.node_of(1).is_inside_tree(), top.label.text], [true, "7"])
	_stage._seat(Frames.MATCH_ID, 2, 20.0)
	await _tick({1: [0, 7, []], 2: [0, 9, []]})
	check_equal([spawner.node_of(2).get_node("Binder").is_own, top.label.text], [true, "9"], "after a new seat")
	top.remove_child(spawner)
	for tick in 4:
		await _tick({1: [0, 7, []], 3: [0, 9, []]})
	top.add_child(spawner)
	await _tick({1: [0, 7, []], 3: [0, 9, []]})
	check(spawner.node_of(3) != null, "a row that came while the spawner was away has its scene")


func test_nodes_begin_when_a_new_schema_brings_their_table() -> void:
	_stage.hear(Frames.schema({"tables": [{"key": "none"}]}))
	_stage.hear("c103000017".hex_decode())
	var spawner := _spawner("cars", _car_scene())
	_add(spawner)
	await get_tree().process_frame
	await get_tree().process_frame
	check(_stage.is_ready and spawner._layout != null, "the spawner has seen the first schema")
	_stage.hear(Frames.schema())
	for tick in 30:
		await _tick({1: [0, 7, []]})
	check(spawner.node_of(1) != null, "the car has a scene")


func test_tables_and_fields_are_found_in_other_spellings() -> void:
	var schema := Frames.SCHEMA.duplicate(true)
	schema.tables[1].path = ["raceCars"]
	schema.tables[1].fields[1].path = ["hitPoints"]
	_stage = Stage.new(Frames.MATCH_ID)
	_stage.hear(Frames.schema(schema))
	var flag := _pack(Marker2D.new(), [_binder("race_cars.flags", {"Colour": "z_index"})])
	var parts: Array[Node] = [_binder("RaceCars", {"hit_points": "z_index"}), _spawner("Race Cars.Flags", flag)]
	var spawner := _spawner("race_cars", _pack(Node2D.new(), parts))
	var predictor := RookeryPredictor.new()
	predictor.table = "race_cars"
	_add(spawner)
	_add(predictor)
	await _tick({1: [0, 7, [3]], 2: [0, 9, [4]]})
	check(predictor.prediction != null, "the predictor has begun")
	var car := spawner.node_of(2)
	check_equal([car.z_index, car.get_child_count(), car.get_child(2).z_index], [9, 3, 4])


func test_a_spelling_that_fits_two_names_is_neither() -> void:
	var known := PackedStringArray(["topSpeed", "top_speed"])
	check_equal(RookeryFollower._Schemas.spelled("top_speed", known), "top_speed")
	check_equal(RookeryFollower._Schemas.check("Top Speed", known, "field").size(), 1)


func test_a_cleared_binding_is_saved() -> void:
	var binder := _binder("cars", {"x": ""})
	var saved := _pack(Node.new(), [binder]).get_state()
	var names := range(saved.get_node_property_count(1)).map(
		func(at: int) -> String: return saved.get_node_property_name(1, at)
	)
	check("fields/x" in names, str(names))


func test_wrong_names_are_warned_of() -> void:
	await _tick({})
	var predictor := RookeryPredictor.new()
	predictor.table = "cars.flags"
	predictor.step_function = &"read_input"
	for case: Array in [
		[
			_spawner("car", null),
			["Choose the scene", 'no map or list of structs "car". The state has: cars, cars.flags']
		],
		[_spawner(" cars ", _car_scene()), []],
		[
			_binder("cars", {"hp": "nme", "y": "name"}),
			['"nme", which is no property', 'no field "y". The state has: x, hp']
		],
		[_binder("", {"x": "name"}), ["set the table"]],
		[_binder("cars", {"x": "Nobody:text"}), ["no property"]],
		[predictor, ["needs the function read_input(row, input)", "The state has: cars."]],
	]:
		var node: RookeryFollower = case[0]
		node.world = null
		add_child(node)
		var warnings := node._check_scene() + node._check_names(_stage._mirror.layout.tables)
		check_equal(warnings.size(), case[1].size(), str(warnings))
		for part: String in case[1]:
			check("\n".join(warnings).contains(part), "%s lacks %s" % [warnings, part])


func test_the_editor_finds_the_names_in_generated_classes() -> void:
	var spawner := _spawner("cars", _car_scene())
	check_equal(Array(spawner._get_configuration_warnings()), [])
	spawner.table = "lorries"
	check("".join(spawner._get_configuration_warnings()).contains("cars"), "the warning offers the tables")
	spawner.free()


func read_input(_car: Dictionary) -> Variant:
	return _controls


func step(car: Dictionary, input: Dictionary) -> void:
	car.x += input.dx


# A frame arrives, and two pictures are drawn.
func _tick(cars: Dictionary, drawn := Callable()) -> void:
	_stage.hear(Frames.view(_time, 0, 1, cars))
	_time += 50
	for picture in 2:
		await get_tree().process_frame
		await get_tree().process_frame
		if drawn.is_valid():
			drawn.call()
		_stage.now += 25.0


func _add(node: RookeryFollower) -> void:
	node.world = _stage
	add_child(node)


func _spawner(table: String, scene: PackedScene) -> RookerySpawner:
	var spawner := RookerySpawner.new()
	spawner.table = table
	spawner.scene = scene
	return spawner


func _binder(table: String, paths: Dictionary) -> RookeryBinder:
	var binder := RookeryBinder.new()
	binder.name = "Binder"
	binder.table = table
	for field: String in paths:
		binder.set("fields/" + field, paths[field])
	return binder


func _car_scene() -> PackedScene:
	var label := Label.new()
	label.name = "Hp"
	return _pack(Node2D.new(), [label, _binder("cars", {"x": "position:x", "hp": "Hp:text"})])


func _pack(top: Node, children: Array[Node]) -> PackedScene:
	for child in children:
		top.add_child(child)
		child.owner = top
	var scene := PackedScene.new()
	scene.pack(top)
	top.free()
	return scene

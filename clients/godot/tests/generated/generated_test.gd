extends "../case.gd"
## Uses the golden files of `rookery sdk --lang gdscript`, which the tests of node/tools write.


func test_a_view_reads_and_writes_the_fields_by_their_own_names() -> void:
	var raw := {"round": 3, "topSpeed": 2.5, "top_speed": true, "1st": 0.5, "option": {"string": "s"}}
	var state := OddState.new(raw)
	check_equal([state.round, state.top_speed2, state.top_speed, state.field_1st], [3, 2.5, true, 0.5])
	state.round += 1
	state.gr_e = PackedByteArray([1])
	state.option.string = "t"
	check_equal([raw["round"], raw['größe */ "\n'], raw["option"]], [4, PackedByteArray([1]), {"string": "t"}])
	raw["topSpeed"] = 9.0
	check_equal(state.top_speed2, 9.0, "the view follows its dictionary")


func test_names_that_clash_in_gdscript_have_properties_of_their_own() -> void:
	var state := ClashingState.new()
	state.match_value = 1
	state.match_value2 = 2
	state.script_value = "s"
	state.free_value = true
	state.max_hp_left = 3
	state.u540d_u524d = "ana"
	state.it_s = true
	var expected := {"match": 1, "matchValue": 2, "script": "s", "free": true, "maxHPLeft": 3, "名前": "ana"}
	expected["it's\u2028\U01f600\\"] = true
	check_equal(state.raw, expected)


func test_a_missing_field_reads_as_empty_and_is_not_added() -> void:
	var state := OddState.new()
	check_equal([state.round, state.top_speed, state.type, state.gr_e], [0, false, "", PackedByteArray()])
	check_equal([state.option.string, state.cars.size(), state.grid.values(), state.boss], ["", 0, [], null])
	check_equal(state.raw, {})


func test_null_removes_an_optional_field() -> void:
	var state := ClashingState.new({"phase": "inGame", "pile": ["a"]})
	check_equal([state.phase, state.pile.at(0)], ["inGame", "a"])
	state.phase = null
	state.pile = null
	check_equal([state.raw, state.phase, state.pile], [{}, null, null])


func test_a_map_gives_typed_rows() -> void:
	var cars := OddState.new({"cars": {7: {"x": 1.5, "look": {"mood": "calm"}, "gold": null}}}).cars
	check_equal([cars.size(), cars.keys(), cars.has(7), cars.has(8), cars.at(8)], [1, [7], true, false, null])
	var rows: Array[OddState.CarsRow] = cars.values()
	check_equal([rows[0].x, rows[0].gold, rows[0].look.mood], [1.5, null, OddState.CarsRowLookMood.CALM])
	cars.at(7).x = 2.0
	check_equal(rows[0].x, 2.0)


func test_a_list_tells_its_hidden_items_and_its_ends() -> void:
	var hand := OddState.CarsRow.new({"hand": [3, null]}).hand
	check_equal([hand.size(), hand.values(), hand.at(0), hand.at(2)], [2, [3, 0], 3, 0])
	check_equal([-1, 0, 1, 2].map(hand.has), [false, true, false, false])
	check_equal(OddState.new({"grid": [[1, null]]}).grid.at(0).values(), [1, null])
	var rows := ClashingState.new({"体": [null, {"at": {"x": 0.5}}]}).u4f53.values()
	check_equal([rows[0], rows[1].at.x], [null, 0.5])


func test_sets_and_maps_of_plain_values_are_typed() -> void:
	var state := ClashingState.new({"tags": {"a": true}, "moods": {1: "wild"}, "blobs": {"b": PackedByteArray([2])}})
	check_equal([state.tags.keys(), state.tags.has("b"), state.moods.values()], [["a"], false, ["wild"]])
	check_equal([state.blobs.at("b"), state.blobs.at("c")], [PackedByteArray([2]), PackedByteArray()])


func test_an_enum_has_a_constant_for_each_name() -> void:
	var phase := ClashingState.StatePhase
	check_equal([phase.PI_VALUE, phase.OK, phase.IN_GAME, phase.IN_GAME2], ["pi", "ok", "IN_GAME", "inGame"])
	check_equal(OddState.CarsRowLookMood.IN_LOVE, 'in "love"\n')


func test_inputs_are_made_with_their_tag_and_without_absent_fields() -> void:
	var drive := ClashingState.drive_input(-1.0, true)
	check_equal(drive, {"type": "drive", "turn": -1.0, "gas": true})
	check_equal(ClashingState.DriveInput.new(drive).turn, -1.0)
	var cast := {"type": "cast-spell", "class": "ice", "aim": {"x": 2.0}}
	check_equal(ClashingState.cast_spell_input("ice", {"x": 2.0}), cast)
	check_equal(ClashingState.cast_spell_input("ice", {"x": 2.0}, 5), cast.merged({"range": 5}))
	check_equal(ClashingState.CastSpellInput.new(cast).aim.x, 2.0)
	check_equal(ClashingState.tag7_input(2, 0), {"type": 7, "slot": 2, "rookeryInput": 0})


func test_the_schema_is_the_text_that_the_classes_were_made_from() -> void:
	var folder := in_repository("node/tools/tests/state_types")
	check_equal(OddState.SCHEMA, FileAccess.get_file_as_string(folder.path_join("odd.json")))
	check_equal(ClashingState.SCHEMA, FileAccess.get_file_as_string(folder.path_join("gdscript.json")))

extends "../case.gd"
## Tests what the transcripts do not cover: one predicted row, compact inputs, texts and damaged frames.

const Frames := preload("frames.gd")
const Reader := preload("res://addons/rookery/state/reader.gd")
const Stage := preload("stage.gd")
const Transcripts := preload("transcripts_test.gd")

var _stage := Stage.new(Frames.MATCH_ID)


func _ready() -> void:
	_stage.hear(Frames.schema())
	_stage.hear(Frames.view(1000, 0, 1, {1: [0, 9, []], 2: [50, 9, []]}))


func test_a_row_moves_at_once_and_a_wrong_prediction_is_counted_and_fades() -> void:
	var me := _stage.predict("cars", _drive)
	var car: Dictionary = _stage.draw().cars[1]
	_advance(me, 3, {"dx": 1.01})
	check_equal([me.predicted.x, _stage.state.cars[1].x, _stage.inputs.size()], [3, 0, 3], "rounded, and ahead")
	_stage.hear(Frames.view(1050, 1, 1, {1: [1, 5, []], 2: [50, 9, []]}))
	check_equal([me.predicted.x, me.predictions, me.mispredictions], [3, 1, 0], "hp is not the step's")
	_stage.hear(Frames.view(1100, 2, 1, {1: [12, 5, []], 2: [50, 9, []]}))
	check_equal([me.predicted.x, me.mispredictions], [13, 1])
	check(_stage.draw().cars[1].x < 3.0, "the correction does not jump")
	_advance(me, 30, null)
	check_equal(car.x, 13, "the same dictionary has got there")
	me.stop()
	check_equal(_stage.draw().cars[1].x, 12, "the past is shown again")


func test_a_view_shows_what_a_damaged_frame_had_changed_already() -> void:
	_stage.draw()
	var heard := []
	_stage.field_changed.connect(func(_field: String, value: int, _before: int) -> void: heard.append(value))
	# A step that adds 1 to `round`, and has two bytes too many.
	var writer := Frames.Writer.new()
	for number: int in [0, 50, 0]:
		writer.varint(number)
	writer.bits(1, 1)
	for count: int in [0, 1, 0]:
		writer.count(count)
	writer.bits(3, 2)
	writer.number(1)
	for count in 9:
		writer.count(0)
	check(not _stage.hear(writer.bytes + PackedByteArray([0, 0])), "the step is refused")
	_stage.hear(Frames.schema())
	_stage.hear(Frames.view(1100, 0, 2, {1: [0, 9, []], 2: [50, 9, []]}))
	_stage.now += 5000.0
	check_equal([_stage.state["round"], _stage.draw()["round"], heard], [2, 2, [2]])


func test_a_smooth_integer_at_rest_stays_an_integer_while_its_row_moves() -> void:
	var schema := Frames.SCHEMA.duplicate(true)
	schema.tables[1].fields[1]["smooth"] = true
	_stage = Stage.new(Frames.MATCH_ID)
	_stage.hear(Frames.schema(schema))
	for tick in 7:
		_stage.now = tick * 50.0
		_stage.hear(Frames.view(1000 + tick * 50, 0, 1, {1: [tick, 9, []]}))
		_stage.now += 20.0
		check(is_same(_stage.draw().cars[1].hp, 9), "tick %d" % tick)


func test_a_refused_input_is_taken_back_and_a_removed_row_makes_no_inputs() -> void:
	var me := _stage.predict("cars", _drive)
	_advance(me, 2, {"dx": 4})
	_stage.settlers[0].call(false)
	check_equal(me.predicted.x, 4)
	_stage.hear(Frames.view(1050, 2, 1, {2: [50, 9, []]}))
	_advance(me, 5, {"dx": 4})
	check_equal([me.predicted, _stage.inputs.size(), _stage.draw().cars.keys()], [null, 2, [2]])


func test_without_frames_a_prediction_stops_after_a_second() -> void:
	_advance(_stage.predict("cars", _drive), 100, {"dx": 1})
	check_equal(_stage.inputs.size(), 20)


func test_a_prediction_follows_the_seat() -> void:
	var me := _stage.predict("cars", _drive)
	_advance(me, 2, {"dx": 1})
	_stage._seat(Frames.MATCH_ID, 2, 20.0)
	_advance(me, 1, {"dx": 1})
	_advance(me, 20, null)
	check_equal([me.predicted.x, _stage.draw().cars[1].x], [51, 0])


func test_an_input_carries_the_time_that_was_shown() -> void:
	_stage.send({"a": 1.0})
	_stage.now = 50.0
	_stage.draw()
	_stage.send({"a": 1.0})
	var json := '{"a":1}'.to_utf8_buffer().hex_encode()
	var frames := _stage.inputs.map(func(input: Dictionary) -> String: return input.compact.call(input.n).hex_encode())
	check_equal([_stage.shown_time, frames], [950, ["c1010101" + json, "c1030102b607" + json]])
	_stage.send({"at": Vector2.ONE})
	check_equal(_stage.inputs.size(), 2, "what JSON lacks is not sent")
	_stage.send({"a": "x".repeat(1000)})
	check(not _stage.inputs[-1].has("compact"), "a large input is a request")


func test_late_listeners_hear_of_the_rows_that_are_there_and_of_fields() -> void:
	var heard := []
	_stage.rows("cars").added.connect(func(_car: Dictionary, seat: int) -> void: heard.append(seat))
	_stage.field_changed.connect(func(field: String, value: int, was: int) -> void: heard.append([field, value, was]))
	await get_tree().process_frame
	check_equal(heard, [1, 2])
	_stage.hear(Frames.view(1050, 0, 2, {1: [0, 9, []], 3: [50, 9, []]}))
	check_equal(heard, [1, 2, 3, ["round", 2, 1]])


func test_listeners_end_with_their_last_handler_and_variable() -> void:
	var node := Node.new()
	var held := _stage.shown_rows("cars")
	var listen := func(of: Callable) -> void: of.call("cars").added.connect(node.get_name.unbind(2))
	listen.call(_stage.rows)
	listen.call(_stage.shown_rows)
	var count := func() -> Array:
		_stage.hear(Frames.view(1050, 0, 1, {}))
		_stage.draw()
		return [_stage._listeners._all.size(), _stage._shown_listeners._all.size()]
	await get_tree().process_frame
	check_equal(count.call(), [1, 2])
	node.free()
	check_equal(count.call(), [0, 1])
	held.stop()
	check_equal(count.call(), [0, 0])


func test_a_list_keeps_an_absent_value_at_its_end() -> void:
	var list := {"parent": 0, "path": ["a"], "key": "index", "fields": [{"path": [], "type": "int", "optional": true}]}
	_stage.hear(Frames.schema({"tables": [{"key": "none"}, list]}))
	for items: Array in [[1, null, 3], [1, null]]:
		var writer := Frames.Writer.new()
		for number: int in [3, 2000, 0]:
			writer.varint(number)
		Frames._begin_table(writer, 1)
		Frames._begin_table(writer, items.size())
		for at in items.size():
			for number: int in [at, int(items[at] != null), items[at] if items[at] else 0]:
				writer.number(number)
		_stage.hear(writer.bytes)
		check_equal(_stage.state, {"a": items})


func test_a_row_that_stops_beside_one_that_moves_on_is_drawn_at_its_last_place() -> void:
	for tick in range(1, 12):
		for picture in 2:
			_stage.draw()
			_stage.now += 25.0
		_stage.hear(Frames.view(1000 + 50 * tick, 0, 1, {1: [8 * mini(tick, 4), 9, []], 2: [50 + tick, 9, []]}))
	check_equal(_stage.draw().cars[1].x, 32)


func test_a_text_keeps_its_byte_order_mark_and_what_follows_a_nul() -> void:
	var text := Reader.text_of("efbbbf6100c3a4".hex_decode())
	check_equal(Array(text.to_utf32_buffer().to_int32_array()), [0xFEFF, 0x61, 0xFFFD, 0xE4])


# An error of a script would show in the output, which `scripts/checks/godot` searches.
func test_frames_with_flipped_bits_are_refused_or_applied_without_an_error() -> void:
	var chance := RandomNumberGenerator.new()
	chance.seed = 64
	var refused := 0
	var all := Transcripts.read_all("state").filter(func(one: Dictionary) -> bool: return one.has("listens"))
	for attempt in 300:
		var transcript: Dictionary = all[attempt % all.size()]
		var stage := Stage.new(transcript["match"])
		stage.rows(transcript.listens).changed.connect(stage.draw.unbind(3))
		stage.shown_rows(transcript.listens)
		for at: int in mini(transcript.steps.size(), 12):
			var frame := Transcripts.bytes_of(transcript.steps[at]["in"])
			if at > 0 and chance.randf() < 0.25:
				frame[chance.randi_range(2, frame.size() - 1)] ^= 1 << chance.randi_range(0, 7)
			refused += int(not stage.hear(frame))
			stage.now += 50.0
			stage.draw()
	check(refused > 50, "%d frames were refused" % refused)


func _drive(car: Dictionary, input: Dictionary) -> void:
	car.x += input.dx


func _advance(prediction: RookeryPrediction, steps: int, input: Variant) -> void:
	for step in steps:
		_stage.now += 50.0
		prediction.advance(func(_car: Dictionary) -> Variant: return input)
		_stage.draw()

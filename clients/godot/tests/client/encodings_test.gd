extends "../case.gd"

const Json := preload("res://addons/rookery/driver/json.gd")


func test_json_is_written_as_the_server_reads_it() -> void:
	var cases := [
		[5.0, "5"],
		[-0.0, "0"],
		[0.1 + 0.2, "0.30000000000000004"],
		[-0.25, "-0.25"],
		[(1 << 53) + 1, "9007199254740993"],
		[NAN, "null"],
		['"\\\n\u000bé', r'"\"\\\u000a\u000bé"'],
		[{1: [true, null], &"a": PackedFloat64Array([2.0])}, '{"1":[true,null],"a":[2]}'],
		[PackedByteArray([1, 2, 255]), '"AQL/"'],
		[PackedByteArray(), '""'],
	]
	for case: Array in cases:
		check_equal(Json.write(case[0]), case[1])


func test_whole_numbers_are_read_as_integers() -> void:
	var read: Array = Json.parse('[1, 2.0, 2.5, {"at": 9007199254740991}, 1e300]')
	check_equal(read.map(typeof), [TYPE_INT, TYPE_INT, TYPE_FLOAT, TYPE_DICTIONARY, TYPE_FLOAT])
	check(is_same(read[3].at, 9007199254740991), "the largest integer of the protocol is exact")
	check_equal(Json.parse("{"), null)


func test_what_no_string_holds_is_read_as_the_replacement_character() -> void:
	var cases := {
		"gg~ud83d": "gg\uFFFD",
		"~uDE00gg": "\uFFFDgg",
		"~ud83d~ud83d~ude00~ude00": "\uFFFD😀\uFFFD",
		"~ud83d~u0041~ud83d~n": "\uFFFDA\uFFFD\n",
		"~~ud83d~~~ud83d": "\\ud83d\\\uFFFD",
		"a~u0000b~ud7ff": "a\uFFFDb\ud7ff",
	}
	for text: String in cases:
		var escaped := text.replace("~", "\\")
		check_equal(Json.parse('{"%s": "%s"}' % [escaped, escaped]), {cases[text]: cases[text]}, text)


func test_a_value_is_read_as_deep_as_the_engine_reads() -> void:
	var value: Variant = Json.parse("[".repeat(1024) + "7" + "]".repeat(1024))
	while value is Array:
		value = value[0]
	check(is_same(value, 7), "the innermost value is %s" % [value])


func test_what_json_cannot_hold_is_named() -> void:
	check_equal(Json.objection({"a": [1, "b", null]}), "")
	check_equal(Json.objection(PackedByteArray([1])), "")
	check(Json.objection([PackedByteArray([1])]).contains("PackedByteArray"), "bytes within a value")
	check(Json.objection({"at": [1.5, NAN]}).contains("finite"), "a number that JSON lacks")
	check(Json.objection({"at": Vector2.ONE}).contains("Vector2"), "a vector")
	var circle := []
	circle.append(circle)
	check(Json.objection(circle).contains("itself"), "a value that contains itself")
	circle.clear()

extends "../case.gd"

const Json := preload("res://addons/rookery/driver/json.gd")
const MsgPack := preload("res://addons/rookery/driver/msgpack.gd")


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


func test_what_json_cannot_hold_is_named() -> void:
	check_equal(Json.objection({"a": [1, "b", null]}), "")
	check_equal(Json.objection(PackedByteArray([1])), "")
	check(Json.objection([PackedByteArray([1])]).contains("PackedByteArray"), "bytes within a value")
	check(Json.objection({"at": Vector2.ONE}).contains("Vector2"), "a vector")
	var circle := []
	circle.append(circle)
	check(Json.objection(circle).contains("itself"), "a value that contains itself")
	circle.clear()


func test_message_pack_has_the_bytes_of_the_other_clients() -> void:
	var cases := [
		[[null, true, false], "93c0c3c2"],
		[[127, 128.0, 256, 65536, 1 << 32], "957fcc80cd0100ce00010000cf0000000100000000"],
		[[-1, -32.0, -33], "93ffe0d3ffffffffffffffdf"],
		[1.5, "cb3ff8000000000000"],
		[{&"é": ""}, "81a2c3a9a0"],
		["a".repeat(32), "d920" + "61".repeat(32)],
		[PackedByteArray([7]), "c40107"],
		[range(16), "dc0010000102030405060708090a0b0c0d0e0f"],
	]
	for case: Array in cases:
		check_equal(MsgPack.encode(case[0]).hex_encode(), case[1])

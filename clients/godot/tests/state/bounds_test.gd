extends "../case.gd"
## Tests the warning about a number in an input that the match would reject.

const Frames := preload("frames.gd")
const Stage := preload("stage.gd")

const FIELDS := [
	{"name": "dx", "kind": "number", "min": -1, "max": 1, "optional": true},
	{"name": "far", "kind": "number", "optional": true},
	{"name": "slot", "kind": "int", "optional": true},
	{"name": "aim", "kind": "struct", "optional": true, "fields": [{"name": "x", "kind": "int", "min": 0}]},
]


func test_a_number_that_the_match_drops_is_warned_of() -> void:
	for case: Array in [
		[{"dx": 200}, "input move.dx"],
		[{"dx": -1.000001}, "input move.dx"],
		[{"slot": 1.5}, "input move.slot"],
		[{"slot": 1 << 31}, "input move.slot"],
		[{"aim": {"x": -1}}, "input move.aim.x"],
		[{"dx": 1.0000001, "far": 1e14, "slot": -(1 << 31), "aim": {"x": 2.0}}, null],
	]:
		var stage := Stage.new(Frames.MATCH_ID)
		stage.hear(Frames.schema())
		var offer := JSON.stringify([{"type": "move", "fields": FIELDS}]).to_utf8_buffer()
		stage.hear(PackedByteArray([Frames.Writer.MARK, Stage.Receiver.OFFER, 1]) + offer)
		stage.hear(Frames.view(1000, 0, 1, {}))
		stage.send(case[0].merged({"type": "move"}))
		check_equal(stage._reported.keys(), [case[1]] if case[1] else [], str(case[0]))

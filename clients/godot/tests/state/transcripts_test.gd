extends "../case.gd"
## Replays clients/transcripts/state and inputs. docs/reference/clients.md has the format.

const Past := preload("res://addons/rookery/state/past.gd")
const Stage := preload("stage.gd")


static func read_all(folder: String) -> Array:
	var all := []
	var path := in_repository("clients/transcripts").path_join(folder)
	for file in DirAccess.get_files_at(path):
		all.append_array(JSON.parse_string(FileAccess.get_file_as_string(path.path_join(file))))
	return all


static func bytes_of(value: Dictionary) -> PackedByteArray:
	return value["$bytes"].hex_decode()


## Converts a value to the form used in transcripts, leaving out absent fields.
static func plain(value: Variant) -> Variant:
	if value is PackedByteArray:
		return {"$bytes": value.hex_encode()}
	if value is Array:
		return value.map(plain)
	if value is not Dictionary:
		return value
	var copy := {}
	for key: Variant in value:
		if value[key] != null:
			copy[str(key)] = plain(value[key])
	return copy


func test_frames_give_the_states_and_events_of_their_transcripts() -> void:
	var all := read_all("state")
	for transcript: Dictionary in all:
		_replay_state(transcript)
	check(checks > 100, "there are transcripts")
	print("     %d transcripts" % all.size())


func test_what_is_drawn_catches_up_with_the_state() -> void:
	for transcript: Dictionary in read_all("state"):
		var stage := Stage.new(transcript["match"])
		for step: Dictionary in transcript.steps:
			stage.hear(bytes_of(step["in"]))
			stage.now += 30.0
			stage.draw()
		stage.now += 1e9
		check_equal(stage.draw(), stage.state, transcript.name)


func test_inputs_are_rounded_and_packed_as_in_their_transcripts() -> void:
	var all := read_all("inputs")
	for transcript: Dictionary in all:
		var stage := Stage.new(transcript["match"])
		for step: Dictionary in transcript.steps:
			if step.has("in"):
				stage.hear(bytes_of(step["in"]))
				continue
			stage.shown_time = step.get("shown", -1.0)
			stage.send(_parse_exactly(step.send))
			var input := stage.inputs[-1]
			var where := "%s, %s" % [transcript.name, step.send]
			check_equal(input.data, _parse_exactly(step.get("predicted", step.send)), where)
			var frame: PackedByteArray = input.compact.call(input.n)
			check_equal(plain(frame) if frame[1] & 4 else null, step.get("packed"), where)
			check(not (input.has("is_misfit") and step.has("packed")), where)
		check(stage._reported.has("misfit"), "an input that does not fit is reported")
	check(checks > 100, "there are transcripts")
	print("     %d transcripts" % all.size())


func _replay_state(transcript: Dictionary) -> void:
	var stage := Stage.new(transcript["match"])
	var events := []
	var outcome := {}
	stage._receiver.updated.connect(func(_id: String) -> void: outcome["is_read"] = true)
	var rows := stage.rows(transcript.get("listens", "nothing"))
	var listener: WeakRef = weakref(rows)
	var note := func(kind: String, key: Variant, values: Array) -> void:
		events.append(plain([kind, listener.get_ref().parents + [key]] + values))
	rows.added.connect(func(row: Variant, key: Variant) -> void: note.call("add", key, [row]))
	rows.removed.connect(func(row: Variant, key: Variant) -> void: note.call("remove", key, [row]))
	rows.changed.connect(func(row: Variant, key: Variant, was: Variant) -> void: note.call("change", key, [row, was]))
	for at: int in transcript.steps.size():
		var step: Dictionary = transcript.steps[at]
		var got := {"in": step["in"]}
		if not stage.hear(bytes_of(step["in"])):
			got.damaged = true
		elif stage._pace() != 1.0:
			got.pace = stage._pace()
		if outcome:
			got.merge({"at": stage.time, "n": stage._n, "state": stage.state})
		if stage.written:
			got.out = stage.written
		if events:
			got.events = events
		if not check_equal(plain(got), plain(step), "%s, step %d" % [transcript.name, at + 1], 1e-6):
			return
		if outcome and at % 3 == 2:
			check_equal(plain(Past.new(stage._mirror.all()).tree.root), plain(stage.state), "a past that begins late")
		stage.written.clear()
		events.clear()
		outcome.clear()


# The engine reads a very long or small number to within a bit or two, and these inputs must be exact.
func _parse_exactly(text: String) -> Variant:
	var marked := RegEx.create_from_string("(?<=[:,\\[])(-?\\d+(\\.\\d{12,}|e-\\d+))(?=[,}\\]])").sub(
		text, '"#$1"', true
	)
	return _unmark(JSON.parse_string(marked))


func _unmark(value: Variant) -> Variant:
	if value is Dictionary:
		for key: String in value:
			value[key] = _unmark(value[key])
	if not (value is String and value.begins_with("#")):
		return value
	if value.contains("e"):
		var exponent: int = value.get_slice("e", 1).to_int()
		var rest := mini(exponent + 300, 0)
		return value.substr(1).get_slice("e", 0).to_int() * pow(10.0, exponent - rest) * pow(10.0, rest)
	var digits: int = value.substr(1).replace(".", "").to_int()
	var power := pow(10.0, value.get_slice(".", 1).length())
	var guess := digits / power
	# Dekker's product gives the rest of the division without rounding.
	var product := guess * power
	var g := _halves(guess)
	var p := _halves(power)
	var lost := ((g[0] * p[0] - product) + g[0] * p[1] + g[1] * p[0]) + g[1] * p[1]
	return guess + ((digits - int(product)) - (product - int(product)) - lost) / power


func _halves(value: float) -> PackedFloat64Array:
	var spread := value * 134217729.0
	var high := spread - (spread - value)
	return [high, value - high]

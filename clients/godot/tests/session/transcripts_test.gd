extends "../case.gd"
## Replays `clients/transcripts/session`.

const Json := preload("res://addons/rookery/driver/json.gd")
const Places := preload("res://addons/rookery/session/places.gd")
const ServerClock := preload("res://addons/rookery/session/server_clock.gd")
const Session := preload("res://addons/rookery/session/session.gd")


func test_the_session_follows_every_transcript() -> void:
	var folder := in_repository("clients/transcripts/session")
	var count := 0
	for file in DirAccess.get_files_at(folder):
		for transcript: Dictionary in _with_bytes(Json.parse(FileAccess.get_file_as_string(folder.path_join(file)))):
			_replay(transcript, file)
			count += 1
	check(count > 100, "only %d transcripts were found" % count)


func _replay(transcript: Dictionary, file: String) -> void:
	var places := Places.new(transcript.url)
	places.learn(transcript.nodes)
	var clock := ServerClock.new()
	var session := Session.new(places, transcript.seed, clock)
	for at: int in transcript.steps.size():
		var step: Dictionary = transcript.steps[at]
		var input: Dictionary = step["in"].duplicate(true)
		if input.type == "send":
			input["input"] = {"data": input.data}
		var outcome := {"at": step.at, "in": step["in"]}
		var effects := session.step(step.at, input)
		if effects:
			outcome["out"] = effects.map(_without_texts)
		outcome["wake"] = null
		if session.next_wake() != INF:
			outcome["wake"] = floorf(session.next_wake())
		if session.link.lookout.probes:
			outcome["probes"] = session.link.lookout.probes
		if input.type == "heard" and input.message.has("now") and not is_nan(clock.offset):
			outcome["offset"] = clock.offset
		if not check_equal(outcome, step, "%s: %s, step %d" % [file, transcript.name, at]):
			return


func _without_texts(given: Dictionary) -> Dictionary:
	var effect := given.duplicate(true)
	for field: String in ["refusal", "why"]:
		if effect.has(field):
			_bare(effect[field])
	if effect.do == "push" and effect.message.has("code"):
		effect.message.erase("message")
	if effect.do == "match" and effect.event.get("why") == "refused":
		_bare(effect.event.result)
	return effect


func _bare(refusal: Dictionary) -> void:
	for field: String in refusal.keys():
		if field not in ["code", "details", "retry"]:
			refusal.erase(field)


func _with_bytes(value: Variant) -> Variant:
	if value is Array:
		return value.map(_with_bytes)
	if value is Dictionary:
		if value.has("$bytes"):
			return value["$bytes"].hex_decode()
		for key: String in value:
			value[key] = _with_bytes(value[key])
	return value

extends "../case.gd"
## Replays clients/transcripts/drawing, with the rules of clients/typescript/test/volley.ts.

const Stage := preload("stage.gd")
const Transcripts := preload("transcripts_test.gd")

const NAMES: PackedStringArray = ["ships", "shots.by", "crates.holder", "ball"]
const TABLES := ["ships", "shots", "crates"]

var _events := []
## The row dictionaries that the signals delivered, by the row's name in the transcript's events.
var _sprites := {}
var _rows := {}


func test_predicted_and_blended_rows_are_drawn_as_in_their_transcripts() -> void:
	var all := Transcripts.read_all("drawing")
	for transcript: Dictionary in all:
		_replay(transcript)
	check(checks > 300, "there are transcripts")
	print("     %d transcripts" % all.size())


func _replay(transcript: Dictionary) -> void:
	var stage := Stage.new(transcript["match"])
	var me: RookeryPrediction = null
	_sprites.clear()
	for step: Dictionary in transcript.steps:
		stage.now = step.at
		if step.has("in"):
			stage.hear(Transcripts.bytes_of(step["in"]))
		if step.has("moved"):
			stage._move(step.moved, step.seat, 20.0, true)
		if not step.has("shown"):
			continue
		if not me:
			me = _begin(stage)
		me.advance(func(_state: Dictionary) -> Variant: return step.get("input"))
		var where := "%s, at %d ms" % [transcript.name, step.at]
		var is_right := _check_drawing(stage.draw(), step, transcript.slack, where)
		if not (check_equal(me.mispredictions, step.wrong, where) and is_right):
			return


func _check_drawing(scene: Dictionary, step: Dictionary, slack: float, where: String) -> bool:
	var before := failures.size()
	_events.sort()
	check_equal(_events, step.get("events", []), where)
	_events.clear()
	var places := {"ball": scene.ball.x}
	for table: String in TABLES:
		for key: Variant in scene[table]:
			var id := "%s %s" % [table, key]
			places[id] = scene[table][key].x
			check(is_same(_sprites.get(id), scene[table][key]), "%s: the signal gave the row of %s" % [where, id])
	var is_near := func(id: String) -> bool: return absf(places.get(id, INF) - step.shown[id]) <= minf(slack, 0.01)
	var are_near: bool = places.size() == step.shown.size() and step.shown.keys().all(is_near)
	check(are_near, "%s: %s is drawn, not %s" % [where, places, step.shown])
	return failures.size() == before


func _begin(stage: Stage) -> RookeryPrediction:
	for table: String in TABLES + ["ships.marks", "cards"]:
		_rows[table] = stage.shown_rows(table)
		_rows[table].added.connect(_note.bind("+", table))
		_rows[table].removed.connect(_note.bind("-", table))
	_rows["ships.marks"].changed.connect(_note.bind("~", "ships.marks").unbind(1))
	return stage.predict_rows(NAMES, _act, _glide)


func _note(row: Variant, key: Variant, mark: String, table: String) -> void:
	var id := " ".join([table] + _rows[table].parents + [row if table == "cards" else key])
	_events.append(mark + id)
	if mark == "+":
		_sprites[id] = row
	else:
		check(is_same(_sprites.get(id), row), "%s%s gives the row that was added" % [mark, id])


func _act(state: Dictionary, input: Dictionary, seat: int) -> void:
	if not state.ships.has(seat):
		return
	var own: Dictionary = state.ships[seat]
	if input.get("fire"):
		own.fired += 1
		state.shots["%d:%d" % [seat, own.fired]] = {"by": seat, "x": own.x + 0.34, "life": input.fire}
		own.marks[own.fired % 2] = {"n": own.fired}
		if own.fired % 3 == 0:
			own.marks.erase((own.fired + 1) % 2)
	own.x += input.dx
	state.ball.x += input.dx / 3.0
	if not state.crates.has(1):
		return
	var crate: Dictionary = state.crates[1]
	if input.get("grab"):
		crate.holder = 0 if crate.holder == seat else seat
	if crate.holder == seat:
		crate.x += input.dx


func _glide(state: Dictionary) -> void:
	for key: String in state.shots.keys():
		state.shots[key].x += 7.71
		state.shots[key].life -= 1
		if state.shots[key].life <= 0:
			state.shots.erase(key)

extends SceneTree
## Plays crowd.ts with a spawner and binders, and reports the first view and lag compensation.
##
## Arguments: the numbers of birds, of pages of 10,000 bytes, and of seconds.

var _client := RookeryClient.new()
var _spawner := RookerySpawner.new()
var _world: RookeryWorld
var _answers := []


func _initialize() -> void:
	var numbers := Array(OS.get_cmdline_user_args()).filter(func(word: String) -> bool: return word.is_valid_int())
	root.add_child(_client)
	await process_frame
	var result := await _client.sign_in_guest()
	if result.ok:
		result = await _client.create("crowd", {"params": {"birds": int(numbers[0]), "pages": int(numbers[1])}})
	if not result.ok:
		push_error(result.message)
		quit(1)
		return
	_world = result.game_match.world
	result.game_match.data_received.connect(_answers.append)
	var report := {"frames": 1}
	report["pages"] = "".join(_world.state.pages).sha256_text()
	_add_nodes()
	report["aim"] = {"seen": 0.0, "now": 0.0, "count": 0}
	await create_timer(1.0).timeout
	for second in int(numbers[2]):
		await create_timer(1.0).timeout
		await process_frame
		_aim(report.aim)
	print("report ", JSON.stringify(report))
	quit()


func _add_nodes() -> void:
	var bird := Node2D.new()
	var binder := RookeryBinder.new()
	binder.table = "birds"
	binder.bind("x", "position:x")
	binder.bind("y", "position:y")
	binder.bind("angle", "rotation")
	bird.add_child(binder)
	binder.owner = bird
	_spawner.table = "birds"
	_spawner.scene = PackedScene.new()
	_spawner.scene.pack(bird)
	bird.free()
	root.add_child(_spawner)


# Tells the match where a bird is drawn, and notes how far from there the match has found the earlier ones.
func _aim(worst: Dictionary) -> void:
	var key: int = _world.shown.birds.keys()[-5]
	_world.send({"key": key, "x": _world.shown.birds[key].x})
	while _answers:
		var answer: Dictionary = _answers.pop_back()
		worst.count += 1
		worst.seen = maxf(worst.seen, absf(answer.get("seen", INF) - answer.drawn))
		worst.now = maxf(worst.now, absf(answer.get("now", INF) - answer.drawn))

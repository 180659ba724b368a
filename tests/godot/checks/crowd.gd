extends SceneTree
## Plays crowd.ts with a spawner and binders, and reports the time of each frame, memory, and lag compensation.
##
## Arguments: the numbers of birds, of pages of 10,000 bytes, and of seconds. With `--busy` the core does not rest
## between frames, as in a game that draws.

var _client := RookeryClient.new()
var _spawner := RookerySpawner.new()
var _world: RookeryWorld
## The times of this frame, in microseconds: before the client, after the drawing, and after the binders.
var _marks := PackedInt64Array([0, 0, 0])
var _has_tick := false
var _answers := []


class Probe:
	extends Node

	var work: Callable

	func _init(priority: int, what: Callable) -> void:
		process_priority = priority
		work = what

	func _process(_delta: float) -> void:
		work.call()


func _initialize() -> void:
	var numbers := Array(OS.get_cmdline_user_args()).filter(func(word: String) -> bool: return word.is_valid_int())
	root.add_child(_client)
	await process_frame
	var result := await _client.sign_in_guest()
	var began := Time.get_ticks_msec()
	if result.ok:
		result = await _client.create("crowd", {"params": {"birds": int(numbers[0]), "pages": int(numbers[1])}})
	if not result.ok:
		push_error(result.message)
		quit(1)
		return
	_world = result.game_match.world
	result.game_match.data_received.connect(_answers.append)
	var report := {"frames": 1, "join_ms": Time.get_ticks_msec() - began}
	report["pages"] = "".join(_world.state.pages).sha256_text()
	_add_nodes()
	report.merge(await _measure(int(numbers[2])))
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
	for at in 3:
		root.add_child(Probe.new([-2000, -150, 0][at], _mark.bind(at)))
	if "--busy" in OS.get_cmdline_user_args():
		Engine.max_fps = 0
		OS.low_processor_usage_mode_sleep_usec = 0
		root.add_child(Probe.new(1, _fill_frame))
	_world.changed.connect(func() -> void: _has_tick = true)


func _mark(at: int) -> void:
	_marks[at] = Time.get_ticks_usec()


func _fill_frame() -> void:
	while Time.get_ticks_usec() < _marks[0] + 16_667:
		pass


# All is allocated at the start, so that the measuring does not look like growth.
func _measure(seconds: int) -> Dictionary:
	var histograms := {"drawing": _zeros(5000), "with_tick": _zeros(5000), "binders": _zeros(5000)}
	var memory := _zeros(seconds)
	var objects := _zeros(seconds)
	var worst := {"seen": 0.0, "now": 0.0, "count": 0}
	await create_timer(1.0).timeout
	for second in seconds:
		var until := Time.get_ticks_msec() + 1000
		while Time.get_ticks_msec() < until:
			_has_tick = false
			await process_frame
			_count(histograms.drawing, _marks[1] - _marks[0])
			_count(histograms.binders, _marks[2] - _marks[1])
			if _has_tick:
				_count(histograms.with_tick, _marks[1] - _marks[0])
		memory[second] = OS.get_static_memory_usage()
		objects[second] = int(Performance.get_monitor(Performance.OBJECT_COUNT))
		_aim(worst)
	var report := {"memory": memory, "objects": objects, "aim": worst, "nodes": _spawner._spawned.size()}
	for name: String in histograms:
		report[name] = {"mean": _mean(histograms[name]), "p99": _quantile(histograms[name], 0.99)}
	return report


# Tells the match where a bird is drawn, and notes how far from there the match has found the earlier ones.
func _aim(worst: Dictionary) -> void:
	var key: int = _world.shown.birds.keys()[-5]
	_world.send({"key": key, "x": _world.shown.birds[key].x})
	while _answers:
		var answer: Dictionary = _answers.pop_back()
		worst.count += 1
		worst.seen = maxf(worst.seen, absf(answer.get("seen", INF) - answer.drawn))
		worst.now = maxf(worst.now, absf(answer.get("now", INF) - answer.drawn))


func _zeros(count: int) -> PackedInt64Array:
	var zeros := PackedInt64Array()
	zeros.resize(count)
	zeros.fill(0)
	return zeros


# A bucket has 10 microseconds.
func _count(histogram: PackedInt64Array, microseconds: int) -> void:
	histogram[clampi(roundi(microseconds / 10.0), 0, histogram.size() - 1)] += 1


func _mean(histogram: PackedInt64Array) -> float:
	var count := 0
	var sum := 0
	for bucket in histogram.size():
		count += histogram[bucket]
		sum += histogram[bucket] * bucket
	return sum / 100.0 / count


func _quantile(histogram: PackedInt64Array, share: float) -> float:
	var left: float = share * Array(histogram).reduce(func(sum: int, count: int) -> int: return sum + count)
	for bucket in histogram.size():
		left -= histogram[bucket]
		if left <= 0.0:
			return bucket / 100.0
	return INF

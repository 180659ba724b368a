extends Node
## An autoload that tests add to the unchanged template. It simulates the player's input, measures what is drawn, and
## prints reports.
##
## Orders: `auto` drives laps, `gas` holds a key, `coast` lets go, `halt` makes no more inputs, `measure` resets the
## counts, `shot FILE` saves a picture, and `quit`.

const TICK_MS := 1000.0 / 30.0
const SUM_MODULUS := 1000003

var _main: Node
var _predictor: RookeryPredictor
var _world: RookeryWorld
var _order := ""
var _hands := "halt"
var _frames := 0
var _inputs := 0
var _sum := 0
var _ticks := 0
var _even := 0
var _predicted_before := Vector2i.ZERO
## For each seat: its row and the match time in the previous frame.
var _before := {}
## For each seat: where its car was last drawn. `_headings` holds the direction of the car's last movement, and
## `_backwards` how far it has been drawn moving backwards.
var _drawn := {}
var _headings := {}
var _backwards := {}


func _ready() -> void:
	process_priority = 100
	_main = get_tree().root.get_node_or_null("Main")
	# A script that runs instead of the game has autoloads too.
	if not _main:
		set_process(false)
		return
	_predictor = _main.get_node("Predictor")
	_predictor.controller = self


func _process(_delta: float) -> void:
	_frames += 1
	if not _world and _main.race:
		_world = _main.race.world
		_world._submitted.connect(_count_input)
		_world.changed.connect(_count_ticks)
	_watch_cars()
	if _frames % 6 == 0:
		_obey(FileAccess.get_file_as_string(_orders()) if FileAccess.file_exists(_orders()) else "")
		_report()


func read_input(row: Dictionary) -> Variant:
	return null if _hands == "halt" else _main.read_input(row)


func step(row: Dictionary, input: Dictionary) -> void:
	_main.step(row, input)


func _orders() -> String:
	return OS.get_environment("ROOKERY_TEST_ORDERS")


func _obey(order: String) -> void:
	if order == _order:
		return
	_order = order
	if order == "quit":
		get_tree().quit()
	elif order.begins_with("shot "):
		get_viewport().get_texture().get_image().save_png(order.trim_prefix("shot "))
	elif order.begins_with("measure"):
		_ticks = 0
		_even = 0
		_backwards.clear()
		_predicted_before += _predicted()
	else:
		_hands = order
		_main.is_autopilot = order == "auto"
		var key := InputEventKey.new()
		key.physical_keycode = KEY_W
		key.pressed = order == "gas"
		Input.parse_input_event(key)


func _count_input(input: Dictionary, _settled: Callable) -> void:
	_inputs += 1
	_sum = (_sum * 31 + roundi(input.data.turn * 100.0) + 101) % SUM_MODULUS


# A step moves a car by its new speed. A pause of the whole match counts as one uneven tick.
func _count_ticks() -> void:
	for seat: int in _world.state.racers:
		var racer: Dictionary = _world.state.racers[seat]
		if seat != _world.seat and _before.has(seat):
			var moved := Vector2(racer.x - _before[seat].x, racer.y - _before[seat].y)
			var passed: int = _world.time - _before[seat].time
			_ticks += 1 if passed > 500 else maxi(roundi(passed / TICK_MS), 1)
			var error := (moved - Vector2(racer.vx, racer.vy)).abs()
			_even += int(moved != Vector2.ZERO and maxf(error.x, error.y) < 0.07)
		_before[seat] = {"x": racer.x, "y": racer.y, "time": _world.time}


func _watch_cars() -> void:
	for seat: int in _world.state.racers if _world else {}:
		var car: Node2D = _main.get_node("Track/Spawner").node_of(seat)
		if not car:
			continue
		var moved: Vector2 = car.position - _drawn.get(seat, car.position)
		_drawn[seat] = car.position
		var along := moved.dot(_headings.get(seat, Vector2.ZERO))
		_backwards[seat] = _backwards.get(seat, 0.0) + maxf(-along, 0.0)
		if along >= 0.0 and moved.length() > 0.5:
			_headings[seat] = moved.normalized()


func _predicted() -> Vector2i:
	var prediction := _predictor.prediction
	return Vector2i(prediction.predictions, prediction.mispredictions) - _predicted_before if prediction else Vector2i()


func _report() -> void:
	var cars := {}
	for seat: int in _drawn:
		var car: Node2D = _main.get_node("Track/Spawner").node_of(seat)
		if car:
			cars[seat] = {"x": car.position.x, "y": car.position.y, "name": car.get_node("Name").text}
	var report := {
		"frames": _frames,
		"order": _order,
		"status": _main.status.text,
		"player": _main.client.player_id,
		"node": _main.client.server_node,
		"match": _main.race.id if _main.race else "",
		"seat": _world.seat if _world else 0,
		"state": _world.state if _world else {"racers": {}},
		"cars": cars,
		"inputs": _inputs,
		"sum": _sum,
		"ticks": _ticks,
		"even": _even,
		"predictions": _predicted().x,
		"wrong": _predicted().y,
		"ahead": _predictor.prediction._pending.size() if _predictor.prediction else 0,
		"backwards": _backwards,
	}
	print("report ", JSON.stringify(report))

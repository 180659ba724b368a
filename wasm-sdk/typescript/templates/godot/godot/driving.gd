@tool
class_name Driving
extends RefCounted
## The track, and how a car moves: shared/driving.ts in GDScript. tests/same_steps.gd checks that the two agree.
##
## It computes with [float], which has 64 bits like the server's numbers. A [Vector2] has only 32.

const POINTS := 60
const ROAD := 46.0
const PAD := 20.0
## The indices of the track points that have a boost pad.
const PADS: Array[int] = [6, 48]
const THRUST := 0.55
const STEERING := 0.11

## The x coordinates of the road's centre line. [code]ys[/code] has the y coordinates.
static var xs := PackedFloat64Array()
static var ys := PackedFloat64Array()


static func _static_init() -> void:
	for index in POINTS:
		var around := index / float(POINTS) * TAU
		var dent := 250.0 * maxf(0.0, -cos(around)) ** 6
		xs.append(450.0 + 380.0 * sin(around))
		ys.append(270.0 + 290.0 * cos(around) + dent)


## Returns a point of the track, for drawing.
static func point(index: int) -> Vector2:
	return Vector2(xs[index % POINTS], ys[index % POINTS])


static func laps_of(car: GameState.RacersRow) -> int:
	return floori(car.passed / float(POINTS))


## Moves a car by one step, according to the input.
static func drive(row: Dictionary, input: Dictionary) -> void:
	var car := GameState.RacersRow.new(row)
	var controls := GameState.DriveInput.new(input)
	var thrust := 4.0 * THRUST if _is_near(car, PADS, PAD) else THRUST if controls.gas else 0.0
	var keeps := 0.94 if _is_near(car, range(POINTS), ROAD + 4.0) else 0.82
	car.angle += controls.turn * STEERING
	# Rounding towards zero lets a car come to rest.
	car.vx = int((car.vx + cos(car.angle) * thrust) * keeps * 256.0) / 256.0
	car.vy = int((car.vy + sin(car.angle) * thrust) * keeps * 256.0) / 256.0
	car.x = clampf(car.x + car.vx, 0.0, 900.0)
	car.y = clampf(car.y + car.vy, 0.0, 640.0)
	# A corner may be cut, but not half of the track.
	var here := car.passed % POINTS
	var reach := minf(sqrt((xs[here] - car.x) ** 2 + (ys[here] - car.y) ** 2), 3.0 * ROAD)
	if _is_near(car, [here + 1, here + 2, here + 3], reach):
		car.passed += 1


## Returns the input that drives the car in a window started with [code]--autopilot[/code].
static func autopilot(car: GameState.RacersRow) -> Dictionary:
	var to := point(car.passed + 3)
	var off := atan2(to.y - car.y - 5.0 * car.vy, to.x - car.x - 5.0 * car.vx) - car.angle
	return GameState.drive_input(clampf(4.0 * wrapf(off, -PI, PI), -1.0, 1.0), true)


static func _is_near(car: GameState.RacersRow, points: Array, reach: float) -> bool:
	var x := car.x
	var y := car.y
	for index: int in points:
		var dx := xs[index % POINTS] - x
		var dy := ys[index % POINTS] - y
		if sqrt(dx * dx + dy * dy) < reach:
			return true
	return false

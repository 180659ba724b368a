@tool
extends Node2D
## Draws the field and the road, in the editor too.

const SIZE := Vector2(900, 640)
const CURVE_POINTS := 8
const GRASS := Color("24503a")
const ASPHALT := Color("363c44")
const CHALK := Color("dfe5dc")
const KERB := Color("d9534f")
const PAD := Color("f08a24")


func _draw() -> void:
	draw_rect(Rect2(Vector2.ZERO, SIZE), GRASS)
	for stripe in range(0, int(SIZE.x), 120):
		draw_rect(Rect2(stripe, 0, 60, SIZE.y), GRASS.lightened(0.03))
	_draw_trees()
	_draw_band(Driving.ROAD + 11.0, [GRASS.darkened(0.25)])
	_draw_band(Driving.ROAD + 5.0, [CHALK, KERB])
	_draw_band(Driving.ROAD, [ASPHALT])
	for index in Driving.POINTS:
		var from := Driving.point(index)
		draw_line(from, from.lerp(Driving.point(index + 1), 0.45), ASPHALT.lightened(0.25), 2.0, true)
	for square in 24:
		var corner := Driving.point(0) + Vector2(square % 2, (square >> 1) - 6) * Driving.ROAD / 6.0
		draw_rect(Rect2(corner, Vector2.ONE * Driving.ROAD / 6.0), CHALK if square % 4 in [0, 3] else Color.BLACK)
	for index in Driving.PADS:
		draw_set_transform(Driving.point(index), Driving.point(index).angle_to_point(Driving.point(index + 1)))
		draw_circle(Vector2.ZERO, Driving.PAD, PAD, true, -1.0, true)
		for x: float in [-8.0, 2.0]:
			draw_polyline([Vector2(x, -9), Vector2(x + 8, 0), Vector2(x, 9)], CHALK, 3.0, true)


func _draw_band(radius: float, colours: Array[Color]) -> void:
	var points := PackedVector2Array()
	var paints := PackedColorArray()
	for fine in CURVE_POINTS * Driving.POINTS + 2:
		var index := floori(fine / float(CURVE_POINTS))
		var near := range(-1, 3).map(func(by: int) -> Vector2: return Driving.point(index + by))
		points.append(near[1].cubic_interpolate(near[2], near[0], near[3], fine / float(CURVE_POINTS) - index))
		paints.append(colours[index % colours.size()])
	draw_polyline_colors(points, paints, 2.0 * radius, true)


func _draw_trees() -> void:
	var chance := RandomNumberGenerator.new()
	chance.seed = 7
	for tries in 110:
		var place := Vector2(chance.randf_range(25, SIZE.x - 25), chance.randf_range(25, SIZE.y - 25))
		var radius := chance.randf_range(11, 19)
		var is_clear := func(index: int) -> bool: return place.distance_to(Driving.point(index)) > Driving.ROAD + 40.0
		if range(Driving.POINTS).all(is_clear):
			draw_circle(place + Vector2(4, 5), radius, GRASS.darkened(0.3), true, -1.0, true)
			draw_circle(place, radius, Color("2f7a4b"), true, -1.0, true)
			draw_circle(place - Vector2(3, 3), radius * 0.55, Color("3f9259"), true, -1.0, true)

extends RefCounted
## The interpolation buffer: holds the slightly delayed state that is rendered. Changes wait here until their time is
## displayed, and smooth fields are interpolated as docs/reference/protocol.md specifies.

const _Changes := preload("changes.gd")
const _Entity := preload("entity.gd")
const _Field := preload("field.gd")
const _StateTree := preload("tree.gd")

## How long frames stay buffered, beyond the two ticks of delay, while nothing is drawn. The render clock never lags
## that far.
const KEPT_MS := 1000.0
const FRAMES_MAX := 1000

var tree := _StateTree.new()

var _frames: Array[_Changes] = []
## Caches the interpolation deltas computed in the last draw, by batch of updates.
var _blends := {}


class _Blend:
	## For each field, each row's delta from its previous value.
	var ways: Array[PackedFloat64Array] = []

	func _init(updates: _Changes._Updates) -> void:
		for index in updates.fields.size():
			var field := updates.fields[index]
			var from := updates.befores[index]
			var way := PackedFloat64Array(updates.values[index]).duplicate()
			# A way below this is neither a jump nor more than half a turn.
			var plain_max := minf(field.jump, INF if field.mask < 0 else 3.0)
			for at in way.size():
				var by := way[at] - from[at]
				if absf(by) > plain_max:
					by = field.way(from[at], way[at])
					by = 0.0 if is_nan(by) else by
				way[at] = by
			ways.append(way)


## Creates the delayed state from these entities. Parents must come first.
func _init(entities: Array[_Entity]) -> void:
	for entity in entities:
		tree.add(entity, entity.table, entity.values())


func add(changes: _Changes, tick_ms: float) -> void:
	if not changes.is_empty():
		_frames.append(changes)
	reach(float(_frames[0].time) if _frames.size() > FRAMES_MAX else changes.time - 2.0 * tick_ms - KEPT_MS)


## Applies the frames up to this match time.
func reach(time: float) -> void:
	while _frames and _frames[0].time <= time:
		tree.apply(_frames.pop_front())


## Advances the delayed state to this match time, interpolating smooth fields. The time must not go backwards.
func show(time: float, tick_ms: float) -> void:
	if _frames.size() > 1 and _frames[0].time <= time and time < _frames[1].time:
		_drop_continued(_frames[0], _frames[1], tick_ms)
	reach(time)
	var blends := {}
	for frame in _frames:
		if frame.time - 1.5 * tick_ms > time:
			break
		for updates in frame.updates:
			if updates.begin <= time:
				blends[updates] = _blends[updates] if _blends.has(updates) else _Blend.new(updates)
				_blend(updates, blends[updates], (time - updates.begin) / (frame.time - updates.begin))
	_blends = blends


# Rows that move on at once need not get the values of the frame that is reached: blending writes over all of them.
static func _drop_continued(frame: _Changes, next: _Changes, tick_ms: float) -> void:
	if next.time - frame.time > 1.5 * tick_ms:
		return
	for later in next.updates:
		if later.begin == frame.time and later.table.parent >= 0:
			var differs := func(one: _Changes._Updates) -> bool:
				return one.fields != later.fields or one.entities != later.entities
			frame.updates = frame.updates.filter(differs)


func _blend(updates: _Changes._Updates, blend: _Blend, part: float) -> void:
	var structs := tree.structs_of(updates)
	for index in updates.fields.size():
		var field := updates.fields[index]
		var name := field.name
		var froms := updates.befores[index]
		var ways := blend.ways[index]
		if field.type == _Field._Type.INT:
			var values := []
			for at in ways.size():
				values.append(type_convert(froms[at] + ways[at] * part, TYPE_FLOAT if ways[at] else TYPE_INT))
			tree.write(updates, structs, field, values)
		elif name and field.mask < 0:
			for at in ways.size():
				structs[at][name] = froms[at] + ways[at] * part
		elif name:
			for at in ways.size():
				structs[at][name] = fposmod(froms[at] + ways[at] * part, TAU)
		else:
			var value_of := func(at: int) -> float: return field.moved(froms[at], ways[at] * part)
			tree.write(updates, structs, field, range(ways.size()).map(value_of))

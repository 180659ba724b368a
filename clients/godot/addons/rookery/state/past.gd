extends RefCounted
## The state as it was a moment ago. Changes wait here until their time is shown, and smooth fields are blended as
## docs/reference/protocol.md says.

const _Changes := preload("changes.gd")
const _Entity := preload("entity.gd")
const _Slot := preload("slot.gd")
const _StateTree := preload("tree.gd")

## While nothing is drawn, frames wait no longer than this beyond the two ticks. The clock is never so far behind.
const KEPT_MS := 1000.0
const FRAMES_MAX := 1000

var tree := _StateTree.new()

var _frames: Array[_Changes] = []


## Begins with these entities, parents first.
func _init(entities: Array[_Entity]) -> void:
	for entity in entities:
		tree.add(entity, entity.table, entity.values)


func add(changes: _Changes, tick_ms: float) -> void:
	if not changes.is_empty():
		_frames.append(changes)
	reach(float(_frames[0].time) if _frames.size() > FRAMES_MAX else changes.time - 2.0 * tick_ms - KEPT_MS)


## Applies the frames up to this match time.
func reach(time: float) -> void:
	while _frames and _frames[0].time <= time:
		tree.apply(_frames.pop_front())


## Makes the tree show a match time that is no earlier than the last one.
func show(time: float, tick_ms: float) -> void:
	reach(time)
	for frame in _frames:
		if frame.time - 1.5 * tick_ms > time:
			break
		for updates in frame.updates:
			if updates.table.smooth:
				_blend(updates, frame.time, time, tick_ms)


func _blend(updates: _Changes._Updates, end: float, time: float, tick_ms: float) -> void:
	var table := updates.table
	var slots := tree.slots
	var since := updates.since
	for at in since.size():
		# A row that stood still begins to move one tick before its frame.
		var begin := end - tick_ms if end - since[at] > 1.5 * tick_ms else float(since[at])
		if begin > time:
			continue
		var slot: _Slot = slots.get(updates.entities[at])
		if not slot or slot.table != table:
			continue
		var part := (time - begin) / (end - begin)
		var before := slot.values
		var after := updates.values[at]
		for field in table.smooth:
			var from: float = before[field.index]
			var to: float = after[field.index]
			if from == to:
				continue
			var is_plain := field.mask < 0
			var way := to - from if is_plain else field.distance(from, to)
			if absf(way) > field.jump:
				continue
			var value := from + way * part if is_plain else fposmod(from + way * part, TAU)
			if field.name:
				slot.value[field.name] = value
			else:
				slot.place(field.path, value)

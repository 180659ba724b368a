extends RefCounted
## Overlays predicted rows on the delayed, interpolated state that is rendered.
##
## A row keeps one dictionary for as long as it is shown, whether its values are interpolated or predicted. The screen
## takes that dictionary over, and the delayed state continues with a hidden copy.

const _Entity := preload("entity.gd")
const _Motion := preload("motion.gd")
const _Part := preload("part.gd")
const _Paths := preload("paths.gd")
const _Slot := preload("slot.gd")
const _StateTree := preload("tree.gd")

var _tree: _StateTree
## The dictionaries that the screen has taken over from the delayed state, by entity.
var _objects := {}
## The entities of the delayed state that a prediction has replaced or hidden in the current draw.
var _covered := {}
## The render state of the predicted rows ([code]_Stands[/code]), by prediction and then by the name of the predicted
## table or field.
var _stands := {}
var _drawn_at := NAN
var _fade := 1.0


## The render state of a row that is predicted, or is being blended back from a prediction.
class _Stand:
	var object := {}
	## The row's prediction state; null once the row follows the server's delayed state again.
	var motion: _Motion
	var entity: _Entity
	## Each field's remaining visual offset, which fades out after the row switches between interpolation and
	## prediction.
	var offsets := PackedFloat64Array()


## The rows that the screen draws for one predicted table or field.
class _Stands:
	var part: _Part
	var rows := {}
	## The keys of the rows of the delayed state that are hidden because the prediction no longer has them.
	var hidden := {}


func _init(tree: _StateTree) -> void:
	_tree = tree


## Begins rendering a frame; call it before the delayed state is interpolated. Rows of predictions that are not in
## [code]going[/code] go back to showing the delayed state.
func begin(now: float, going: Array) -> void:
	_fade = _Motion.fade_of(_drawn_at, now)
	_drawn_at = now
	_covered.clear()
	for prediction: Object in _stands.keys():
		if prediction not in going:
			for stands: _Stands in _stands[prediction].values():
				_lift(stands)
			_stands.erase(prediction)


## Overlays a prediction's rows on the rendered state. [code]state[/code] is the predicted state after all inputs.
func cover(prediction: Object, parts: Array[_Part], state: Dictionary, motions: Array) -> void:
	var all: Dictionary = _stands.get_or_add(prediction, {})
	for stands: _Stands in all.values():
		var old := stands.part
		if not parts.any(func(part: _Part) -> bool: return part.name == old.name and part.table.id == old.table.id):
			_lift(stands)
			all.erase(old.name)
	for part in parts:
		if not all.has(part.name):
			all[part.name] = _Stands.new()
		var stands: _Stands = all[part.name]
		if stands.part != part:
			stands.part = part
			for stand: _Stand in stands.rows.values():
				stand.offsets.clear()
		var ahead := {}
		for motion: _Motion in motions:
			if motion.body.part == part:
				ahead[motion.body.key] = motion
		if part.table.parent >= 0:
			_cover_table(stands, ahead, part.rows_of(state))
			continue
		for path in part.paths:
			_tree.root_slot.place(path, _Paths.read(ahead[null].drawn, path))


## Finishes rendering a frame: dictionaries that no prediction has written to get their values from the delayed state.
func end() -> void:
	for entity: _Entity in _objects.keys():
		var slot: _Slot = _tree.slots.get(entity)
		if not slot:
			_objects.erase(entity)
		elif not _covered.has(entity):
			slot.show(_Paths.assign_all(_objects[entity], slot.value))


func _cover_table(stands: _Stands, ahead: Dictionary, predicted: Dictionary) -> void:
	var part := stands.part
	var pasts := _tree.entities_of(part.table)
	var keys := ahead.merged(stands.rows).merged(stands.hidden)
	for key: Variant in part.candidates(pasts):
		if part.owns(_tree.slots[pasts[key]].value, key):
			keys[key] = true
	stands.hidden.clear()
	# A step may add and remove rows within the predicted ones.
	if part.table.children:
		_tree.version += 1
	for key: Variant in keys:
		var past: _Entity = pasts.get(key)
		var slot: _Slot = _tree.slots.get(past)
		var motion: _Motion = ahead.get(key)
		var last: _Stand = stands.rows.get(key)
		var is_last := last != null and (last.entity == null or last.entity == past)
		var was_predicted := slot != null and ((is_last and last.motion != null) or part.owns(slot.value, key))
		# The state of a single predicted row says nothing of the others.
		if was_predicted and not motion and not predicted.has(key) and part.only_key in [null, key]:
			# The row is gone in the present, so the past must not bring it back.
			_covered[past] = true
			stands.hidden[key] = true
			_put(part, key, null)
			continue
		if last:
			part.fade_out(last.offsets, _fade)
		var stand := _lead(last, motion, past) if motion else _release(part, last if is_last else null, past)
		if stand:
			stands.rows[key] = stand
			part.shift(stand.object, stand.offsets, 1.0)
			_covered[past] = true
			_put(part, key, stand.object)
		elif not slot and last and last.motion and predicted.has(key):
			# The row has left the prediction before the past has it.
			_put(part, key, last.object)
		else:
			stands.rows.erase(key)
			_put(part, key, slot.value if slot else null)


# Returns the stand of a predicted row, with its values.
func _lead(last: _Stand, motion: _Motion, past: _Entity) -> _Stand:
	var stand := last
	if not last or last.motion != motion:
		stand = _Stand.new()
		stand.motion = motion
		if past and past == motion.body.entity:
			var shown: Dictionary = last.object if last and last.entity == past else _tree.slots[past].value
			stand.offsets = _offsets(motion.body.part, motion.drawn, shown)
			stand.object = _objects.get(past, _tree.slots[past].value)
	stand.entity = motion.body.entity
	if past and past == stand.entity:
		_take_over(past, stand.object)
	_Paths.assign_all(stand.object, motion.drawn)
	return stand


# Returns the stand of a row that follows the past again, with its values, until it has got there.
func _release(part: _Part, stand: _Stand, past: _Entity) -> _Stand:
	if not stand or not past:
		return null
	var row: Dictionary = _tree.slots[past].value
	if stand.motion:
		stand.motion = null
		stand.entity = past
		stand.offsets = _offsets(part, row, stand.object)
	elif Array(stand.offsets).all(is_zero_approx):
		return null
	_take_over(past, stand.object)
	_Paths.assign_all(stand.object, row)
	return stand


func _lift(stands: _Stands) -> void:
	var part := stands.part
	if part.table.parent < 0:
		_tree.root_slot.write(_tree.root_values)
	_tree.version += 1
	var pasts := _tree.entities_of(part.table)
	for key: Variant in stands.rows.merged(stands.hidden):
		_put(part, key, _tree.slots[pasts[key]].value if pasts.has(key) else null)


# Shows this dictionary for an entity from now on. If it was the past's own, the past goes on with a copy.
func _take_over(entity: _Entity, object: Dictionary) -> void:
	_objects[entity] = object
	if is_same(object, _tree.slots[entity].value):
		_tree.renew(entity)


# Sets or removes a row of a top-level table. After an upgrade the past may lack the table for a moment.
func _put(part: _Part, key: Variant, row: Variant) -> void:
	for table in _tree.root_slot.table.children:
		if table.id != part.table.id:
			continue
		var there: Variant = _Paths.read(_tree.root, table.path)
		if is_same(there.get(key) if table.key != "none" and there is Dictionary else there, row):
			return
		_tree.version += 1
		var place := _Slot.new(_tree.root_slot, table, key)
		if row == null:
			place.hide()
		else:
			place.show(row)


static func _offsets(part: _Part, from: Dictionary, to: Dictionary) -> PackedFloat64Array:
	return part.ways(part.values_of(from), part.values_of(to))

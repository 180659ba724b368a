extends RefCounted
## Works out what actually changed in the decoded state, and gives each row a stable identity (an entity).
##
## A row keeps its identity as long as its table's path, its parent and its key stay the same, unless one frame removes
## it from a map and adds it again. The mirror creates no objects for the game; [code]tree.gd[/code] does that from its
## changes.

const _Changes := preload("changes.gd")
const _Copy := preload("copy.gd")
const _Entity := preload("entity.gd")
const _Field := preload("field.gd")
const _Layout := preload("layout.gd")
const _Paths := preload("paths.gd")
const _Table := preload("table.gd")

## The root entity of the state; null until the first view (full snapshot) arrives.
var root: _Entity
var layout: _Layout

var _copy: _Copy
var _frames := 0
## Whether a frame that the mirror has not read, such as a corrupt one, has modified the raw columns that entities share
## with the decoder.
var _has_missed := false
## Each entity's children, by table id and then by key. Storing them in the entity would create a reference cycle.
var _below := {}


## Returns whether the decoded state [code]copy[/code] contains a frame that this mirror has not read yet.
func is_behind(copy: _Copy) -> bool:
	return copy != _copy or copy.frames != _frames


## Returns the changes since the last call. If [code]is_another_match[/code] is set, rows count as new even if their
## keys are the same.
func read(copy: _Copy, is_another_match: bool, tick_ms: float) -> _Changes:
	var is_step := copy == _copy and copy.frames == _frames + 1 and not copy.was_view
	# A resume brings the same schema again, whose tables then stay the same objects.
	if not layout or layout.text != copy.layout.text:
		layout = copy.layout
	_has_missed = _copy != null and _copy.frames > _frames + int(copy == _copy)
	_copy = copy
	_frames = copy.frames
	# A view has all rows anew, and most are still the same, so removals are decided last.
	var missing := _forget(copy) if is_step else _forget_all()
	if is_another_match:
		_below.clear()
	var changes := _Changes.new()
	changes.time = copy.time
	for table in layout.tables:
		var rows := copy.tables[table.index]
		var is_listed := is_step and not copy.was_catch_up
		var moved := rows.changed.duplicate() if is_listed else []
		# By the number of each field that is not smooth, the rows in which it has changed.
		var edited := {}
		for column: int in rows.edited if is_listed else {}:
			edited.get_or_add(table.owners[column], []).append_array(rows.edited[column])
		var whole := rows.changed.duplicate() if is_step and not is_listed else []
		for row in rows.added if is_step else rows.all:
			if _add(table, row, is_step, changes):
				whole.append(row)
		for row: _Copy._Row in whole:
			_compare(table, row, moved, edited, changes)
		_move(table, moved, tick_ms, changes)
		for index: int in edited:
			_edit(table, table.fields[index], edited[index], changes)
	changes.steps.assign(_removals(missing) + changes.steps)
	return changes


## Removes all rows but the root's.
func clear(time: int) -> _Changes:
	_copy = null
	var changes := _Changes.new()
	changes.time = time
	changes.steps = _removals(_forget_all())
	return changes


## Returns the entities of the newest state, parents first.
func all() -> Array[_Entity]:
	var found: Array[_Entity] = []
	if root:
		found.append(root)
	var at := 0
	while at < found.size():
		for siblings: Dictionary in _below.get(found[at], {}).values():
			found.append_array(siblings.values())
		at += 1
	return found


## Returns the entity of a top-level table with this key, or null.
func find(table: _Table, key: Variant) -> _Entity:
	return _below.get(root, {}).get(table.id, {}).get(key)


func _forget(copy: _Copy) -> Array[_Entity]:
	var missing: Array[_Entity] = []
	for rows in copy.tables:
		for row in rows.removed:
			var entity: _Entity = row.entity
			if entity and entity.parent:
				entity.is_there = false
				missing.append(entity)
	return missing


func _forget_all() -> Array[_Entity]:
	var missing: Array[_Entity] = all().slice(1)
	for entity in missing:
		entity.is_there = false
	return missing


# Returns whether the row is an entity that was there before.
func _add(table: _Table, row: _Copy._Row, is_step: bool, changes: _Changes) -> bool:
	var parent: _Entity = row.parent.entity if row.parent else null
	row.entity = null
	if row.parent and not (parent and parent.is_there):
		return false
	var siblings: Dictionary = _below.get_or_add(parent, {}).get_or_add(table.id, {}) if parent else {}
	var entity: _Entity = siblings.get(row.key) if parent else root
	# Only damaged bytes repeat a key.
	if parent and entity and entity.is_there:
		return false
	if entity and not (is_step and table.key != "index" and table.key != "none"):
		entity.is_there = true
		row.entity = entity
		return true
	entity = _Entity.new()
	entity.parent = parent
	entity.key = row.key
	entity.table = table
	entity.words = row.words
	entity.blobs = row.blobs
	entity.changed_at = changes.time
	siblings[row.key] = entity
	if not parent:
		root = entity
	changes.steps.append(_Changes._Step.new(_Changes._Step._Kind.ADD, entity))
	row.entity = entity
	return false


# Finds what differs in a row that has come whole.
func _compare(table: _Table, row: _Copy._Row, moved: Array, edited: Dictionary, changes: _Changes) -> void:
	var entity: _Entity = row.entity
	if not entity:
		return
	var old_words := entity.words
	var before := entity.values()
	entity.words = row.words
	entity.blobs = row.blobs
	if entity.table != table or _has_missed:
		entity.table = table
		entity.changed_at = changes.time
		changes.steps.append(_Changes._Step.new(_Changes._Step._Kind.RESHAPE, entity))
		return
	var values := entity.values()
	if values == before:
		return
	moved.append(row)
	# The decoder builds on a movement only after a step.
	for at in table.smooth.size():
		var column := table.smooth_columns[at]
		row.words[table.kinds.size() + at] = row.words[column] - old_words[column]
	for field in table.fields:
		if not field.is_smooth and not _Paths.is_equal(values[field.index], before[field.index]):
			edited.get_or_add(field.index, []).append(row)


# Takes the smooth fields of changed rows. A row that stood still begins to move one tick before the frame.
func _move(table: _Table, rows: Array, tick_ms: float, changes: _Changes) -> void:
	var time := changes.time
	var still_before := floori(time - 1.5 * tick_ms - 0.001)
	# By the time of their last change: the entities and their words. Nearly all are in one group.
	var groups := {}
	var group_time := -1
	var entities: Array
	var words: Array
	for row: Variant in rows:
		var entity: Variant = row.entity
		if not entity:
			continue
		var changed_at: int = entity.changed_at
		entity.changed_at = time
		if changed_at != group_time:
			group_time = changed_at
			var group: Array = groups.get_or_add(maxi(changed_at, still_before), [[], []])
			entities = group[0]
			words = group[1]
		entities.append(entity)
		words.append(row.words)
	for since: int in groups if table.smooth else {}:
		var updates := _Changes._Updates.new(table, table.smooth)
		updates.begin = time - tick_ms if since == still_before else float(since)
		updates.entities = groups[since][0]
		for at in table.smooth.size():
			var befores := PackedFloat64Array()
			updates.values.append(table.smooth[at].read_smooth(groups[since][1], table.kinds.size() + at, befores))
			updates.befores.append(befores)
		changes.updates.append(updates)


func _edit(table: _Table, field: _Field, rows: Array, changes: _Changes) -> void:
	var updates := _Changes._Updates.new(table, [field])
	var values := []
	for row: Variant in rows:
		var entity: Variant = row.entity
		if entity:
			values.append(field.read(row.words, row.blobs))
			updates.entities.append(entity)
	updates.values.append(values)
	changes.updates.append(updates)


# A table's number is above its parent's, so the last tables come first.
func _removals(missing: Array[_Entity]) -> Array[_Changes._Step]:
	var by_table := {}
	for entity in missing:
		if entity.is_there:
			continue
		var siblings: Dictionary = _below.get(entity.parent, {}).get(entity.table.id, {})
		if siblings.get(entity.key) == entity:
			siblings.erase(entity.key)
		_below.erase(entity)
		var kind := _Changes._Step._Kind.REMOVE if entity.parent.is_there else _Changes._Step._Kind.DROP
		by_table.get_or_add(-entity.table.index, []).append(_Changes._Step.new(kind, entity))
	var order := by_table.keys()
	order.sort()
	var steps: Array[_Changes._Step] = []
	for index: int in order:
		steps.append_array(by_table[index])
	return steps

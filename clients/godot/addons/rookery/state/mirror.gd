extends RefCounted
## Finds what has really changed in a copy, and gives each row an entity.
##
## A row is the same one as long as its table's path, its parent and its key are, unless one frame removes it from a map
## and adds it again. The mirror makes no objects for the game; a tree does that from its changes.

const _Changes := preload("changes.gd")
const _Copy := preload("copy.gd")
const _Entity := preload("entity.gd")
const _Field := preload("field.gd")
const _Layout := preload("layout.gd")
const _Table := preload("table.gd")

## The root is there from the first view on.
var root: _Entity
var layout: _Layout

var _copy: _Copy
var _frames := 0
## By each entity, those below it by their tables' ids and their keys. In the entity they would make a cycle.
var _below := {}


## Returns whether the copy has a frame that was not read.
func is_behind(copy: _Copy) -> bool:
	return copy != _copy or copy.frames != _frames


## Returns the changes since the last call. The rows of another match are other rows whatever their keys.
func read(copy: _Copy, is_another_match: bool) -> _Changes:
	var is_step := copy == _copy and copy.frames == _frames + 1 and not copy.was_view
	# A resume brings the same schema again, whose tables then stay the same objects.
	if not layout or layout.text != copy.layout.text:
		layout = copy.layout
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
		var edits := _Changes._Updates.new(table, false)
		if is_step and rows.changed:
			_move(rows.changed, edits, changes)
		for row in rows.added if is_step else rows.all:
			_add(row, is_step, edits, changes)
		if edits.entities:
			changes.updates.append(edits)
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


func _move(rows: Array[_Copy._Row], edits: _Changes._Updates, changes: _Changes) -> void:
	var table := edits.table
	var moves := _Changes._Updates.new(table, true)
	for row in rows:
		var entity: _Entity = row.entity
		if not entity or not entity.is_there:
			continue
		if row.edited_in == _frames:
			_edit(entity, row, edits, changes)
			continue
		var values := entity.values.duplicate()
		var words := row.words
		for field in table.smooth:
			if field.type == _Field._Type.FIXED:
				values[field.index] = words[field.column] / field.scale
			else:
				values[field.index] = field.read(words, row.blobs)
		if values != entity.values:
			moves.entities.append(entity)
			moves.values.append(values)
			moves.since.append(entity.changed_at)
			entity.values = values
			entity.changed_at = changes.time
	if moves.entities:
		changes.updates.append(moves)


func _add(row: _Copy._Row, is_step: bool, edits: _Changes._Updates, changes: _Changes) -> void:
	var table := edits.table
	var parent: _Entity = row.parent.entity if row.parent else null
	row.entity = null
	if row.parent and not (parent and parent.is_there):
		return
	var siblings: Dictionary = _below.get_or_add(parent, {}).get_or_add(table.id, {}) if parent else {}
	var entity: _Entity = siblings.get(row.key) if parent else root
	# Only damaged bytes repeat a key.
	if parent and entity and entity.is_there:
		return
	if entity and not (is_step and table.key != "index" and table.key != "none"):
		entity.is_there = true
		_edit(entity, row, edits, changes)
	else:
		entity = _Entity.new()
		entity.parent = parent
		entity.key = row.key
		entity.table = table
		entity.values = _values_of(table, row)
		entity.changed_at = changes.time
		siblings[row.key] = entity
		if not parent:
			root = entity
		changes.steps.append(_Changes._Step.new(_Changes._Step._Kind.ADD, entity))
	row.entity = entity


func _edit(entity: _Entity, row: _Copy._Row, edits: _Changes._Updates, changes: _Changes) -> void:
	var values := _values_of(edits.table, row)
	if entity.table != edits.table:
		entity.table = edits.table
		entity.values = values
		changes.steps.append(_Changes._Step.new(_Changes._Step._Kind.RESHAPE, entity))
	elif values != entity.values:
		entity.values = values
		edits.entities.append(entity)
		edits.values.append(values)
		edits.since.append(entity.changed_at)
	else:
		return
	entity.changed_at = changes.time


static func _values_of(table: _Table, row: _Copy._Row) -> Array:
	var values := []
	for field in table.fields:
		values.append(field.read(row.words, row.blobs))
	return values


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

extends RefCounted
## Emits the signals of [code]world.shown_rows[/code] by comparing each rendered state with the previous one. It knows
## nothing of server frames.
##
## So the game is told of exactly the rows that are drawn, and nothing piles up while nothing is drawn.

const _Paths := preload("paths.gd")
const _StateTree := preload("tree.gd")
const _Table := preload("table.gd")

## Whether signals are being emitted. The rendered state must not change while they are.
var is_telling := false

## All listeners, sorted so that those of outer tables come first.
var _all: Array[RookeryRows] = []
var _has_new := false
## The pending [code]removed[/code] signals of the current draw, each as the arguments of [code]_emit[/code].
## [code]_added[/code] and [code]_changed[/code] hold the other two kinds.
var _removed: Array[Array] = []
var _added: Array[Array] = []
var _changed: Array[Array] = []


## A row from the previous draw: one that was reported to the listener, or an ancestor of such rows.
class _Known:
	var row: Variant
	var key: Variant
	var parents: Array
	var is_told := false
	## A copy of the row's fields from the previous draw, kept only if [code]changed[/code] has a handler.
	var before: Variant
	var below := {}
	## For the root only: the tree's [code]version[/code] at the previous draw, used to skip unchanged trees.
	var version := -1


func add(rows: RookeryRows) -> void:
	var is_before := func(one: RookeryRows, other: RookeryRows) -> bool: return one.table < other.table
	rows._known = _Known.new()
	_all.insert(_all.bsearch_custom(rows, is_before, false), rows)
	_has_new = true


## Emits the signals for the current draw: removals with children before parents, then additions with parents first,
## then changes. Listeners that a handler adds get signals for the same draw.
func tell(tree: _StateTree) -> void:
	RookeryRows._prune(_all)
	_has_new = true
	while _has_new:
		_has_new = false
		for rows in _all:
			_find_news(rows, rows._known, tree)
		_removed.reverse()
		var calls := _removed + _added + _changed
		_removed = []
		_added = []
		_changed = []
		is_telling = true
		for arguments: Array in calls:
			_emit.callv(arguments)
		is_telling = false


func _find_news(rows: RookeryRows, top: _Known, tree: _StateTree) -> void:
	if top.version == tree.version and rows.changed.get_connections().is_empty():
		return
	var way := _way_to(tree.root_slot.table, rows.table)
	if way:
		_visit(rows, top, tree.root, way, [])
	else:
		_forget(rows, top.below, top.below.keys())
	# Structs come and go only with the tree's version.
	top.version = tree.version if way and way[-1].is_struct else -1


# Returns the tables from a child of `from` to the one of this name.
static func _way_to(from: _Table, name: String) -> Array:
	for child in from.children:
		if child.name == name:
			return [child]
		if name.begins_with(child.name + "."):
			var rest := _way_to(child, name)
			if rest:
				return [child] + rest
	return []


func _emit(rows: RookeryRows, event: StringName, known: _Known, before: Variant = null) -> void:
	rows._tell(event, known.parents, known.row, known.key, before)


func _visit(rows: RookeryRows, holder: _Known, value: Variant, way: Array, parents: Array) -> void:
	var table: _Table = way[0]
	var found: Variant = _Paths.read(value, table.path)
	var by_id := _by_id(table, found)
	if table.key != "none" and parents.size() < rows._within.size():
		var only: Variant = rows._within[parents.size()]
		by_id = {only: by_id[only]} if by_id.has(only) else {}
	var last := holder.below
	var wants_changes := way.size() == 1 and not rows.changed.get_connections().is_empty()
	var is_simple := way.size() == 1 and not wants_changes and table.key != "index"
	for id: Variant in by_id:
		var known: _Known = last.get(id)
		if is_simple and known and is_same(known.row, by_id[id]):
			continue
		var key: Variant = by_id[id] if table.key == "index" else id
		var row: Variant = found[key] if table.key == "index" else by_id[id]
		if known and not table.is_plain and not is_same(known.row, row):
			_forget(rows, last, [id])
			known = null
		if not known:
			known = _Known.new()
			last[id] = known
		known.row = row
		known.key = key
		known.parents = parents
		if way.size() > 1:
			_visit(rows, known, row, way.slice(1), parents if table.key == "none" else parents + [key])
		else:
			_compare(rows, known, table, wants_changes)
	if last.size() > by_id.size():
		_forget(rows, last, last.keys().filter(func(id: Variant) -> bool: return not by_id.has(id)))


# Returns a table's rows by what tells them apart. For a list it returns their places, and a plain item goes by itself.
static func _by_id(table: _Table, found: Variant) -> Dictionary:
	if table.key == "none":
		return {} if found == null else {null: found}
	if table.key != "index":
		return found if found is Dictionary else {}
	var places := {}
	var counts := {}
	for at: int in found.size() if found is Array else 0:
		if found[at] == null:
			continue
		if table.is_plain:
			counts[found[at]] = counts.get(found[at], 0) + 1
			places[[found[at], counts[found[at]]]] = at
		else:
			places[at] = at
	return places


func _compare(rows: RookeryRows, known: _Known, table: _Table, wants_changes: bool) -> void:
	if not known.is_told:
		known.is_told = true
		_added.append([rows, &"added", known])
	elif not wants_changes or _Paths.is_equal(known.row, known.before):
		return
	elif known.before != null:
		_changed.append([rows, &"changed", known, known.before])
	if wants_changes:
		known.before = _Paths.copy_structs(known.row, table.shape) if table.is_struct else known.row


func _forget(rows: RookeryRows, siblings: Dictionary, ids: Array) -> void:
	for id: Variant in ids:
		var known: _Known = siblings[id]
		siblings.erase(id)
		if known.is_told:
			_removed.append([rows, &"removed", known])
		_forget(rows, known.below, known.below.keys())

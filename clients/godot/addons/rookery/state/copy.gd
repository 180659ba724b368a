extends RefCounted
## The decoder: a channel's tables as lists of rows, to which it applies frames. It knows nothing of the game's objects.
##
## After a frame that it refuses, the copy is of no use.

const _Field := preload("field.gd")
const _Layout := preload("layout.gd")
const _Reader := preload("reader.gd")
const _Table := preload("table.gd")

const STEP := 0
const CATCH_UP := 2
const VIEW := 3
const ROWS_MAX := 65536
const NO_ROW := "it names a row that is not there"

var layout: _Layout
var tables: Array[_Rows] = []
## The match time of the last frame, in milliseconds.
var time := 0
## The last input that the rows show.
var n := 0
## How many frames were applied. The first is a view.
var frames := 0
## Whether the last frame was a view, which does not say what was removed.
var was_view := false

var _size := 0
## By the first six bits of a number: the length of its head, and its width.
var _heads := PackedInt32Array()
var _widths := PackedInt32Array()


class _Row:
	var parent: _Row
	var key: Variant
	## The columns, and after them the last movement of each smooth one.
	var words := PackedInt32Array()
	var blobs := {}
	## The last frames in which the row had a change, and in which that went beyond its smooth columns.
	var moved_in := -1
	var edited_in := -1
	## The mirror keeps the row's entity here.
	var entity: RefCounted


## A table's rows, and what the last frame did to them.
class _Rows:
	var all: Array[_Row] = []
	var removed: Array[_Row] = []
	var changed: Array[_Row] = []
	var added: Array[_Row] = []


func _init(schema: _Layout) -> void:
	layout = schema
	for table in layout.tables:
		tables.append(_Rows.new())
	for head in 64:
		var ones := 0
		while head >> ones & 1:
			ones += 1
		_heads.append(mini(ones + 1, 6))
		_widths.append(_Reader.WIDTHS[ones])


## Applies the body of a frame of kind 0 to 3. The reader notes any damage.
func apply(kind: int, reader: _Reader) -> void:
	was_view = kind == VIEW
	if was_view:
		time = 0
		n = 0
		_size = 0
		for rows in tables:
			rows.all.clear()
	elif frames == 0:
		reader.refuse("it comes before the view")
	frames += 1
	time += reader.varint()
	n += reader.varint()
	for table in layout.tables:
		var rows := tables[table.index]
		rows.removed.clear()
		rows.changed.clear()
		rows.added.clear()
		if reader.bits(1) and not reader.damage:
			_remove(rows, reader)
			_change(table, rows, kind, reader)
			_add(table, rows, reader)
	# A later table may give up the rows that an earlier one takes, so the limit holds only now.
	if _size > ROWS_MAX:
		reader.refuse("it has too many rows")
	if reader.end - reader.at >= 8:
		reader.refuse("it goes on after the last table")


func _remove(rows: _Rows, reader: _Reader) -> void:
	var count := reader.count()
	if count == 0:
		return
	_size -= count
	var kept: Array[_Row] = []
	var from := 0
	for nth in count:
		var at := from + reader.count()
		if at >= rows.all.size() or reader.damage:
			reader.refuse(NO_ROW)
			return
		rows.removed.append(rows.all[at])
		kept.append_array(rows.all.slice(from, at))
		from = at + 1
	kept.append_array(rows.all.slice(from))
	rows.all = kept


# A call costs more than reading a number, so this loop over all moving rows reads the bytes itself.
func _change(table: _Table, rows: _Rows, kind: int, reader: _Reader) -> void:
	var all := rows.all
	var changed := rows.changed
	var bytes := reader.bytes
	var columns := table.smooth_columns
	var masks := table.smooth_masks
	var movements := table.kinds.size()
	var place := -1
	for nth in reader.count():
		var at := reader.at
		if bytes[at >> 3] >> (at & 7) & 1:
			at += 1
			place += 1
		else:
			place += reader.count() + 1
			at = reader.at
		if place >= all.size() or at > reader.end or reader.damage:
			reader.refuse(NO_ROW)
			return
		var row := all[place]
		changed.append(row)
		if kind == CATCH_UP:
			reader.at = at
			row.edited_in = frames
			_read_whole(table, row, reader)
			continue
		var words := row.words
		var was_moving := kind == STEP and row.moved_in == frames - 1
		row.moved_in = frames
		for index in columns.size():
			var word := bytes.decode_u32(at >> 3) >> (at & 7)
			var head := _heads[word & 63]
			var width := _widths[word & 63]
			if width == 32:
				word = (bytes.decode_u32(at >> 3) | bytes.decode_u16((at >> 3) + 4) << 32) >> (at & 7)
			at += head + width
			word = word >> head & ((1 << width) - 1)
			word = (word >> 1) ^ -(word & 1)
			if was_moving:
				word += words[movements + index]
			# The array wraps each sum to 32 bits.
			words[movements + index] = word
			words[columns[index]] = (words[columns[index]] + word) & masks[index]
		reader.at = at + 1
		if bytes[at >> 3] >> (at & 7) & 1:
			_edit(table, row, reader)


func _edit(table: _Table, row: _Row, reader: _Reader) -> void:
	row.edited_in = frames
	for column in table.other_columns:
		if not reader.bits(1):
			continue
		if table.kinds[column]:
			row.blobs[column] = _read_blob(table.kinds[column], reader)
		else:
			row.words[column] += reader.number()


func _add(table: _Table, rows: _Rows, reader: _Reader) -> void:
	var count := reader.count()
	_size += count
	# A row may take no bits, so the end of the frame does not bound their number.
	if _size > 2 * ROWS_MAX:
		reader.refuse("it has too many rows")
	if table.parent < 0 and rows.all.size() + count > 1:
		reader.refuse("the root has more than one row")
	for nth in count:
		if reader.damage:
			return
		var row := _Row.new()
		if table.parent >= 0:
			var parents := tables[table.parent].all
			var at := reader.count() if table.parent > 0 else 0
			if at >= parents.size():
				reader.refuse(NO_ROW)
				return
			row.parent = parents[at]
		if table.key == "text":
			row.key = _Reader.text_of(reader.blob())
		elif table.key != "none":
			row.key = reader.number()
		if table.key == "index" and (row.key < 0 or row.key >= ROWS_MAX):
			reader.refuse("a list is too long")
		row.words.resize(table.kinds.size() + table.smooth.size())
		row.words.fill(0)
		_read_whole(table, row, reader)
		rows.all.append(row)
		rows.added.append(row)


func _read_whole(table: _Table, row: _Row, reader: _Reader) -> void:
	for column in table.kinds.size():
		if table.kinds[column]:
			row.blobs[column] = _read_blob(table.kinds[column], reader)
		else:
			row.words[column] = reader.number()


func _read_blob(kind: int, reader: _Reader) -> Variant:
	if kind == _Field._Type.TEXT:
		return _Reader.text_of(reader.blob())
	return reader.blob()

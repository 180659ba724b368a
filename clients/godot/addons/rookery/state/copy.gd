extends RefCounted
## Decodes frames of synced state and applies them to a channel's tables, which are lists of rows. It knows nothing of
## the game's objects.
##
## After it rejects a frame, its state is unusable.

const _Field := preload("field.gd")
const _Layout := preload("layout.gd")
const _Reader := preload("reader.gd")
const _Table := preload("table.gd")

const STEP := 0
const CATCH_UP := 2
const VIEW := 3
const ROWS_MAX := 65536
const CODE_BITS := 13
## The bias that keeps the values in the lookup table [code]_codes[/code] non-negative, because a negative number cannot
## be shifted.
const CODE_BIAS := 256
const NO_ROW := "it names a row that is not there"

## A lookup table for decoding variable-length numbers, indexed by the next [code]CODE_BITS[/code] bits. An entry is the
## biased value times 16 plus the code's length, or 0 for a longer code.
static var _codes := PackedInt32Array()

var layout: _Layout
var tables: Array[_Rows] = []
## The match time of the last frame, in milliseconds.
var time := 0
## The number of the last input whose effect the rows include.
var n := 0
## How many frames have been applied. The first is always a view (a full snapshot).
var frames := 0
## Whether the last frame was a view (a full snapshot), which does not list the removed rows.
var was_view := false
## Whether the last frame was a catch-up frame, which carries changed rows in full instead of as deltas.
var was_catch_up := false

var _size := 0


class _Row:
	var parent: _Row
	var key: Variant
	## The row's raw column values, followed by the last delta of each smooth (interpolated) column.
	var words := PackedInt32Array()
	var blobs := {}
	## The last frame in which the row had a change.
	var moved_in := -1
	## The entity that [code]mirror.gd[/code] has assigned to this row. The decoder itself does not use it.
	var entity: RefCounted


## A table's rows, and what the last frame did to them.
class _Rows:
	var all: Array[_Row] = []
	var removed: Array[_Row] = []
	var changed := []
	## For each column that is not smooth (interpolated), the rows where the last frame changed it. Catch-up frames do
	## not give this.
	var edited := {}
	var added: Array[_Row] = []


func _init(schema: _Layout) -> void:
	layout = schema
	for table in layout.tables:
		tables.append(_Rows.new())
	if _codes:
		return
	_codes.resize(1 << CODE_BITS)
	_codes.fill(0)
	for ones in 4:
		var length := ones + 1 + _Reader.WIDTHS[ones]
		for zigzag in 1 << _Reader.WIDTHS[ones]:
			for bits in range(zigzag << (ones + 1) | (1 << ones) - 1, _codes.size(), 1 << length):
				_codes[bits] = (((zigzag >> 1) ^ -(zigzag & 1)) + CODE_BIAS) * 16 + length


## Applies a state frame's body (kinds 0 to 3: step, rest, catch-up, view). Corruption is recorded in
## [code]reader.damage[/code].
func apply(kind: int, reader: _Reader) -> void:
	was_view = kind == VIEW
	was_catch_up = kind == CATCH_UP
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
		rows.edited.clear()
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


# A call or a member costs more than reading a number, so this loop over all moving rows has everything in variables.
func _change(table: _Table, rows: _Rows, kind: int, reader: _Reader) -> void:
	var all: Array = rows.all
	var changed := rows.changed
	var bytes := reader.bytes
	var codes := _codes
	var columns := table.smooth_columns
	var movements := table.kinds.size()
	var frame := frames
	var moving_in := frame - 1 if kind == STEP else -2
	var count := reader.count()
	var at := reader.at
	var end := reader.end
	var size := all.size()
	var place := -1
	for nth in count:
		if bytes[at >> 3] >> (at & 7) & 1:
			at += 1
			place += 1
		else:
			reader.at = at
			place += reader.count() + 1
			at = end + 1 if reader.damage else reader.at
		if place >= size or at > end:
			reader.refuse(NO_ROW)
			return
		var row: Variant = all[place]
		changed.append(row)
		if kind == CATCH_UP:
			# The mirror compares the row with the columns that it had.
			row.words = row.words.duplicate()
			row.blobs = {}
			reader.at = at
			_read_whole(table, row, reader)
			at = reader.at
			continue
		var words: PackedInt32Array = row.words
		var was_moving: bool = row.moved_in == moving_in
		row.moved_in = frame
		var last := movements
		for column in columns:
			var code := codes[bytes.decode_u32(at >> 3) >> (at & 7) & (1 << CODE_BITS) - 1]
			var movement := (code >> 4) - CODE_BIAS
			at += code & 15
			if code == 0:
				reader.at = at
				movement = reader.number()
				at = reader.at
			if was_moving:
				movement += words[last]
			# The array wraps each sum to 32 bits. An angle has fewer, and is masked when it is read.
			words[last] = movement
			words[column] += movement
			last += 1
		if bytes[at >> 3] >> (at & 7) & 1:
			at = _edit(table, rows.edited, row, at + 1, reader)
		else:
			at += 1
	reader.at = at
	if at > end:
		reader.refuse(_Reader.ENDS_EARLY)


# Reads the columns that are not smooth, from the bit `at` on. Returns where they end.
func _edit(table: _Table, edited: Dictionary, row: _Row, at: int, reader: _Reader) -> int:
	var bytes := reader.bytes
	var kinds := table.kinds
	for column in table.other_columns:
		at += 1
		if not bytes[(at - 1) >> 3] >> ((at - 1) & 7) & 1:
			continue
		reader.at = at
		if kinds[column]:
			row.blobs[column] = _read_blob(kinds[column], reader)
		else:
			row.words[column] += reader.number()
		at = reader.at
		edited.get_or_add(column, []).append(row)
	return at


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

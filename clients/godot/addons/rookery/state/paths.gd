extends RefCounted
## Reads, writes and copies the dictionaries and arrays that make up a state.


## Returns what is at a path of names, or null.
static func read(value: Variant, path: Array) -> Variant:
	for name: String in path:
		if value is not Dictionary:
			return null
		value = value.get(name)
	return value


## Sets the value at a non-empty path, creating any missing structs along it.
static func write(struct: Dictionary, path: Array, value: Variant) -> void:
	for at in path.size() - 1:
		if struct.get(path[at]) is not Dictionary:
			struct[path[at]] = {}
		struct = struct[path[at]]
	struct[path[-1]] = value


## Returns the keys of a map, the indexes of a list, or nothing.
static func keys_of(rows: Variant) -> Array:
	return rows.keys() if rows is Dictionary else range(rows.size()) if rows is Array else []


## Compares two values that may have different types, which would be an error with [code]==[/code].
static func is_equal(one: Variant, other: Variant) -> bool:
	return typeof(one) == typeof(other) and one == other


static func snapshot(value: Variant) -> Variant:
	return value.duplicate(true) if value is Dictionary or value is Array else value


## Copies a row and its nested structs, which [code]shape[/code] lists. The copy shares the row's maps and lists.
static func copy_structs(row: Variant, shape: Dictionary) -> Variant:
	if row is not Dictionary:
		return row
	var copy: Dictionary = row.duplicate()
	for name: String in shape:
		if copy.has(name):
			copy[name] = copy_structs(copy[name], shape[name])
	return copy


## Copies [code]from[/code] into [code]to[/code], and returns [code]to[/code]. Its nested structs are updated in place,
## while maps and lists are shared with [code]from[/code].
static func assign_structs(to: Dictionary, from: Dictionary, shape: Dictionary) -> Dictionary:
	_keep_keys_of(to, from)
	for name: String in from:
		if shape.has(name) and from[name] is Dictionary:
			to[name] = assign_structs(to[name] if to.get(name) is Dictionary else {}, from[name], shape[name])
		else:
			to[name] = from[name]
	return to


## Deep-copies [code]from[/code] into [code]to[/code], and returns the result. Existing objects are updated in place
## where possible.
static func assign_all(to: Variant, from: Variant) -> Variant:
	if to is Dictionary and from is Dictionary:
		_keep_keys_of(to, from)
		for key: Variant in from:
			to[key] = assign_all(to.get(key), from[key])
	elif to is Array and from is Array:
		to.resize(from.size())
		for at: int in from.size():
			to[at] = assign_all(to[at], from[at])
	else:
		return snapshot(from)
	return to


static func _keep_keys_of(to: Dictionary, from: Dictionary) -> void:
	if not from.has_all(to.keys()):
		for key: Variant in to.keys():
			if not from.has(key):
				to.erase(key)

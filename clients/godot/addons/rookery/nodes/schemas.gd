@tool
extends RefCounted
## Gives the editor the schemas of the game's synced state, read from the classes that [code]rookery sdk --lang
## gdscript[/code] generates.

const _Layout := preload("../state/layout.gd")
const _Table := preload("../state/table.gd")

const MISSING := "The names cannot be checked without the state's classes. Run `rookery sdk --lang gdscript`."


## Returns the tables of all schemas in the project.
static func tables() -> Array[_Table]:
	var found: Array[_Table] = []
	for global in ProjectSettings.get_global_class_list():
		if global.base != &"RookeryView" or not ResourceLoader.exists(global.path):
			continue
		var schema: Variant = (load(global.path) as Script).get_script_constant_map().get("SCHEMA")
		if schema is String:
			found.append_array(_Layout.new(schema).tables)
	return found


## Returns the names of the tables for which `fits` is true.
static func names(all: Array[_Table], fits: Callable) -> PackedStringArray:
	var found := PackedStringArray()
	for table in all:
		if table.path and fits.call(table) and table.name not in found:
			found.append(table.name)
	return found


## Returns the names of the fields in a table's rows. Those in a struct have dots.
static func fields(all: Array[_Table], name: String) -> PackedStringArray:
	var found := PackedStringArray()
	for table in all:
		if table.name != name:
			continue
		for leaf in table.leaves():
			if leaf[1] and ".".join(leaf[1]) not in found:
				found.append(".".join(leaf[1]))
	return found


## Corrects the spelling of [code]name[/code]: returns the entry of [code]known[/code] that differs only in letter case,
## spaces and underscores, if there is exactly one. Otherwise returns [code]name[/code].
static func spelled(name: String, known: PackedStringArray) -> String:
	if name in known:
		return name
	var alike := Array(known).filter(func(other: String) -> bool: return _plain(other) == _plain(name))
	return alike[0] if alike.size() == 1 else name


## Returns a warning unless `name` is one of `known`. `what` is a noun such as "field".
static func check(name: String, known: PackedStringArray, what: String) -> PackedStringArray:
	if spelled(name, known) in known:
		return []
	var choice := "The state has: %s." % ", ".join(known) if known else "The state has none."
	return ['There is no %s "%s". %s' % [what, name, choice] if name else "Choose a %s. %s" % [what, choice]]


static func _plain(name: String) -> String:
	return name.to_lower().replace("_", "").replace(" ", "")

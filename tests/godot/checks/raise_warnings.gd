extends SceneTree
## Writes an `override.cfg` that turns every enabled GDScript warning into an error, in add-ons too.

const PREFIX := "debug/gdscript/warnings/"
const WARN := 1
const ERROR := 2


func _initialize() -> void:
	var config := ConfigFile.new()
	for setting in ProjectSettings.get_property_list():
		var path: String = setting.name
		if path.begins_with(PREFIX) and setting.type == TYPE_INT and ProjectSettings.get_setting(path) == WARN:
			config.set_value("debug", path.trim_prefix("debug/"), ERROR)
	# The first is the setting up to Godot 4.5, and the second its successor.
	config.set_value("debug", "gdscript/warnings/exclude_addons", false)
	config.set_value("debug", "gdscript/warnings/directory_rules", {})
	quit(config.save("res://override.cfg"))

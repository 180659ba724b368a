extends "case.gd"
## Checks that no type of the add-on has a name that a game may use. A game's `class_name Entity` hides a script's own
## type of that name, and the script then does not compile.


func test_no_type_of_the_addon_has_a_name_that_a_game_may_use() -> void:
	var folders := ["res://addons/rookery"]
	var declaration := RegEx.create_from_string("(?m)^\\s*(?:const (?=\\w+ := preload)|class |class_name |enum )(\\w+)")
	while folders:
		var folder: String = folders.pop_back()
		folders.append_array(Array(DirAccess.get_directories_at(folder)).map(folder.path_join))
		for file in DirAccess.get_files_at(folder):
			var text := FileAccess.get_file_as_string(folder.path_join(file)) if file.ends_with(".gd") else ""
			for found in declaration.search_all(text):
				var type := found.get_string(1)
				# A public enum is safe while no annotation names it without its class.
				var is_public := (
					found.get_string().contains("enum")
					and not RegEx.create_from_string("(:|->) %s\\b(?!\\.)" % type).search(text)
				)
				check(type.begins_with("_") or type.begins_with("Rookery") or is_public, "%s has %s" % [file, type])

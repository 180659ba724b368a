extends SceneTree
## Loads every script, scene and resource, so that the engine reports their errors. An import does not compile them.


func _initialize() -> void:
	quit(0 if _load_below("res://") > 0 else 1)


## Loads every script, shader, scene and resource below `folder`, and returns how many were loaded.
func _load_below(folder: String) -> int:
	var count := 0
	for file in DirAccess.get_files_at(folder):
		if file.get_extension() in ["gd", "gdshader", "tres", "tscn"] and load(folder.path_join(file)):
			count += 1
	for below in DirAccess.get_directories_at(folder):
		count += _load_below(folder.path_join(below))
	return count

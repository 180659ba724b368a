extends SceneTree
## Runs the files `*_test.gd` below this folder, or those whose path has one of the arguments after `--`.
## An error of a script does not fail the run: `scripts/checks/godot` looks for those in the output.

const Case := preload("case.gd")


func _initialize() -> void:
	await process_frame
	var passed := 0
	var failed := 0
	for path in _files("res://tests"):
		var script: GDScript = load(path)
		if not script or not script.can_instantiate():
			print("FAIL %s does not compile" % path)
			failed += 1
			continue
		for method in script.get_script_method_list():
			if not method.name.begins_with("test_"):
				continue
			if await _passes(script, method.name):
				passed += 1
			else:
				failed += 1
	print("%d passed, %d failed" % [passed, failed])
	quit(1 if failed > 0 or passed == 0 else 0)


func _passes(script: GDScript, method: String) -> bool:
	var case: Case = script.new()
	root.add_child(case)
	await case.call(method)
	var failures := case.failures
	if case.checks == 0:
		failures.append("it checks nothing")
	print("%s %s (%d checks)" % ["FAIL" if failures else "ok  ", method.trim_prefix("test_"), case.checks])
	for failure: String in failures.slice(0, 5):
		print("     ", failure)
	case.queue_free()
	await process_frame
	return failures.is_empty()


func _files(folder: String) -> Array[String]:
	var wanted := Array(OS.get_cmdline_user_args())
	var found: Array[String] = []
	for file in DirAccess.get_files_at(folder):
		var path := folder.path_join(file)
		if file.ends_with("_test.gd") and (wanted.is_empty() or wanted.any(path.contains)):
			found.append(path)
	for below in DirAccess.get_directories_at(folder):
		found.append_array(_files(folder.path_join(below)))
	return found

extends SceneTree
## Makes the same steps in TypeScript and in GDScript, and names the first difference.
##
##     godot --headless --path godot -s tests/same_steps.gd
##
## It runs `rookery` from the PATH, or the program that the variable ROOKERY_BIN names.


func _initialize() -> void:
	var program := OS.get_environment("ROOKERY_BIN") if OS.has_environment("ROOKERY_BIN") else "rookery"
	var file := ProjectSettings.globalize_path("res://").path_join("../steps.ts").simplify_path()
	var output := [""]
	var code := OS.execute(program, ["test", file], output, true)
	var steps := []
	var other_lines := PackedStringArray()
	for line in str(output[-1]).split("\n"):
		if line.begins_with("step {"):
			steps.append(JSON.parse_string(line.trim_prefix("step ")))
		else:
			other_lines.append(line)
	var fault := "`%s test %s` has failed.\n%s" % [program, file, "\n".join(other_lines)]
	if code == 0:
		fault = RookerySteps.first_difference(GameState.SCHEMA, "racers", Driving.drive, steps)
	print(fault if fault else "All %d steps are the same in TypeScript and GDScript." % steps.size())
	quit(1 if fault else 0)

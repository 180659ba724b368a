extends "../tests/run.gd"
## Runs the tests that need real nodes. `tests/godot/client.mjs` starts those, and names them in the environment.


func _files(_folder: String) -> Array[String]:
	return super("res://live")

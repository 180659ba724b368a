@tool
class_name RookeryPredictor
extends RookeryFollower
## Sends the player's inputs at the match's pace, and moves their own row at once instead of a round trip later.
##
## Its [member controller] has two functions. [code]read_input(row)[/code] returns the input for one step, or null for
## none. [code]step(row, input)[/code] changes the row exactly as the match logic does. A [RookeryBinder] then shows the
## predicted row, and smooths out the server's corrections. [codeblock] func read_input(_row: Dictionary) -> Variant:
## return {"type": "move", "dx": Input.get_axis("ui_left", "ui_right")}
##
## func step(row: Dictionary, input: Dictionary) -> void:
##     row.x += 5.0 * input.dx
## [/codeblock]
## Compute with [float]. A [Vector2] has only 32 bits, and would differ from the server.

## The node that implements the input function and the step function. Default: the predictor's parent.
@export var controller: Node:
	set(node):
		controller = node
		update_configuration_warnings()
## The name of the function that returns an input.
@export var input_function := &"read_input":
	set(function):
		input_function = function
		update_configuration_warnings()
## The name of the function that applies an input to the row.
@export var step_function := &"step":
	set(function):
		step_function = function
		update_configuration_warnings()
## How many inputs are sent per second. 0 means the match's tick rate, which a paced match requires.
@export_range(0.0, 240.0) var inputs_per_second := 0.0

## The active prediction, which also counts predictions and mispredictions, or null.
var prediction: RookeryPrediction

var _read_input: Callable


func _init() -> void:
	# After the client has read the network, and before anything is drawn.
	process_priority = -300


func _fits(candidate: _Table) -> bool:
	return candidate.parent == 0 and candidate.is_struct and candidate.key in ["seat", "int"]


func _check_scene() -> PackedStringArray:
	var faults := PackedStringArray()
	var node := controller if controller else get_parent()
	var script: Script = node.get_script() if node else null
	var methods := script.get_script_method_list() if script else []
	for wanted: Array in [[input_function, 1, "row"], [step_function, 2, "row, input"]]:
		var fits := func(method: Dictionary) -> bool:
			var count: int = method.args.size()
			return method.name == wanted[0] and count >= wanted[1] and count - method.default_args.size() <= wanted[1]
		if node and not methods.any(fits):
			faults.append('The node "%s" needs the function %s(%s).' % [node.name, wanted[0], wanted[2]])
	return faults


func _check_names(tables: Array[_Table]) -> PackedStringArray:
	return _Schemas.check(table, _Schemas.names(tables, _fits), "top-level map of structs by seat")


func _begin(is_valid: bool) -> void:
	if is_valid and not prediction:
		var node := controller if controller else get_parent()
		_read_input = Callable(node, input_function)
		prediction = _world.predict(_table(), Callable(node, step_function), inputs_per_second)


func _work() -> void:
	if prediction and _read_input.is_valid():
		prediction.advance(_read_input)


func _end() -> void:
	if prediction:
		prediction.stop()
		prediction = null

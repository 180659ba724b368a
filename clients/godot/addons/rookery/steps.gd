class_name RookerySteps
extends RefCounted
## Compares a step function in GDScript with the one of the match logic.
##
## Prediction needs the two to agree. [code]tests/same_steps.gd[/code] of a new game shows how to use this class.

const _Layout := preload("state/layout.gd")
const _Paths := preload("state/paths.gd")


## Checks a GDScript step function against steps recorded from the match logic. Returns a description of the first
## difference, or an empty string.[br] [param schema] is [code]GameState.SCHEMA[/code]. Each of [param steps] is a
## dictionary with a row of [param table] [code]before[/code] the step, the [code]input[/code], and the row
## [code]after[/code] it. The fields of a row and of its structs are compared, but not its lists, maps and sets.
static func first_difference(schema: String, table: String, step: Callable, steps: Array) -> String:
	var found := _Layout.new(schema).find(table)
	if not found or not found.is_struct:
		return 'The state has no table of structs "%s".' % table
	if steps.is_empty():
		return "There are no steps to compare."
	for at in steps.size():
		var before: Dictionary = found.rounded(steps[at].before.duplicate(true))
		var expected: Dictionary = found.rounded(steps[at].after.duplicate(true))
		var row := before.duplicate(true)
		step.call(row, steps[at].input)
		found.rounded(row)
		for leaf in found.leaves():
			var ours: Variant = _Paths.read(row, leaf[1])
			var theirs: Variant = _Paths.read(expected, leaf[1])
			if not _Paths.is_equal(ours, theirs):
				var facts := [at + 1, ".".join(leaf[1]), ours, theirs, before, steps[at].input]
				return 'Step %d: "%s" is %s in GDScript, and %s in the match.\n  row:   %s\n  input: %s' % facts
	return ""

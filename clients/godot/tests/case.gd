extends Node
## The base class of a test file. `run.gd` calls each of its methods whose name begins with `test_`.

var failures: Array[String] = []
var checks := 0


func check(is_true: bool, what: String) -> bool:
	checks += 1
	if not is_true:
		failures.append(what)
	return is_true


## Checks that two values are equal as in JSON, where 1 equals 1.0. Floats may differ by a relative error of `slack`.
func check_equal(actual: Variant, expected: Variant, what := "", slack := 0.0) -> bool:
	if are_equal(actual, expected, slack):
		return check(true, what)
	return check(false, "%s\n     got: %s\nexpected: %s" % [what, str(actual).left(2000), str(expected).left(2000)])


static func are_equal(one: Variant, other: Variant, slack := 0.0) -> bool:
	if (one is int or one is float) and (other is int or other is float):
		return one == other or absf(one - other) <= slack * maxf(1.0, absf(other))
	if one is Array and other is Array:
		var same := func(at: int) -> bool: return are_equal(one[at], other[at], slack)
		return one.size() == other.size() and range(one.size()).all(same)
	if one is Dictionary and other is Dictionary:
		var same := func(key: Variant) -> bool: return other.has(key) and are_equal(one[key], other[key], slack)
		return one.size() == other.size() and one.keys().all(same)
	if one is StringName or other is StringName:
		return str(one) == str(other)
	return typeof(one) == typeof(other) and one == other


## Returns the path of a file of the repository.
static func in_repository(path: String) -> String:
	return ProjectSettings.globalize_path("res://").path_join("../..").path_join(path).simplify_path()

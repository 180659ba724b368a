extends "../case.gd"

const Places := preload("res://addons/rookery/session/places.gd")


## Account calls with a fake transport, in which every node gives the same answer.
class Calls:
	extends "res://addons/rookery/driver/account_calls.gd"

	var asked := 0
	var status := 200
	var said := {}

	func _post_at(place: String, path: String, _body: Dictionary, _token: String) -> Dictionary:
		asked += 1
		return _read(place, path, status, JSON.stringify(said).to_utf8_buffer())


func test_json_of_a_portal_passes_for_no_erasure_or_export() -> void:
	for path: String in ["erase", "export"]:
		check_equal((await _calls(200, {"captive": true}).post(path, {})).get("code"), "network", path)
		check_equal((await _calls(200, {"player": "p"}).post(path, {})).type, "answer", path)


func test_a_reset_goes_to_the_next_node_only_if_its_code_is_unused() -> void:
	var cases := [
		[{"code": "internal"}, 1],
		[{"code": "unavailable"}, 1],
		[{"code": "unavailable", "details": {"retry_ms": 90_000}}, 2],
		[{"code": "not_ready"}, 2],
		[{"code": "draining"}, 2],
	]
	for case: Array in cases:
		var calls := _calls(503, case[0])
		check_equal((await calls.post("reset", {})).code, case[0].code)
		check_equal(calls.asked, case[1], str(case[0]))


func _calls(status: int, said: Dictionary) -> Calls:
	var calls := Calls.new(null, Places.new("http://one.test"), null)
	calls.places.learn(["http://two.test"])
	calls.status = status
	calls.said = said
	return calls

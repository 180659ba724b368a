extends "../case.gd"

const AccountStore := preload("res://addons/rookery/driver/account_store.gd")
const InstanceSlot := preload("res://addons/rookery/driver/instance_slot.gd")
const Places := preload("res://addons/rookery/session/places.gd")


func test_a_typed_address_becomes_a_place() -> void:
	var cases := {
		" HTTP://LocalHost:7700/ ": "http://localhost:7700",
		"wss://play.example.net:443/Game/v1/ws": "https://play.example.net/Game",
		"https://play.example.net/index.html?room=1": "https://play.example.net",
		"play.example.net": "https://play.example.net",
		"play.example.net:7700": "http://play.example.net:7700",
		"192.168.1.5": "http://192.168.1.5",
		"[::1]:7700": "http://[::1]:7700",
		"": "",
		"two words": "",
		"ftp://example.net": "",
		"http://example.net:port": "",
	}
	for typed: String in cases:
		check_equal(Places.normalize(typed), cases[typed], typed)


func test_nodes_are_named_as_the_client_can_reach_them() -> void:
	var nodes := ["http://10.0.0.2:7700", "https://127.0.0.1:7710"]
	check_equal(Places.new("https://example.net").reachable(nodes), ["https://example.net:7710"])
	check_equal(Places.new("http://example.net", false).reachable(nodes), [])


func test_an_account_is_kept_for_its_server_and_profile() -> void:
	var profile := "a/test %d" % randi()
	var account := {"player": "p", "access_token": "a", "refresh_token": "r"}
	var store := AccountStore.new("http://one.test", profile, true)
	store.put(account)
	check_equal(AccountStore.new("http://one.test", profile, true).first(), account)
	check_equal(AccountStore.new("http://two.test", profile, true).first(), {})
	check_equal(AccountStore.new("http://one.test", profile + "!", true).first(), {})
	store.swap({"player": "p", "refresh_token": "older"}, {})
	check_equal(store.first(), account, "newer tokens stay")
	store.swap(account, {})
	check_equal(store.first(), {})


func test_the_lowest_free_slot_is_taken() -> void:
	var first := InstanceSlot.new()
	var second := InstanceSlot.new()
	var number := first.number
	check(number > 0 and second.number > number, "two slots differ")
	first = null
	check_equal(InstanceSlot.new().number, number)


func test_a_call_outside_of_the_tree_fails() -> void:
	var client := RookeryClient.new()
	var result := await client.sign_in_guest()
	check_equal([result.ok, result.code], [false, "offline"])
	client.free()

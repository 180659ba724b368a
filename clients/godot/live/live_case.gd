extends "../tests/case.gd"
## The base of the tests against real nodes.

var urls := OS.get_environment("ROOKERY_TEST_URLS").split(",")
## The codes of the errors that the clients have reported outside of any call.
var reported: Array[String] = []


func new_client(url := urls[0]) -> RookeryClient:
	var client := RookeryClient.new()
	client.url = url
	client.remembers_sign_in = false
	client.error_reported.connect(func(error: RookeryResult) -> void: reported.append(error.code))
	add_child(client)
	return client


func guest(guest_name := "", url := urls[0]) -> RookeryClient:
	var client := new_client(url)
	succeeds(await client.sign_in_guest(guest_name))
	return client


func succeeds(result: RookeryResult) -> RookeryResult:
	check(result.ok, str(result))
	return result


func fails(result: RookeryResult, code: String) -> RookeryResult:
	check_equal(result.code, code, str(result))
	return result


func eventually(what: String, is_true: Callable) -> void:
	var until := Time.get_ticks_msec() + 20_000
	while not is_true.call() and Time.get_ticks_msec() < until:
		await get_tree().process_frame
	check(is_true.call(), "waited in vain until " + what)


## Records a signal: returns an array to which the first argument of each emission is appended.
func record(source: Signal, arguments := 1) -> Array:
	var heard := []
	var note := func(first: Variant) -> void: heard.append(first)
	source.connect(note.unbind(arguments - 1) if arguments > 1 else note)
	return heard


## Starts a call, and returns an array that gets its result.
func start(work: Callable) -> Array:
	var results := []
	var run := func() -> void: results.append(await work.call())
	run.call()
	return results


## Asks the test runner, [code]tests/godot/client.mjs[/code], to act on the cluster, by printing a command for it.
func order(words: String) -> void:
	print("@", words)

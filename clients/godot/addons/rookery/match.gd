class_name RookeryMatch
extends RefCounted
## A match that the player has joined. It stays the same object when the connection or the node changes.
##
## Get one from [method RookeryClient.quick], [method RookeryClient.join], [method RookeryClient.create] or
## [method RookeryClient.queue]. Its signals begin in the frame after that call has returned, so handlers that are
## connected right away, or by a scene that is changed to right away, miss nothing.

## The match logic has sent a message. Each arrives once and in order.
signal data_received(data: Variant)
## A published value has changed. [param value] is [code]null[/code] if it was removed.
signal value_changed(key: String, value: Variant)
## A player has joined. The dictionary is the one in [member players].
signal player_joined(player: Dictionary)
## A player has given up or lost their seat.
signal player_left(player: Dictionary)
## Players have joined, left, disconnected or reconnected. [param change] has the lists [code]joined[/code],
## [code]left[/code], [code]away[/code] and [code]back[/code].
signal players_changed(change: Dictionary)
## Emitted when the match pauses, with the reason in [param why], and with an empty string when it resumes. See [member
## waiting].
signal waiting_changed(why: String)
## Missed messages are no longer available: discard what you have built from them. The published values come again.
signal reset
## The player has come back after the grace period, so [member seat] is new. It follows [signal reset].
signal reseated(previous_seat: int)
## The player was transferred to another match, which this object now represents.
signal moved
## The match is over for this client. [param why] is [code]ended[/code] with the match's [param result],
## [code]failed[/code], [code]lost[/code], [code]kicked[/code], [code]replaced[/code], [code]refused[/code] or
## [code]left[/code].
signal over(why: String, result: Variant)

signal _finished

const _Driver := preload("driver/driver.gd")
const _Json := preload("driver/json.gd")
const _Refusal := preload("session/refusal.gd")

# Inputs fail in these ways when a match ends or moves, which the game hears by signals.
const _EXPECTED: Array[String] = ["match.closed", "match.not_joined", "connection_lost", "offline"]
# The other clients keep as many.
const _UNHEARD_MAX := 4096

## The match's id.
var id := ""
## The name of the match's module.
var module := ""
## The room code, if this client has created the match with one.
var code := ""
## This player's seat.
var seat := 0
## The match's tick rate in ticks per second, or 0 if it does not tick.
var tick_hz := 0.0
## Whether the module has synced state, which [member world] shows.
var is_synced := false
## Whether the player had the seat before the call, so that the match logic's [code]join[/code] did not run.
var is_rejoined := false
## Whether the match is over for this client.
var is_over := false
## Why the match is paused: [code]owner[/code], [code]backup[/code], [code]store[/code] or [code]parked[/code].
## Empty while it runs.
var waiting := ""
## The players by seat. Each has [code]seat[/code], [code]player[/code], [code]role[/code] and perhaps
## [code]name[/code].
var players := {}
## The values that the match publishes, by key.
var values := {}
## The match's synced state.
var world: RookeryWorld

var _driver: _Driver
var _key: int
var _is_binary := false
## The events whose signals have not been emitted yet. [code]players[/code] and [code]values[/code] are updated when a
## signal is emitted, but [code]world[/code] is updated immediately.
var _held: Array[Dictionary] = []
var _is_held := true
## The messages that wait for the first handler of [signal data_received]. Null once there has been one, or too many
## have come.
var _unheard: Variant = []
var _end := {}
## The seat number that was last reported to the game.
var _told_seat := 0


func _init(driver: _Driver, joined: Dictionary) -> void:
	_driver = driver
	_key = joined.seat_key
	is_rejoined = joined.get("rejoined") == true
	_sit(joined)
	_told_seat = seat
	players = _by_seat(joined.players)
	world = RookeryWorld.new(driver.receiver)
	world._submitted.connect(_submit)
	world._seat(id, seat, tick_hz)


## Sends an input: numbers, texts, booleans, arrays and dictionaries, or bytes for a binary module. The match applies
## it once and in order, also across reconnects. Await the call only if you want to know when it has been applied.
func send(data: Variant) -> RookeryResult:
	var outcome := _refusal_of(data)
	if outcome:
		await (Engine.get_main_loop() as SceneTree).process_frame
	else:
		world._check_numbers(data)
		var input := {"type": "send", "seat": _key, "input": {"data": _Json.copy(data)}, "keeps": self}
		outcome = await _driver.outcome_of(input)
	return RookeryResult._of("send", outcome, "", _EXPECTED)


## Sends an input that supersedes earlier ones of the same [param name], such as a steering direction. Without a
## connection only the newest is kept. It may be applied twice.
func send_latest(name: String, data: Variant) -> void:
	var refusal := _refusal_of(data)
	if refusal.is_empty():
		world._check_numbers(data)
		_driver.feed({"type": "latest", "seat": _key, "name": name, "data": _Json.copy(data)})
	elif not is_over:
		_driver.report(refusal)


## Gives up the seat. The match is over for this client at once, and the call returns when the server knows it.
func leave() -> RookeryResult:
	return await _exit("leave")


## Stops following the match and keeps the seat, which counts as away until [method RookeryClient.join] takes it again.
## The match is over for this client at once, as after [method leave].
func detach() -> RookeryResult:
	return await _exit("detach")


func _exit(what: String) -> RookeryResult:
	if is_over:
		return RookeryResult._of(what, {"type": "done"})
	var input := {"type": "leave", "seat": _key, "detach": what == "detach", "keeps": self}
	var outcome := await _driver.waits.outcome_of(_begin_leave.bind(input))
	if outcome.type == "error" and outcome.code != "aborted":
		# The session goes on trying by itself.
		_driver.feed({"type": "leave", "seat": _key, "call": 0, "detach": what == "detach"})
	return RookeryResult._of(what, outcome)


func _begin_leave(then: Callable, input: Dictionary) -> void:
	_driver.ask(then, input)
	_held.clear()
	_is_held = true
	_hear({"is": "over", "why": "left", "result": null})


func _refusal_of(data: Variant) -> Dictionary:
	if is_over:
		return _Refusal.error("match.closed", "the match is over")
	if _is_binary and data is not PackedByteArray:
		return _Refusal.error("bad_message", "the module is binary, and takes only a PackedByteArray")
	var objection := _Json.objection(data)
	return _Refusal.error("bad_message", objection) if objection else {}


func _submit(input: Dictionary, settled: Callable) -> void:
	# No seat has the key 0, so the session refuses the input.
	_driver.ask(_settle.bind(settled), {"type": "send", "seat": 0 if is_over else _key, "input": input})


func _settle(outcome: Dictionary, settled: Callable) -> void:
	if outcome.type == "error" and outcome.code not in _EXPECTED:
		_driver.report(outcome)
	if settled.is_valid():
		settled.call(outcome.type != "error")


func _awaits_view() -> bool:
	return (is_synced or _driver.receiver.has(id)) and not world.is_ready


func _hold() -> void:
	_is_held = true


func _release() -> void:
	if _unheard:
		_tell_unheard()
	while _held:
		_tell(_held.pop_front())
	_is_held = false


func _is_silent() -> bool:
	return is_over and _held.is_empty()


func _hear(event: Dictionary, is_told := true) -> void:
	if is_over:
		return
	match event["is"]:
		"seated":
			_sit(event.joined)
			world._seat(id, seat, tick_hz)
		"moved":
			_sit(event.joined)
			code = ""
			world._move(id, seat, tick_hz, is_synced)
		"reset":
			world._reset()
		"over":
			is_over = true
			_end = {"why": event.why, "result": event.result}
			world._close()
			_finished.emit()
	if is_told and _is_held:
		_held.append(event)
	elif is_told:
		_tell(event)


func _tell(event: Dictionary) -> void:
	if _unheard and event["is"] in ["reset", "moved"]:
		_unheard = []
	match event["is"]:
		"data" when _unheard != null:
			_unheard.append(event.data)
			_tell_unheard()
		"data":
			data_received.emit(event.data)
		"value" when event.isRemoved:
			values.erase(event.key)
			value_changed.emit(event.key, null)
		"value":
			values[event.key] = event.value
			value_changed.emit(event.key, event.value)
		"players":
			_change_players(event.change)
		"waiting":
			waiting = event.why if event.why else ""
			waiting_changed.emit(waiting)
		"seated":
			_replace_players(event.joined.players)
		"reset":
			_tell_reset(event)
		"moved":
			_told_seat = event.joined.seat
			_replace_players(event.joined.players)
			_clear_values()
			moved.emit()
		"over":
			over.emit(event.why, event.result)


func _tell_unheard() -> void:
	var early: Array = _unheard
	if data_received.get_connections():
		_unheard = null
		for data: Variant in early:
			if _end.get("why") != "left":
				data_received.emit(data)
	elif early.size() > _UNHEARD_MAX:
		_unheard = null


func _tell_reset(event: Dictionary) -> void:
	if event.has("players"):
		_replace_players(event.players)
	reset.emit()
	_clear_values()
	if _told_seat != seat:
		var previous := _told_seat
		_told_seat = seat
		reseated.emit(previous)


func _sit(joined: Dictionary) -> void:
	id = joined["match"]
	module = joined.module
	seat = joined.seat
	tick_hz = joined.tick_hz
	_is_binary = joined.get("codec") == "binary"
	is_synced = joined.get("synced") == true


func _clear_values() -> void:
	for key: String in values.keys():
		values.erase(key)
		value_changed.emit(key, null)


func _change_players(change: Dictionary) -> void:
	var new := (change.joined as Array).filter(_is_missing.bind(players))
	players.merge(_by_seat(change.joined), true)
	var gone: Array[Dictionary] = []
	for departure: Dictionary in change.left:
		if players.has(departure.seat):
			gone.append(players[departure.seat])
			players.erase(departure.seat)
	for player: Dictionary in new:
		player_joined.emit(player)
	for player in gone:
		player_left.emit(player)
	players_changed.emit(change)


# Tells how the players differ after a gap. Why the others have left is not known.
func _replace_players(list: Array) -> void:
	var next := _by_seat(list)
	var new := list.filter(_is_missing.bind(players))
	var gone := players.values().filter(_is_missing.bind(next))
	players = next
	for player: Dictionary in gone:
		player_left.emit(player)
	for player: Dictionary in new:
		player_joined.emit(player)
	if new or gone:
		var left := gone.map(func(player: Dictionary) -> Dictionary: return {"seat": player.seat, "reason": "left"})
		players_changed.emit({"joined": new, "left": left, "away": [], "back": []})


func _is_missing(player: Dictionary, among: Dictionary) -> bool:
	return among.get(player.seat, {}).get("player") != player.player


static func _by_seat(list: Array) -> Dictionary:
	var seated := {}
	for player: Dictionary in list:
		seated[player.seat] = player
	return seated

extends RefCounted
## Tracks the matches that the player has joined: creates their [code]RookeryMatch[/code] objects, and delivers their
## events.

signal current_changed

const _Driver := preload("driver.gd")
const _Refusal := preload("../session/refusal.gd")
const _Waits := preload("waits.gd")

## The match that was joined last and is not over.
var current: RookeryMatch

var _driver: _Driver
## The matches that are not over, by the key of their seat.
var _seated := {}
## The matches that were returned to the game, the latest last. Each stays until it has emitted its last signal.
var _given: Array[RookeryMatch] = []


func _init(driver: _Driver) -> void:
	_driver = driver
	driver.match_told.connect(_hear)


## Sends a request that grants a seat. Returns the answer with its [code]game_match[/code], or an [code]error[/code]
## message. For a match with synced state, it waits for the first full snapshot.
func join(type: String, fields: Dictionary, code := "") -> Dictionary:
	var answer := await _driver.request(type, fields)
	if answer.type == "error":
		return answer
	var game_match: RookeryMatch = _seated.get(answer.seat_key)
	if game_match and not game_match.is_over:
		# One object stands for the seat, so one `leave` must give it up.
		_driver.feed({"type": "leave", "seat": answer.seat_key, "call": 0})
	else:
		game_match = RookeryMatch.new(_driver, answer)
		game_match._finished.connect(_forget.bind(answer.seat_key))
		_seated[answer.seat_key] = game_match
	if code:
		game_match.code = code
	while game_match._awaits_view() and not game_match.is_over:
		if not await _driver.waits.frame():
			break
	if _driver.waits.is_closed:
		return _Waits.aborted()
	if game_match._awaits_view():
		return _Refusal.error("match.closed", "the match was over before its first view", game_match._end)
	_given.erase(game_match)
	_given.append(game_match)
	game_match._hold()
	_choose_current()
	return {"type": answer.type, "game_match": game_match}


## Emits the signals that were held back so that the code that awaited a join could connect its handlers first.
func poll() -> void:
	for game_match: RookeryMatch in _given.duplicate():
		game_match._release()
		if game_match._is_silent():
			_given.erase(game_match)


## Ends all matches for this client without notifying the server. [code]is_told[/code] decides whether signals are
## emitted.
func abandon(is_told: bool) -> void:
	set_block_signals(not is_told)
	for game_match: RookeryMatch in _seated.values():
		game_match._hear({"is": "over", "why": "left", "result": null}, is_told)
	set_block_signals(false)
	if is_told:
		poll()
	_given.clear()


func _hear(key: int, event: Dictionary) -> void:
	var game_match: RookeryMatch = _seated.get(key)
	# A session that was not closed by the game has lost its seats.
	if event.get("why") == "left" and _driver.link == "offline" and _driver.why_offline.get("code") != "offline":
		event["why"] = "lost"
	if game_match:
		game_match._hear(event)


func _forget(key: int) -> void:
	_seated.erase(key)
	_choose_current()


func _choose_current() -> void:
	var latest: RookeryMatch = null
	for game_match in _given:
		if not game_match.is_over:
			latest = game_match
	if latest != current:
		current = latest
		current_changed.emit()

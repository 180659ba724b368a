extends RefCounted
## State shared by the parts of a session: the time of the current step, the effects that it produces, and the requests
## that await an answer on the current connection.

const _Link := preload("link.gd")
const _ServerClock := preload("server_clock.gd")

var now := 0.0
var effects: Array[Dictionary] = []
var link: _Link
var clock: _ServerClock
var last_id := 0
## The unanswered requests by id. Each has its [code]message[/code], [code]sent_at[/code], the callback
## [code]hear[/code], and [code]asker[/code], a reference that keeps the callback's object alive.
var asked := {}
## When to reopen the session because the server has not yet decided the outcome of a player's transfer. INF if not
## scheduled.
var open_again_at := INF


func _init(session_link: _Link, server_clock: _ServerClock) -> void:
	link = session_link
	clock = server_clock


## Sends a request on the open connection. `hear` gets the answer, unless the connection ends first.
func ask(message: Dictionary, hear := Callable(), asker: RefCounted = null) -> void:
	last_id += 1
	asked[last_id] = {"message": message, "sent_at": now, "hear": hear, "asker": asker}
	if message.type == "session.ping":
		clock.pinged(now)
	link.asked(now)
	effects.append({"do": "say", "socket": link.socket, "message": message.merged({"id": last_id}, true)})


## Passes an answer to the callback of the request with this id.
func answered(id: int, answer: Dictionary) -> void:
	var request: Dictionary = asked.get(id, {})
	if not asked.erase(id):
		return
	if answer.type == "session.opened":
		clock.opened(now)
	if answer.type in ["session.opened", "session.pong"] and answer.get("now") != null:
		clock.heard(now, request.sent_at, answer.now)
	if request.hear.is_valid():
		request.hear.call(answer)


## Sends a compact (binary) input frame, which gets no response.
func write(frame: PackedByteArray) -> void:
	link.asked(now)
	effects.append({"do": "write", "frame": frame})


## Completes one of the game's calls: successfully, or with the error [code]refusal[/code].
func settle(call_id: int, refusal := {}) -> void:
	if refusal:
		effects.append({"do": "refuse", "call": call_id, "refusal": refusal})
	else:
		effects.append({"do": "answer", "call": call_id, "answer": null})


## Passes a message to the game as a push, unrelated to any call.
func report(message: Dictionary) -> void:
	effects.append({"do": "push", "message": message})


## Closes the current socket, and forgets its unanswered requests.
func hang_up() -> void:
	effects.append({"do": "close", "socket": link.socket})
	asked.clear()
	open_again_at = INF

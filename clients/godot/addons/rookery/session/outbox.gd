extends RefCounted
## What the parts of a session share: the time of the step, its effects, and the requests that await an answer on the
## current connection.

const _Link := preload("link.gd")
const _ServerClock := preload("server_clock.gd")

var now := 0.0
var effects: Array[Dictionary] = []
var link: _Link
var clock: _ServerClock
var last_id := 0
## By id: the `message`, its `sent_at`, the callable `hear`, and the `asker` that it keeps alive.
var asked := {}
## When the session is opened again, because the server has not decided where a player goes.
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


## Gives an answer to the part that has asked.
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


## Sends a compact input, which nothing answers.
func write(frame: PackedByteArray) -> void:
	link.asked(now)
	effects.append({"do": "write", "frame": frame})


## Ends a call of the game, with a refusal if there is one.
func settle(call_id: int, refusal := {}) -> void:
	if refusal:
		effects.append({"do": "refuse", "call": call_id, "refusal": refusal})
	else:
		effects.append({"do": "answer", "call": call_id, "answer": null})


## Tells the game something that belongs to no call.
func report(message: Dictionary) -> void:
	effects.append({"do": "push", "message": message})


## Closes the current socket, whose answers will not come.
func hang_up() -> void:
	effects.append({"do": "close", "socket": link.socket})
	asked.clear()
	open_again_at = INF

extends RefCounted
## Tracks the player's matchmaking tickets. A player has at most one per queue, so a second call for a queue replaces
## the first.

const _Driver := preload("driver.gd")
const _Matches := preload("matches.gd")
const _Refusal := preload("../session/refusal.gd")
const _Waits := preload("waits.gd")

# How often a match that is `unavailable` is asked for its reserved seat. The other players wait for this one.
const _JOIN_TRIES := 3

var _driver: _Driver
var _matches: _Matches
var _entries: Array[_Entry] = []


class _Entry:
	var queue: String
	## Extra fields for the request that joins the formed match, such as [code]ctx[/code].
	var how := {}
	## The ticket's id. Empty until the server has answered, and again once the ticket is used.
	var ticket := ""
	## The match that was formed.
	var match_id := ""
	var is_joining := false
	## What the call returns, once that is decided.
	var outcome := {}

	func end(with: Dictionary) -> void:
		if outcome.is_empty():
			outcome = with


func _init(driver: _Driver, matches: _Matches) -> void:
	_driver = driver
	_matches = matches
	driver.link_changed.connect(_hear_link)


## Waits in a queue, and joins the match that is formed. Returns what `Matches.join` does.
func wait(fields: Dictionary) -> Dictionary:
	cancel(fields.queue)
	var entry := _Entry.new()
	entry.queue = fields.queue
	if fields.has("ctx"):
		entry.how["ctx"] = fields.ctx
		fields.erase("ctx")
	_entries.append(entry)
	return await _driver.waits.outcome_of(_run.bind(entry, fields))


## Gives up the ticket of a queue, or of all queues. A match that is being joined is not given up.
func cancel(queue: String) -> void:
	for entry in _entries:
		if queue in ["", entry.queue] and not entry.is_joining:
			entry.end(_Waits.aborted("the wait in the queue was cancelled"))


## Gives up the tickets before the session ends, because they belong to the player and would outlive it.
func close() -> void:
	for entry in _entries:
		if entry.ticket:
			_driver.feed({"type": "request", "call": 0, "message": {"type": "queue.leave", "ticket": entry.ticket}})
			entry.ticket = ""
	cancel("")


## Handles a matchmaking push. Returns whether a call is waiting for its ticket.
func hear(push: Dictionary) -> bool:
	for entry in _entries:
		if entry.ticket != push.get("ticket"):
			continue
		if push.type == "queue.matched":
			entry.match_id = push["match"]
		elif push.type == "queue.expired":
			entry.ticket = ""
			entry.end(_Refusal.error("queue.expired", "no match was found in time"))
		return true
	return false


func _hear_link(_state: String, why: Dictionary) -> void:
	for entry in _entries:
		if why and entry.ticket:
			entry.end(_Refusal.as_error(why))


## Queues, waits for a match and joins it. [code]then[/code] gets the outcome at once, even if a ticket request is still
## unanswered.
func _run(then: Callable, entry: _Entry, fields: Dictionary) -> void:
	_keep_ticket(entry, fields)
	while await _driver.waits.frame() and entry.outcome.is_empty():
		if entry.match_id:
			await _join(entry)
			if entry.outcome:
				break
	if then.is_valid():
		then.call(_Waits.aborted() if _driver.waits.is_closed else entry.outcome)


## Obtains a ticket, and withdraws it at the end unless it was used. The server may answer a queue's requests in any
## order, so entries for the same queue run one at a time.
func _keep_ticket(entry: _Entry, fields: Dictionary) -> void:
	while _entries.filter(func(other: _Entry) -> bool: return other.queue == entry.queue)[0] != entry:
		if not await _driver.waits.frame():
			break
	while entry.outcome.is_empty() and not _driver.waits.is_closed:
		if entry.ticket or entry.match_id:
			await _driver.waits.frame()
			continue
		var answer := await _driver.request("queue.join", fields)
		if answer.type != "error":
			entry.ticket = answer.ticket
		elif answer.code == "queue.already_waiting" and answer.details.get("match") and fields.get("resume"):
			# The player has a match from this queue. If that has no seat for them any more, they queue anew.
			entry.match_id = answer.details["match"]
			fields["resume"] = false
		else:
			entry.end(answer)
	if entry.ticket:
		await _driver.request("queue.leave", {"ticket": entry.ticket})
	_entries.erase(entry)


func _join(entry: _Entry) -> void:
	var id := entry.match_id
	var outcome := {}
	entry.is_joining = true
	for _try in _JOIN_TRIES:
		outcome = await _matches.join("match.join", entry.how.merged({"match": id}))
		if outcome.get("code") != "unavailable":
			break
	entry.is_joining = false
	var code: String = outcome.get("code", "")
	# With `forbidden` another instance of the player has the seat, and would lose it with the ticket.
	if code in ["", "forbidden"]:
		entry.ticket = ""
		entry.outcome = outcome
	elif code.begins_with("match.") and (not entry.ticket or (code != "match.refused" and await _is_waiting(entry))):
		if entry.match_id == id:
			entry.match_id = ""
	else:
		entry.end(outcome)


## Asks the server whether the ticket is still valid. If a match is lost before the player joins, its ticket goes back
## into the queue.
func _is_waiting(entry: _Entry) -> bool:
	var status := await _driver.request("queue.status", {"ticket": entry.ticket})
	return status.type != "error" and status.state != "expired"

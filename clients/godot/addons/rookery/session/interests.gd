extends RefCounted
## What the session follows beside its seats, and asks for again on each connection: channels, presence, tickets, and
## the results of matches that are not settled yet.

const _Outbox := preload("outbox.gd")

## The number of the last line that was heard, by channel.
var channels := {}
## The receipts of unsettled results, by match.
var unconfirmed := {}
## Whether the previous connection delivered lines while this one was opened. The client may then be ahead of
## `channel.joined`.
var has_overlapped := false

var _out: _Outbox
var _watched := {}
var _status: Variant = null
var _tickets := {}


func _init(out: _Outbox) -> void:
	_out = out


## Notes what an answered request has begun or ended.
func follow(asked: Dictionary, answer: Dictionary) -> void:
	match asked.type:
		"channel.join":
			channels[answer.channel] = answer.last if asked.get("since") == null else mini(asked.since, answer.last)
		"channel.leave":
			channels.erase(answer.channel)
		"presence.set":
			_status = asked.get("status")
		"presence.watch", "presence.unwatch":
			if asked.type == "presence.unwatch":
				_watched.clear()
			for player: Dictionary in answer.players:
				_watched[player.player] = player
		"queue.join":
			_tickets[answer.ticket] = true
		"queue.leave":
			_tickets.erase(answer.ticket)


## Notes a push, and returns whether it is news.
func hear(push: Dictionary) -> bool:
	match push.type:
		"channel.joined" when not has_overlapped:
			channels[push.channel] = mini(channels.get(push.channel, push.last), push.last)
		"channel.message":
			if push.message <= channels.get(push.channel, 0):
				return false
			channels[push.channel] = push.message
		"channel.left":
			channels.erase(push.channel)
		"error":
			channels.erase(push.details.get("channel"))
		"match.ended" when push.get("receipt") != null:
			unconfirmed[push["match"]] = push.receipt
		"match.settled":
			# Two connections that overlap may both bring it.
			return unconfirmed.erase(push["match"])
		"presence.changed":
			_watched[push.player] = push
		"queue.matched", "queue.expired":
			_tickets.erase(push.ticket)
	return true


## Asks a new connection for what `session.open` does not restore.
func ask_again() -> void:
	if _status != null:
		_out.ask({"type": "presence.set", "status": _status})
	if _watched:
		_out.ask({"type": "presence.watch", "players": _watched.keys()}, _answered_watch)
	for ticket: String in _tickets:
		_out.ask({"type": "queue.status", "ticket": ticket}, _answered_status.bind(ticket))


func clear() -> void:
	_status = null
	for kept: Dictionary in [channels, unconfirmed, _watched, _tickets]:
		kept.clear()


func _answered_watch(answer: Dictionary) -> void:
	for player: Dictionary in answer.get("players", []):
		var before: Dictionary = _watched.get(player.player, {})
		if before.get("online") != player.get("online") or before.get("status") != player.get("status"):
			_watched[player.player] = player
			_out.report(player.merged({"type": "presence.changed"}))


## A ticket may have expired while nobody could hear it.
func _answered_status(answer: Dictionary, ticket: String) -> void:
	if (answer.get("state") == "expired" or answer.get("code") == "queue.unknown") and _tickets.erase(ticket):
		_out.report({"type": "queue.expired", "ticket": ticket})

extends RefCounted
## Tracks the session's subscriptions other than seats, and restores them on each new connection: chat channels,
## presence, matchmaking tickets, and match results that are not settled yet.

const _Outbox := preload("outbox.gd")

## The number of the last chat line received, by channel.
var channels := {}
## The receipts of match results that the server has announced but not yet confirmed as written, by match id.
var unconfirmed := {}
## Whether the previous connection still delivered chat lines while this one was opening. The client may then have newer
## lines than [code]channel.joined[/code] reports.
var has_overlapped := false

var _out: _Outbox
var _watched := {}
var _status: Variant = null
var _tickets := {}


func _init(out: _Outbox) -> void:
	_out = out


## Updates the tracked subscriptions after a request has succeeded.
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


## Updates the tracked subscriptions from a push. Returns false if the push is a duplicate.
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


## Restores on a new connection what [code]session.open[/code] does not: the player's status, watched players, and the
## state of tickets.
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


## Handles a [code]queue.status[/code] answer after a reconnect: reports [code]queue.expired[/code] if the ticket
## expired meanwhile.
func _answered_status(answer: Dictionary, ticket: String) -> void:
	if (answer.get("state") == "expired" or answer.get("code") == "queue.unknown") and _tickets.erase(ticket):
		_out.report({"type": "queue.expired", "ticket": ticket})

class_name RookeryChannel
extends RefCounted
## A chat channel that the player has joined with [method RookeryClient.join_channel].
##
## A line is a dictionary with its number in [code]message[/code], the sender's id in [code]from[/code], the
## [code]text[/code], and the Unix time in milliseconds in [code]at[/code].

## Emitted for each chat line, including this player's own. Each arrives once and in order, even across reconnects.
signal message_received(line: Dictionary)
## Players have joined or left. [member members] is up to date.
signal members_changed(joined: Array, left: Array)
## Emitted when more chat lines were missed than the server resends. Fetch them with [method history].
signal missed
## The player is not in the channel any more.
signal closed

const _Driver := preload("driver/driver.gd")

## The channel's name, such as [code]room:lobby[/code].
var name := ""
## The ids of the players in the channel, as far as the server reports them.
var members: Array[String] = []
## Whether the player has left the channel, or was taken out of it.
var is_closed := false

var _driver: _Driver


func _init(driver: _Driver, joined: Dictionary) -> void:
	_driver = driver
	name = joined.channel
	members.assign(joined.members)


## Sends a chat line. The result's value is the line's number.
func send(text: String) -> RookeryResult:
	return await _ask("channel.send", {"text": text}, "message", self)


## Reads old lines. The result's value is an array of the newest [param limit] lines, or of those below the number
## [param before].
func history(limit := 50, before := 0) -> RookeryResult:
	var fields := {"limit": limit}
	if before > 0:
		fields["before"] = before
	return await _ask("channel.history", fields, "messages", self)


## Leaves the channel.
func leave() -> RookeryResult:
	if is_closed:
		return RookeryResult._of("leave", {"type": "done"})
	_close()
	return await _ask("channel.leave", {}, "", self)


# A suspended method keeps its arguments alive, but not its own object.
func _ask(type: String, fields: Dictionary, field: String, _kept: RookeryChannel) -> RookeryResult:
	if _driver.waits.is_closed:
		await (Engine.get_main_loop() as SceneTree).process_frame
	return RookeryResult._of(type, await _driver.request(type, fields.merged({"channel": name})), field)


func _hear(push: Dictionary) -> void:
	match push.type:
		"channel.message":
			message_received.emit(push)
		"channel.members":
			_change(push.joined, push.left)
		"channel.joined":
			# After a lost connection, whoever has come or left meanwhile is told like the others.
			var came := (push.members as Array).filter(func(player: String) -> bool: return player not in members)
			_change(came, members.filter(func(player: String) -> bool: return player not in push.members))
			if push.get("truncated"):
				missed.emit()
		"channel.left", "error":
			_close()


func _change(joined: Array, left: Array) -> void:
	for player: String in joined:
		if player not in members:
			members.append(player)
	for player: String in left:
		members.erase(player)
	if joined or left:
		members_changed.emit(joined, left)


func _close() -> void:
	if not is_closed:
		is_closed = true
		closed.emit()

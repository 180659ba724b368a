extends RefCounted
## Detects early that the node of an open connection is gone, as when its host has vanished.
##
## Silence alone proves little, since the client's own network may be down. So when a ping goes unanswered, probe
## sockets to other nodes are opened. The session switches nodes only if a probe opens while the connection is still
## silent.

const _Places := preload("places.gd")

# The silence after which a ping is sent: while the player has a seat to lose, and while an answer is due.
const _SEATED_MS := 2000.0
const _ASKED_MS := 1000.0
# How long a ping may take before other nodes are tried, unless answers were slow of late.
const _PATIENCE_MS := 1250.0
const _SLOW_FOR_MS := 60_000.0
const _PROBE_EVERY_MS := 750.0
const _PROBES_MAX := 4
# When a network comes back, what waited on the old socket arrives together with the probe's answer.
const _CONFIRM_MS := 250.0

## The URLs of the probes: extra sockets that the driver keeps open to test whether other nodes are reachable. Nothing
## is sent on them.
var probes: Array[String] = []

var _places: _Places
var _heard_at := INF
var _asked_at := INF
var _pinged_at := INF
var _due_at := INF
var _reached := ""
var _slow_ms := 0.0
var _slow_until := 0.0


func _init(places: _Places) -> void:
	_places = places


func next_wake(is_seated: bool) -> float:
	if _pinged_at != INF:
		return _due_at
	return minf(_heard_at + _SEATED_MS if is_seated else INF, _asked_at + _ASKED_MS)


func heard(now: float) -> void:
	if _pinged_at != INF:
		_took(now)
	stop()
	_heard_at = now


func asked(now: float) -> void:
	if _heard_at != INF:
		_asked_at = minf(_asked_at, now)


## Records that a ping was sent. [code]chance[/code] (0 to 1) is jitter, so a node's players do not all probe other
## nodes at once.
func pinged(now: float, chance: float) -> void:
	if _pinged_at == INF:
		_pinged_at = now
		_due_at = now + maxf(_PATIENCE_MS, 2.0 * _slow_ms if now < _slow_until else 0.0) + chance * _CONFIRM_MS


## Notes that the probe to this URL has opened.
func reached(now: float, url: String) -> void:
	if not _reached and url in probes:
		_reached = url
		_due_at = now + _CONFIRM_MS


func stop() -> void:
	probes.clear()
	_reached = ""
	_heard_at = INF
	_asked_at = INF
	_pinged_at = INF


## Returns the action that is due: [code]ping[/code], [code]move[/code] (switch to the node that answered a probe), or
## an empty string.
func wake(now: float, is_seated: bool) -> String:
	if now < next_wake(is_seated):
		return ""
	if _pinged_at == INF:
		return "ping"
	if _reached:
		# A frame that is too large for a slow link would be cut off each time, so each move delays the next.
		_took(now)
		_places.prefer(_reached)
		return "move"
	var upcoming := _places.upcoming()
	_due_at = INF
	if probes.size() < mini(upcoming.size(), _PROBES_MAX):
		probes.append(upcoming[probes.size()])
		_due_at = now + _PROBE_EVERY_MS
	return ""


## Remembers how long the ping took, unless a much slower one is still remembered.
func _took(now: float) -> void:
	var ms := now - _pinged_at
	if now >= _slow_until or 2.0 * ms >= _slow_ms:
		_slow_ms = ms
		_slow_until = now + _SLOW_FOR_MS

extends RefCounted
## The connection state machine: tracks the session's socket, detects a dead peer, and decides when to reconnect. It
## knows nothing about the messages on the socket.

## `WAITING` is the pause before an attempt. `CONNECTING` lasts until the session is open. During `RENEWING` the
## driver fetches a new access token.
enum _Phase { STOPPED, WAITING, CONNECTING, RENEWING, OPEN }

const _Lookout := preload("lookout.gd")
const _Places := preload("places.gd")

const _CONNECT_MS := 6000.0
const _RENEW_MS := 20_000.0
const _FIRST_RETRY_MS := 250.0
const _LAST_RETRY_MS := 8000.0
# A parked match plays on as soon as its node has started, so its players must not be much later.
const _PARKED_RETRY_MS := 2000.0
# A load balancer may still lead to the node that drains, so each address gets an attempt, and then so many more.
const _SPARE_ATTEMPTS := 2
const _PINGS_MAX := 3
# After a pause of the game, two pings of this length tell whether the socket survived.
const _PROBE_MS := 1500.0
# A wake-up that is this late was held back by the system, and so was perhaps what the server said.
const _LATE_MS := 1200.0

var phase := _Phase.STOPPED
## The number of the current socket. Events from sockets with other numbers are stale.
var socket := 0
var places: _Places
var lookout: _Lookout
var is_open: bool:
	get:
		return phase == _Phase.OPEN
## Whether the server is assumed to have stopped and parked its matches: a node drained, and no other node accepted the
## session.
var is_parked: bool:
	get:
		return _attempts_left <= 0.0

var _heartbeat_ms := 15_000.0
var _due_at := INF
var _last_socket := 0
var _attempts := 0
var _attempts_left := INF
var _pings := 0
var _every_ms := 0.0
var _seed: int


func _init(known: _Places, jitter_seed: int) -> void:
	places = known
	lookout = _Lookout.new(known)
	_seed = jitter_seed & 0xffffffff


## Notes that a node drains or stops.
func drained() -> void:
	_attempts_left = minf(_attempts_left, places.all().size() + _SPARE_ATTEMPTS)


func next_wake(is_seated: bool) -> float:
	return minf(_due_at, lookout.next_wake(is_seated))


func start(now: float) -> void:
	if phase == _Phase.STOPPED:
		_attempts = 0
		_enter(_Phase.WAITING, now)


func stop() -> void:
	_enter(_Phase.STOPPED, INF)
	socket = number()


## Tries the same node again at once.
func retry(now: float) -> void:
	_enter(_Phase.WAITING, now)


## Returns the number of the socket that the driver opens now.
func connecting(now: float) -> int:
	_enter(_Phase.CONNECTING, now + _CONNECT_MS)
	socket = number()
	return socket


## Allocates a new, unique socket number.
func number() -> int:
	_last_socket += 1
	return _last_socket


## Makes a socket that was opened alongside the current one the session's socket.
func adopt(now: float, other: int, url: String) -> void:
	places.prefer(url)
	connecting(now)
	socket = other


func renewing(now: float) -> void:
	_enter(_Phase.RENEWING, now + _RENEW_MS)


func opened(now: float, heartbeat_ms: float, nodes: Array) -> void:
	places.learn(nodes, _chance())
	_attempts = 0
	_attempts_left = INF
	_heartbeat_ms = heartbeat_ms
	phase = _Phase.OPEN
	heard(now)


func heard(now: float) -> void:
	if is_open:
		lookout.heard(now)
		_pings = 0
		_every_ms = _heartbeat_ms / 6.0
		_due_at = now + _heartbeat_ms / 3.0


## Records that a request was sent. While an answer is expected, a silent connection is pinged sooner than an idle one.
func asked(now: float) -> void:
	lookout.asked(now)
	if is_open and _pings == 0:
		_due_at = minf(_due_at, now + _every_ms)


## Abandons the socket and schedules a reconnect, with backoff. An open session retries its node; a failed attempt tries
## the next.
func lost(now: float, at_least_ms := 0.0) -> void:
	var was_open := is_open
	socket = number()
	if not was_open:
		places.next()
		_attempts += 1
		_attempts_left -= 1.0
	# Each node is tried once before the pauses grow.
	var rounds := floorf(float(_attempts) / places.all().size())
	var pause := minf(_FIRST_RETRY_MS * pow(2.0, rounds), _PARKED_RETRY_MS if is_parked else _LAST_RETRY_MS)
	_enter(_Phase.WAITING, now + maxf(at_least_ms, pause * (_chance() if was_open else 0.5 + _chance() / 2.0)))


## Checks the connection, or retries, without the usual delay. Called when the network may have changed or the game was
## suspended.
func hint(now: float) -> void:
	if phase == _Phase.WAITING:
		_attempts = 0
		_due_at = now
	elif phase == _Phase.CONNECTING:
		_due_at = minf(_due_at, now + _CONNECT_MS / 2.0)
	elif is_open:
		_pings = maxi(_pings, _PINGS_MAX - 2)
		_every_ms = _PROBE_MS
		_due_at = now


## Runs the link's timers, and returns the action that is due: [code]connect[/code], [code]ping[/code],
## [code]move[/code] (switch nodes), [code]dead[/code] (timed out), or an empty string.
func wake(now: float, is_seated: bool) -> String:
	var early := lookout.wake(now, is_seated)
	var duty := early if early == "move" else _due(now)
	if not duty:
		duty = early
	if duty == "ping":
		lookout.pinged(now, _chance())
	return duty


func _due(now: float) -> String:
	if now < _due_at:
		return ""
	if phase == _Phase.WAITING:
		return "connect"
	# Time alone proves nothing, since the game may have slept. After a late wake-up one more ping is sent.
	if not is_open or _pings >= _PINGS_MAX + int(now > _due_at + _LATE_MS):
		return "dead"
	_pings += 1
	_due_at = now + _every_ms
	return "ping"


func _enter(next: _Phase, due_at: float) -> void:
	lookout.stop()
	phase = next
	_due_at = due_at


func _chance() -> float:
	_seed = (_seed * 1664525 + 1013904223) & 0xffffffff
	return _seed / 4294967296.0

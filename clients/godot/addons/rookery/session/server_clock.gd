extends RefCounted
## Estimates the server's time as an offset from the client's monotonic clock. The node reads its clock at an unknown
## point in a round trip, so the fastest recent round trip gives the best estimate.

# Opening a session takes longer than a ping. So pings follow, until one is this fast.
const _PINGS_MAX := 3
const _FAST_MS := 10.0
const _EVERY_MS := 60_000.0
# A round trip counts as a millisecond slower for each such time since it was measured.
const _AGEING_MS := 2000.0
const _ROUNDING_MS := 4.0

## The server's Unix time minus the client's monotonic time, or NAN until a node has reported its time.
var offset := NAN
## When the next ping for clock synchronization is due. No timer is set for it, because an idle connection is pinged
## anyway.
var due_at := 0.0

var _trip_ms := 0.0
var _measured_at := 0.0
var _pings_left := 0


func opened(now: float) -> void:
	_pings_left = _PINGS_MAX
	due_at = now


func pinged(now: float) -> void:
	_pings_left = maxi(0, _pings_left - 1)
	due_at = now + _EVERY_MS


## Updates the clock offset from a sample: a request sent at [code]sent_at[/code] was answered with the server time
## [code]time[/code].
func heard(now: float, sent_at: float, time: float) -> void:
	var trip_ms := now - sent_at
	var measured := time + floorf(trip_ms / 2.0) - now
	var is_better := trip_ms <= _trip_ms + (now - _measured_at) / _AGEING_MS
	# If both cannot be right the newer one is: the device has slept, or the node's clock was set.
	if is_nan(offset) or is_better or 2.0 * absf(measured - offset) > trip_ms + _trip_ms + _ROUNDING_MS:
		offset = measured
		_trip_ms = trip_ms
		_measured_at = now
	if trip_ms <= _FAST_MS:
		_pings_left = 0
	due_at = now if _pings_left else now + _EVERY_MS

extends RefCounted
## The match time to show: two ticks and the observed jitter behind the frames.
##
## It never runs backwards or beyond the newest frame, and follows a change of the network by running up to a tenth
## faster or slower.

## The fastest frame of so long a time says how the two clocks differ. A take-over changes the difference at once.
const LEAD_MS := 500.0
const JITTER_MS := 3000.0
const ARRIVALS_MAX := 200
## A frame that is later than this was stalled. Waiting for such frames would cost more than holding still does.
const STALL_MS := 250.0
const COVERED := 0.95
const CATCH_UP_MS := 400.0
const SLEW_MAX := 0.1

## When the last frames arrived, and each one's match time less that: the higher, the faster it came.
var _arrivals := PackedFloat64Array()
var _leads := PackedFloat64Array()
## The wanted offset of the time shown from the local time. The first reading after a frame finds it.
var _offset := 0.0
var _tick_ms := 0.0
var _newest := 0.0
var _shown := -INF
## Whether the last reading was held at the newest frame, or there was none.
var _is_held := true
var _read_at := 0.0


## A frame of this match time has arrived.
func hear(now: float, time: float, tick_ms: float) -> void:
	_arrivals.append(now)
	_leads.append(time - now)
	while _arrivals.size() > ARRIVALS_MAX or _arrivals[0] < now - JITTER_MS:
		_arrivals.remove_at(0)
		_leads.remove_at(0)
	_offset = NAN
	_tick_ms = tick_ms
	_newest = time


func read(now: float) -> float:
	if is_nan(_offset):
		_offset = _find_offset()
	var passed := maxf(0.0, now - _read_at)
	var time := now + _offset
	var error := time - (_shown + passed)
	if not _is_held and absf(error) <= STALL_MS:
		time = _shown + passed * (1.0 + clampf(error / CATCH_UP_MS, -SLEW_MAX, SLEW_MAX))
	_read_at = now
	_is_held = time > _newest
	_shown = maxf(_shown, minf(time, _newest))
	return _shown


func _find_offset() -> float:
	var recent := _leads.slice(_arrivals.bsearch(_arrivals[-1] - LEAD_MS))
	recent.sort()
	var best := recent[-1]
	var leads := _leads.duplicate()
	leads.sort()
	var stalled := leads.bsearch(best - STALL_MS)
	var count := leads.size() - stalled
	var jitter := maxf(0.0, best - leads[stalled + count - 1 - floori(COVERED * (count - 1))])
	return best - jitter - 2.0 * _tick_ms

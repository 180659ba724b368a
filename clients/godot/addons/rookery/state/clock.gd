extends RefCounted
## The render clock: computes the match time to display, which trails the frames by two ticks plus the observed jitter.
##
## It never runs backwards or past the newest frame, and adapts to network changes by running up to 10% faster or
## slower.

## The window whose fastest frame gives the offset of match time from local time. It is short, as a take-over shifts
## that abruptly.
const LEAD_MS := 500.0
const JITTER_MS := 3000.0
const ARRIVALS_MAX := 200
## A frame delayed by more than this counts as a stall, not as jitter. Buffering for such frames would cost more than a
## brief freeze does.
const STALL_MS := 250.0
const COVERED := 0.95
const CATCH_UP_MS := 400.0
const SLEW_MAX := 0.1

## The arrival times of recent frames. [code]_leads[/code] has each one's match time minus its arrival time: higher
## means faster.
var _arrivals := PackedFloat64Array()
var _leads := PackedFloat64Array()
## The target offset of the displayed match time from local time. It is recomputed at the first read after a frame.
var _offset := 0.0
var _tick_ms := 0.0
var _newest := 0.0
var _shown := -INF
## Whether the last read of the clock was clamped to the newest frame's time, or there has been no read yet.
var _is_held := true
var _read_at := 0.0


## Records that a frame with the match time [code]time[/code] arrived at [code]now[/code].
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

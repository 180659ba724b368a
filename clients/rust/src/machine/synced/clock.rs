//! The render clock: computes the match time to display, which trails the frames by two ticks plus the observed jitter. It never runs
//! backwards or past the newest frame, and adapts to network changes by running up to 10% faster or slower.

#![deny(clippy::disallowed_methods)]

use std::collections::VecDeque;

// The fastest frame of so long a time says how the two clocks differ. It is short because a take-over changes the difference at once.
const LEAD_MS: f64 = 500.0;
const JITTER_MS: f64 = 3000.0;
const ARRIVALS_MAX: usize = 200;
// A frame that is later than this was stalled. Waiting for such frames would cost more than holding still does.
const STALL_MS: f64 = 250.0;
/// The fraction of frames that the interpolation delay is sized to cover, so that they arrive before they are needed.
const COVERED: f64 = 0.95;
const CATCH_UP_MS: f64 = 400.0;
const SLEW_MAX: f64 = 0.1;

#[derive(Debug, Default)]
pub(super) struct Clock {
    /// Each recent frame's arrival time, and its match time minus that. The higher the second value, the faster the frame came.
    arrivals: VecDeque<(f64, f64)>,
    /// The target offset of the displayed match time from local time.
    offset_ms: f64,
    newest_ms: f64,
    shown_ms: f64,
    /// Whether the clock is advancing freely. False before the first read, and after a read that was clamped to the newest frame's time.
    is_running: bool,
    read_at: f64,
}

impl Clock {
    /// Records that a frame with the match time `time_ms` arrived at `now`, and updates the interpolation delay.
    pub(super) fn hear(&mut self, now: f64, time_ms: f64, tick_ms: f64) {
        self.arrivals.retain(|(at, _)| *at >= now - JITTER_MS);
        if self.arrivals.len() == ARRIVALS_MAX {
            self.arrivals.pop_front();
        }
        self.arrivals.push_back((now, time_ms - now));
        let recent = self.arrivals.iter().filter(|(at, _)| *at >= now - LEAD_MS);
        let best = recent.fold(f64::MIN, |best, (_, lead)| best.max(*lead));
        let delays = self.arrivals.iter().map(|(_, lead)| (best - lead).max(0.0));
        let mut delays: Vec<f64> = delays.filter(|delay| *delay <= STALL_MS).collect();
        // The best frame is among them.
        let covered = (COVERED * (delays.len() - 1) as f64) as usize;
        let jitter = *delays.select_nth_unstable_by(covered, f64::total_cmp).1;
        self.offset_ms = best - jitter - 2.0 * tick_ms;
        self.newest_ms = time_ms;
    }

    pub(super) fn read(&mut self, now: f64) -> f64 {
        let passed = (now - self.read_at).max(0.0);
        let target = now + self.offset_ms;
        let error = target - (self.shown_ms + passed);
        let time = match self.is_running && error.abs() <= STALL_MS {
            true => self.shown_ms + passed * (1.0 + (error / CATCH_UP_MS).clamp(-SLEW_MAX, SLEW_MAX)),
            false => target,
        };
        self.read_at = now;
        self.is_running = time <= self.newest_ms;
        self.shown_ms = self.shown_ms.max(time.min(self.newest_ms));
        self.shown_ms
    }
}

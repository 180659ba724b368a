//! Tells one client how fast to make its inputs, so that they wait just long enough to hide its jitter.
//!
//! Pure. It sees how long each input will wait. A wait that is longer than one shortly before means that the earlier input came late by
//! the difference: that is the jitter. A client that pauses, or whose clock drifts, shows no such rise. The pace steers the longest wait to
//! the jitter plus half a step, so the latest input still has that to spare; for long steps, [`SPARE_MAX_MS`].

#![deny(clippy::disallowed_methods)]

/// Waits are collected for so long, and then answered with a pace.
const PERIOD_MS: u64 = 250;

/// The jitter is the second highest of so many periods, 8 s: one hiccup adds no delay, and one that recurs is covered.
const PERIODS: usize = 32;

/// A longer delay is a stall or a rest. Covering it would cost more than standing still does.
pub(super) const JITTER_MAX_MS: u64 = 300;

/// Time to spare covers delays that the jitter has not shown, such as one frame of a screen of 60 Hz. They do not grow with a step.
const SPARE_MAX_MS: f32 = 1_000.0 / 60.0;

/// A wait that is off is mended in about this time. A pace shows in the waits only a round trip and 400 ms later, so with a shorter time
/// distant clients would overshoot.
const SETTLE_MS: f32 = 1_500.0;

/// What remains off for this long is taken for a clock that runs at another speed, up to [`DRIFT_MAX`].
const DRIFT_MS: f32 = 6_000.0;
const DRIFT_MAX: f32 = 0.05;

/// A wait that is off by more is what a stall has left, and says nothing of the clock.
const DRIFT_WITHIN_MS: f32 = 60.0;

/// A player sees their own row move at this pace, so it stays near 1 unless there is a backlog.
const PACE_MIN: f32 = 0.5;
const PACE_MAX: f32 = 1.08;

#[derive(Debug, Default)]
pub(super) struct Governor {
    period: Option<Period>,
    /// The last wait of the period before.
    last_wait_ms: Option<f32>,
    rises_ms: [u16; PERIODS],
    periods: usize,
    jitter_ms: u16,
    /// How much faster than ours the client's clock runs.
    drift: f32,
}

#[derive(Debug)]
struct Period {
    from_ms: u64,
    shortest_ms: f32,
    longest_ms: f32,
    rise_ms: f32,
}

impl Governor {
    /// An input has arrived that will wait so long.
    pub(super) fn arrived(&mut self, now_ms: u64, wait_ms: f32) {
        let period = self.period.get_or_insert(Period {
            from_ms: now_ms,
            shortest_ms: self.last_wait_ms.unwrap_or(wait_ms),
            longest_ms: wait_ms,
            rise_ms: 0.0,
        });
        period.rise_ms = period.rise_ms.max(wait_ms - period.shortest_ms);
        period.shortest_ms = period.shortest_ms.min(wait_ms);
        period.longest_ms = period.longest_ms.max(wait_ms);
        self.last_wait_ms = Some(wait_ms);
    }

    /// The next input begins anew after a rest: its wait is not compared with those before.
    pub(super) fn rested(&mut self) {
        (self.period, self.last_wait_ms) = (None, None);
    }

    pub(super) fn jitter_ms(&self) -> u64 {
        self.jitter_ms.into()
    }

    /// Returns the client's pace in thousandths, if a period is over.
    pub(super) fn advise(&mut self, now_ms: u64, step_ms: f32) -> Option<u16> {
        let period = self.period.take_if(|period| now_ms >= period.from_ms + PERIOD_MS)?;
        // The first inputs after a stall come at once, however even the connection is.
        let is_stall = period.rise_ms + step_ms > JITTER_MAX_MS as f32;
        self.rises_ms[self.periods % PERIODS] = if is_stall { 0 } else { period.rise_ms as u16 };
        self.periods += 1;
        let mut rises_ms = self.rises_ms;
        self.jitter_ms = *rises_ms.select_nth_unstable(PERIODS - 2).1;
        let off_ms = period.longest_ms - f32::from(self.jitter_ms) - SPARE_MAX_MS.min(step_ms / 2.0);
        if off_ms.abs() < DRIFT_WITHIN_MS {
            let learnt = off_ms / SETTLE_MS * PERIOD_MS as f32 / DRIFT_MS;
            self.drift = (self.drift + learnt).clamp(-DRIFT_MAX, DRIFT_MAX);
        }
        let pace = (1.0 - off_ms / SETTLE_MS - self.drift).clamp(PACE_MIN, PACE_MAX);
        Some((pace * 1_000.0).round() as u16)
    }
}

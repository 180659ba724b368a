//! Tells one client how fast to produce its inputs, so that they are buffered just long enough to hide its jitter.
//!
//! Pure. It sees how long each input will wait. If a wait is longer than a recent one, the earlier input was late by the difference: that
//! is the jitter. A client that pauses, or whose clock drifts, shows no such rise. The advised rate steers the longest wait towards the
//! jitter plus a margin for the latest input. The margin is half a step, and at most [`SPARE_MAX_MS`].

#![deny(clippy::disallowed_methods)]

/// The period over which inputs' waiting times are collected before the client is told a new sending rate.
const PERIOD_MS: u64 = 250;

/// How many periods (8 s in all) the jitter estimate covers. It is their second highest value, so only recurring hiccups add delay.
const PERIODS: usize = 32;

/// The largest delay that counts as jitter. A longer one is a network stall or a pause of the client, and buffering for it would cost more
/// than the brief standstill does.
pub(super) const JITTER_MAX_MS: u64 = 300;

/// The largest safety margin added to the jitter. It covers delays that the measurement has missed, such as one frame of a 60 Hz screen,
/// which do not grow with the step length.
const SPARE_MAX_MS: f32 = 1_000.0 / 60.0;

/// The approximate time in which an error in the inputs' waiting time is corrected. A new rate takes a round trip plus 400 ms to show in
/// the waits, so with a shorter time distant clients would overshoot.
const SETTLE_MS: f32 = 1_500.0;

/// An error in the waiting time that persists for this long is attributed to drift of the client's clock, up to [`DRIFT_MAX`].
const DRIFT_MS: f32 = 6_000.0;
const DRIFT_MAX: f32 = 0.05;

/// The largest error in the waiting time that is used to estimate clock drift. A larger one is left over from a stall.
const DRIFT_WITHIN_MS: f32 = 60.0;

/// The lowest sending rate that a client is told, relative to the nominal rate. Players see their own entity move at this rate, so it stays
/// near 1 unless there is a backlog.
const PACE_MIN: f32 = 0.5;
const PACE_MAX: f32 = 1.08;

#[derive(Debug, Default)]
pub(super) struct Governor {
    period: Option<Period>,
    /// The waiting time of the most recent input, with which the next period's first input is compared.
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
    /// Records the arrival of an input that will wait `wait_ms` in its buffer.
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

    /// Resets the measurement after the client has paused, so that the next input's wait is not compared with earlier ones.
    pub(super) fn rested(&mut self) {
        (self.period, self.last_wait_ms) = (None, None);
    }

    pub(super) fn jitter_ms(&self) -> u64 {
        self.jitter_ms.into()
    }

    /// Returns the sending rate for the client, in thousandths of the nominal rate, if a measurement period has ended.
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

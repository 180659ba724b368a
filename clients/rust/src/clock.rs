//! Gives the application the server's time: the device's monotonic clock plus the offset that the session has measured.

use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{SystemTime, UNIX_EPOCH};

use tokio::time::Instant;

use crate::command::Command;
use crate::machine::Input;
use crate::rookery::Rookery;

/// The smallest forward jump of the wall clock that counts as a possible device sleep. Ordinary clock adjustments are smaller.
const JUMP_MS: i64 = 1000;
const UNKNOWN: i64 = i64::MAX;

/// The estimate of the server's time, shared by the client's task and the application.
#[derive(Debug)]
pub(crate) struct Clock {
    began: Instant,
    offset: AtomicI64,
    /// The device's wall-clock time minus its monotonic time, at the last comparison.
    skew: AtomicI64,
}

impl Clock {
    /// Creates the clock. The session's monotonic time counts from `began`.
    pub(crate) fn new(began: Instant) -> Self {
        Self {
            began,
            offset: UNKNOWN.into(),
            skew: UNKNOWN.into(),
        }
    }

    pub(crate) fn set_offset(&self, offset: Option<i64>) {
        self.offset.store(offset.unwrap_or(UNKNOWN), Ordering::Relaxed);
    }

    /// Returns whether the device may have slept since the last call. The monotonic clock stops during sleep while the wall clock keeps
    /// running. Setting the wall clock forward looks the same.
    pub(crate) fn has_jumped(&self) -> bool {
        let skew = device_ms() - self.monotonic_ms();
        skew > self.skew.swap(skew, Ordering::Relaxed).saturating_add(JUMP_MS)
    }

    fn monotonic_ms(&self) -> i64 {
        self.began.elapsed().as_millis() as i64
    }
}

impl Rookery {
    /// Returns the server's time in Unix milliseconds, as match logic has it. It does not depend on the device's clock, except before the
    /// session is open for the first time.
    pub fn now(&self) -> u64 {
        let clock = &self.handle.clock;
        if clock.has_jumped() {
            // With a full queue the time is put right by the next ping.
            let _ = self.handle.commands.try_send(Command::Feed(Input::Hint));
        }
        let now = match clock.offset.load(Ordering::Relaxed) {
            UNKNOWN => device_ms(),
            offset => clock.monotonic_ms().saturating_add(offset),
        };
        now.max(0) as u64
    }
}

fn device_ms() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.map_or(0, |since| since.as_millis() as i64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_of_day_that_has_run_ahead_is_noticed_once() {
        let clock = Clock::new(Instant::now());
        assert!(!clock.has_jumped());
        clock.skew.fetch_sub(3_600_000, Ordering::Relaxed);
        assert_eq!([clock.has_jumped(), clock.has_jumped()], [true, false]);
    }
}

//! Detects that the whole machine was suspended. The timers' clock stops during a suspend, so timers alone would not reveal even an hour's
//! gap. By then the peers have declared this node dead.

use std::time::{Duration, Instant};

use rookery_platform::clock::since_boot;

/// By how much the boot clock must run ahead of the timers' clock to count as a suspend rather than as rounding.
const SUSPENDED_FOR: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(crate) struct SuspendDetector {
    running: Instant,
    booted: Duration,
}

impl Default for SuspendDetector {
    fn default() -> Self {
        Self {
            running: Instant::now(),
            booted: since_boot(),
        }
    }
}

impl SuspendDetector {
    /// Whether the machine has been suspended since the last call.
    pub(crate) fn was_suspended(&mut self) -> bool {
        let now = Self::default();
        let ran = now.running - self.running;
        let passed = now.booted.saturating_sub(self.booted);
        *self = now;
        passed > ran + SUSPENDED_FOR
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_that_ran_on_alone_shows_a_suspended_machine() {
        let mut detector = SuspendDetector::default();
        assert!(!detector.was_suspended());
        // As if the machine had been off between the two readings of one clock and not of the other.
        detector.booted = detector.booted.saturating_sub(Duration::from_secs(60));
        assert!(detector.was_suspended());
        assert!(!detector.was_suspended());
    }
}

//! Measures how late the gossip library's ticks are. No IO.
//!
//! The ticks cannot be observed from here, but each iteration of the library's loop can, because it ends by asking the socket for the next
//! message. A loop that is not delayed iterates whenever a tick is due.
#![deny(clippy::disallowed_methods)]

use std::time::Duration;

use crate::suspicion::Time;

/// Tracks when the gossip library's next tick is due, to measure how late ticks are.
#[derive(Debug)]
pub(crate) struct TickMonitor {
    interval: Duration,
    due: Option<Time>,
}

impl TickMonitor {
    pub(crate) fn new(interval: Duration) -> Self {
        Self { interval, due: None }
    }

    /// Call this when the gossip library's loop begins an iteration. Returns how late the preceding tick was, if there was one. Several
    /// missed ticks count as one, as late as the first of them.
    pub(crate) fn observe(&mut self, now: Time) -> Option<Duration> {
        // The first tick is at once.
        let due = *self.due.get_or_insert(now + self.interval);
        let late = now.checked_sub(due)?;
        let missed = late.as_nanos() / self.interval.as_nanos();
        let missed = u32::try_from(missed).unwrap_or(u32::MAX - 1);
        self.due = Some(due + self.interval * (missed + 1));
        Some(late)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tick_is_as_late_as_the_loop_was_held_up() {
        let ms = Duration::from_millis;
        let mut monitor = TickMonitor::new(ms(200));
        let turns = [
            // Messages between two ticks say nothing.
            (1_000, None),
            (1_001, None),
            (1_150, None),
            (1_200, Some(0)),
            (1_201, None),
            (1_412, Some(12)),
            // Two were missed; the grid of the ticks stays what it was.
            (2_050, Some(450)),
            (2_199, None),
            (2_203, Some(3)),
        ];
        for (now, late) in turns {
            assert_eq!(monitor.observe(ms(now)), late.map(ms), "at {now} ms");
        }
    }
}

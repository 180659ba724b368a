//! Lowers the tick rate of a match whose ticks take too long, and warns in its log.
//!
//! Pure. Missed ticks are never made up. This file leaves time between two ticks for the players' inputs, and produces the messages for the
//! module's author.

#![deny(clippy::disallowed_methods)]

use std::time::Duration;

use rookery_protocol::peer::Budget;
use rookery_runtime::matches::machine::LogLevel;

/// After a tick, 1/`PAUSE_PARTS` of its duration is left to other events before the next tick may begin.
const PAUSE_PARTS: u32 = 8;

/// The window over which ticks are counted to decide whether a match ticks too slowly.
const WINDOW_MS: u64 = 2_000;

/// How often the warning about slow ticks is repeated in a match's log.
const SAY_EVERY_MS: u64 = 60_000;

/// Measures one match's tick rate and cost, and spaces out its slow ticks.
#[derive(Debug, Default)]
pub(super) struct TickPace {
    not_before_ms: u64,
    /// When the first tick of the current window began. `ticks` and `cpu_us` count the ticks since then, and their CPU time.
    from_ms: u64,
    ticks: u32,
    cpu_us: u64,
    /// The last window's result: ticks per second, and the average CPU time of a tick in microseconds.
    last: Option<(u32, u32)>,
    /// When the slow-tick warning was last logged. `None` while the match is not slow.
    said_ms: Option<u64>,
}

impl TickPace {
    /// Records that a tick lasting `took` has just ended, and delays the next one by a fraction of that, to leave time for other events.
    pub(super) fn leave_room(&mut self, now_ms: u64, took: Duration) {
        self.not_before_ms = now_ms + (took / PAUSE_PARTS).as_millis() as u64;
    }

    /// The earliest time at which a tick that is due at `due_ms` may begin.
    pub(super) fn not_before(&self, due_ms: u64) -> u64 {
        due_ms.max(self.not_before_ms)
    }

    /// Counts a tick that began now, of a match that should have `hz` a second. Returns a line for its log, if one is due.
    pub(super) fn ticked(&mut self, now_ms: u64, cpu: Duration, hz: u32) -> Option<(LogLevel, String)> {
        let passed_ms = now_ms.saturating_sub(self.from_ms);
        let mut line = None;
        if self.ticks > 0 && passed_ms >= WINDOW_MS {
            let rate = (u64::from(self.ticks) * 1_000 + passed_ms / 2) / passed_ms;
            let each_us = self.cpu_us / u64::from(self.ticks);
            self.last = Some((rate as u32, each_us as u32));
            // With cheaper ticks it is the node that is late, and its metrics say so.
            let is_slow = rate * 10 < u64::from(hz) * 9 && each_us * u64::from(hz) >= 250_000;
            line = self.say(now_ms, is_slow, hz);
            (self.ticks, self.cpu_us) = (0, 0);
        }
        if self.ticks == 0 {
            self.from_ms = now_ms;
        }
        self.ticks += 1;
        self.cpu_us += cpu.as_micros() as u64;
        line
    }

    fn say(&mut self, now_ms: u64, is_slow: bool, hz: u32) -> Option<(LogLevel, String)> {
        let (rate, each_us) = self.last?;
        if !is_slow {
            self.said_ms.take_if(|_| rate >= hz)?;
            return Some((LogLevel::Info, format!("the match ticks {hz} times a second again")));
        }
        if self.said_ms.is_some_and(|said_ms| now_ms < said_ms + SAY_EVERY_MS) {
            return None;
        }
        self.said_ms = Some(now_ms);
        let line = format!(
            "the match ticks {rate} times a second instead of {hz}: a tick takes {} ms of CPU time (rookery match profile)",
            each_us / 1_000
        );
        Some((LogLevel::Warn, line))
    }

    /// The last window's tick cost and tick rate, each as a `Budget` against the manifest's rate `hz`.
    pub(super) fn budgets(&self, hz: u32) -> impl Iterator<Item = Budget> {
        let of = move |(rate, each_us): (u32, u32)| {
            [
                Budget::new("tick_us", each_us.into(), 1_000_000 / u64::from(hz)),
                Budget::new("ticks_per_second", rate.min(hz).into(), hz.into()),
            ]
        };
        self.last.filter(|_| hz > 0).into_iter().flat_map(of)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Simulates a 20 Hz match whose ticks take `took_ms` each, as its room would run it. Returns the lines that it logged.
    fn play(pace: &mut TickPace, times: std::ops::Range<u64>, took_ms: u64, cpu_ms: u64) -> Vec<String> {
        let (mut now_ms, mut said) = (times.start, Vec::new());
        while now_ms < times.end {
            said.extend(
                pace.ticked(now_ms, Duration::from_millis(cpu_ms), 20)
                    .map(|(_, line)| line),
            );
            pace.leave_room(now_ms + took_ms, Duration::from_millis(took_ms));
            now_ms = pace.not_before((now_ms / 50 + 1) * 50);
        }
        said
    }

    #[test]
    fn slow_ticks_leave_time_for_inputs_and_are_told_once_a_minute() {
        let mut pace = TickPace::default();
        assert!(play(&mut pace, 0..10_000, 40, 40).is_empty());
        assert_eq!(
            pace.budgets(20).map(|budget| budget.used).collect::<Vec<_>>(),
            [40_000, 20]
        );
        let slow =
            "the match ticks 11 times a second instead of 20: a tick takes 80 ms of CPU time (rookery match profile)";
        assert_eq!(play(&mut pace, 10_000..100_000, 80, 80), [slow; 2]);
        assert_eq!(
            play(&mut pace, 100_000..110_000, 1, 1),
            ["the match ticks 20 times a second again"]
        );
    }

    #[test]
    fn a_match_is_not_blamed_for_a_busy_node() {
        assert!(play(&mut TickPace::default(), 0..10_000, 80, 1).is_empty());
    }
}

//! Decides when the ticker thread polls the running guest calls, and when it makes them check their budgets.
//!
//! Invariants: every call that a poll finds running checks its budget. If the next poll finds it too, it checks every [`TICK`] from then
//! on. While no guest is called, there are no polls.

#![deny(clippy::disallowed_methods)]

use std::time::Duration;

use super::TICK;

/// After this many consecutive polls without a guest call, the ticker sleeps until the next call wakes it. Waking it costs the caller a
/// system call, and the ticker this many wake-ups. So calls that are further apart cost at most twice the minimum.
const QUIET_LOOKS: u32 = 4;

/// The result of one poll of all threads' guest calls.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Look {
    /// The unique ids of the guest calls that are running.
    pub(super) running: Vec<u64>,
    /// The sum of all threads' call counters. It changes whenever a call begins or ends.
    pub(super) counted: u64,
}

/// What the ticker does after polling the running calls.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Step {
    /// Whether to advance wasmtime's epoch, because a call is running and must check its budget.
    pub(super) moves_epoch: bool,
    /// The time until the next poll. `None` to sleep until the next guest call wakes the ticker.
    pub(super) sleep: Option<Duration>,
}

#[derive(Debug, Default)]
pub(super) struct Pace {
    last: Look,
    quiet_looks: u32,
}

impl Pace {
    /// Decides from a poll's result whether to advance wasmtime's epoch, and how long to sleep. `every` is the normal polling interval.
    pub(super) fn decide(&mut self, look: Look, every: Duration) -> Step {
        let is_long = look.running.iter().any(|call| self.last.running.contains(call));
        self.quiet_looks = match self.is_quiet(&look) {
            true => self.quiet_looks.saturating_add(1),
            false => 0,
        };
        let sleep = if is_long { TICK } else { every };
        let step = Step {
            moves_epoch: !look.running.is_empty(),
            sleep: (self.quiet_looks < QUIET_LOOKS).then_some(sleep),
        };
        self.last = look;
        step
    }

    /// Whether no guest call is running, and none has run since the previous poll.
    pub(super) fn is_quiet(&self, look: &Look) -> bool {
        look.running.is_empty() && look.counted == self.last.counted
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const EVERY: Duration = Duration::from_millis(5);

    fn look(running: &[u64], counted: u64) -> Look {
        Look {
            running: running.to_vec(),
            counted,
        }
    }

    /// Feeds one poll to `pace`. Returns whether the epoch advances, and the milliseconds until the next poll.
    fn step(pace: &mut Pace, running: &[u64], counted: u64) -> (bool, Option<u128>) {
        let step = pace.decide(look(running, counted), EVERY);
        (step.moves_epoch, step.sleep.map(|sleep| sleep.as_millis()))
    }

    #[test]
    fn a_call_checks_its_budget_every_tick_if_it_runs_for_long_and_only_then() {
        let mut pace = Pace::default();
        assert_eq!(step(&mut pace, &[1], 1), (true, Some(5)), "it may just have begun");
        assert_eq!(step(&mut pace, &[1], 1), (true, Some(1)));
        assert_eq!(step(&mut pace, &[1], 1), (true, Some(1)));
        assert_eq!(step(&mut pace, &[3], 3), (true, Some(5)), "another runs");
        assert_eq!(step(&mut pace, &[5], 5), (true, Some(5)));
        assert_eq!(step(&mut pace, &[], 6), (false, Some(5)));
        assert_eq!(step(&mut pace, &[7], 7), (true, Some(5)));
    }

    #[test]
    fn one_long_call_among_many_short_ones_is_enough() {
        let mut pace = Pace::default();
        assert_eq!(step(&mut pace, &[101, 201], 302), (true, Some(5)));
        assert_eq!(step(&mut pace, &[301, 201, 103], 605), (true, Some(1)));
        assert_eq!(step(&mut pace, &[201], 606), (true, Some(1)));
    }

    #[test]
    fn it_sleeps_when_nothing_was_called_for_some_looks_and_not_before() {
        let mut pace = Pace::default();
        let busy = |pace: &mut Pace, counted| {
            assert_eq!(step(pace, &[], counted), (false, Some(5)));
            for _ in 1..QUIET_LOOKS {
                assert_eq!(step(pace, &[], counted), (false, Some(5)));
            }
        };
        for counted in [2, 4, 200] {
            busy(&mut pace, counted);
        }
        assert_eq!(step(&mut pace, &[], 200), (false, None));
        assert_eq!(step(&mut pace, &[], 200), (false, None), "woken for nothing");
        assert!(pace.is_quiet(&look(&[], 200)));
        assert!(!pace.is_quiet(&look(&[201], 201)) && !pace.is_quiet(&look(&[], 202)));
        assert_eq!(step(&mut pace, &[201], 201), (true, Some(5)));
        assert_eq!(
            step(&mut pace, &[201], 201),
            (true, Some(1)),
            "a call that runs is never quiet"
        );
    }

    /// Wherever a call begins between two polls, the frequent budget checks start before its budget is used up, or within two ticks.
    #[test]
    fn a_call_is_known_to_be_long_before_its_budget_is_used_up() {
        for budget_ms in [1, 2, 3, 5, 10, 30] {
            let every = super::super::look_every(Duration::from_millis(budget_ms));
            for begins_us in (0..every.as_micros() as u64).step_by(100) {
                let (mut pace, mut now_us, mut looks) = (Pace::default(), 0, 0);
                let found_us = loop {
                    let running: &[u64] = if now_us >= begins_us { &[1] } else { &[] };
                    let step = pace.decide(look(running, running.len() as u64), every);
                    looks += u32::from(step.moves_epoch);
                    if looks == 2 {
                        assert_eq!(step.sleep, Some(TICK));
                        break now_us - begins_us;
                    }
                    now_us += step.sleep.expect("a call is near").as_micros() as u64;
                };
                assert!(
                    found_us <= (budget_ms * 1_000).max(2_000),
                    "{budget_ms} ms: {found_us} µs"
                );
            }
        }
    }
}

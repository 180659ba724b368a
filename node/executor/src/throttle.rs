//! Throttles modules whose guest calls keep running long or failing, by tracking their cost per module.
//!
//! A long call blocks the other matches of its thread only until they are moved to a new one (see [`Executor`](super::executor::Executor)).
//! That is not enough. Someone who finds a message on which the match logic loops can send it to every match of the module again and again,
//! and can create new matches for it. So the matches of a module share a CPU budget, with these rules:
//!
//! - Their failing calls may use a quarter of a processor, with a burst of half a second. Each call counts [`COUNTED_MAX`] at most. Beyond
//!   that, a match whose call fails is paused until the module is within its budget, and no new match of the module starts before then.
//! - Their long calls may use a hundredth of a processor on ordinary threads, with a burst of 50 ms. Beyond that, a match that makes such a
//!   call moves to a slow thread, and new matches start there. Players notice that on a busy machine, so a single long call does not
//!   trigger it.
//! - Long starts have a separate budget of the same size. Beyond it, matches start on a slow thread, and then play on an ordinary one.
//!
//! Invariant: matches of other modules never wait for this, and no pause is longer than [`REST_MAX`].

#![deny(clippy::disallowed_methods)]

use std::collections::HashMap;
use std::time::Duration;

use rookery_protocol::Digest;

/// The longest time for which a match is throttled, or a new one waits to start.
pub(crate) const REST_MAX: Duration = Duration::from_secs(5);

/// The most CPU time that one failed call counts against its module. The excess ran at a low priority, as well-behaved logic may too. If it
/// counted, one looping match would keep its module's new matches waiting, and would never fail often enough in a minute to end.
const COUNTED_MAX: Duration = Duration::from_millis(25);

/// A module's failing calls may use 1/`PARTS` of a processor. The value lets a match continue within 100 ms after such a call.
const PARTS: u32 = 4;

/// The burst allowance for a module's failing calls, as the time that its budget takes to refill. It equals half a second of CPU time,
/// enough for twenty aborted calls.
const AHEAD_MAX: Duration = Duration::from_millis(500 * PARTS as u64);

/// A module's long calls may use 1/`ORDINARY_PARTS` of a processor on ordinary threads, so that 99% of other matches' ticks are on time.
const ORDINARY_PARTS: u32 = 100;

/// The burst allowance for a module's long calls on ordinary threads, as its budget's refill time. An aborted call uses it up at once.
const ORDINARY_AHEAD_MAX: Duration = Duration::from_millis(50 * ORDINARY_PARTS as u64);

/// The longest time for which new matches of a module begin on the slow thread.
const SUSPECTED_MAX: Duration = Duration::from_secs(60);

/// The CPU budgets of modules for long and failing calls, on the caller's clock. Fully refilled ones are removed with the next addition.
#[derive(Debug, Default)]
pub(crate) struct Throttle(HashMap<Digest, Account>);

#[derive(Debug, Default)]
struct Account {
    /// When the module's budget for failing calls will have refilled completely.
    balanced_at: Duration,
    /// When the module's budgets for long calls on ordinary threads will have refilled completely, indexed by [`Work`].
    made_up_at: [Duration; 2],
}

/// The part of a match's life in which a call is made.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Work {
    /// The match is being started or loaded, and nobody plays yet.
    Start,
    Play,
}

/// The kind of thread on which a guest call was aborted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CutOn {
    Ordinary,
    Slow,
}

impl Throttle {
    /// Charges a module for an aborted call that took `cost`. Returns how long the match must be throttled.
    pub(crate) fn add(&mut self, module: Digest, cost: Duration, on: CutOn, now: Duration) -> Duration {
        let account = self.account(module, now);
        account.balanced_at =
            (account.balanced_at.max(now) + cost.min(COUNTED_MAX) * PARTS).min(now + AHEAD_MAX + REST_MAX);
        if on == CutOn::Ordinary {
            let at = &mut account.made_up_at[Work::Play as usize];
            *at = (*at).max(now + ORDINARY_AHEAD_MAX);
            self.held_up(module, cost.min(COUNTED_MAX), now);
        }
        self.rest(module, now)
    }

    /// Charges a module for a call of a running match that delayed other matches by `waited`.
    pub(crate) fn held_up(&mut self, module: Digest, waited: Duration, now: Duration) {
        self.count(module, Work::Play, waited, now);
    }

    /// Charges a module for work that delayed other matches by `waited`.
    pub(crate) fn count(&mut self, module: Digest, work: Work, waited: Duration, now: Duration) {
        let at = &mut self.account(module, now).made_up_at[work as usize];
        *at = ((*at).max(now) + made_up_after(waited)).min(now + ORDINARY_AHEAD_MAX + SUSPECTED_MAX);
    }

    fn account(&mut self, module: Digest, now: Duration) -> &mut Account {
        self.0
            .retain(|_, account| account.balanced_at > now || account.made_up_at.iter().any(|at| *at > now));
        self.0.entry(module).or_default()
    }

    /// How much longer the module is throttled. For this time, a match whose call is aborted now must pause, and no new match may start.
    pub(crate) fn rest(&self, module: Digest, now: Duration) -> Duration {
        let account = self.0.get(&module);
        account.map_or(Duration::ZERO, |account| {
            account.balanced_at.saturating_sub(now + AHEAD_MAX)
        })
    }

    /// Until when new matches of the module, and those that make a long call now, stay on a slow thread.
    pub(crate) fn suspected_until(&self, module: Digest, now: Duration) -> Option<Duration> {
        self.overdrawn_until(module, Work::Play, now)
    }

    /// Whether a new match of the module is started on a slow thread.
    pub(crate) fn starts_slowly(&self, module: Digest, now: Duration) -> bool {
        let is_overdrawn = |work| self.overdrawn_until(module, work, now).is_some();
        is_overdrawn(Work::Start) || is_overdrawn(Work::Play)
    }

    fn overdrawn_until(&self, module: Digest, work: Work, now: Duration) -> Option<Duration> {
        let until = self.0.get(&module)?.made_up_at[work as usize].saturating_sub(ORDINARY_AHEAD_MAX);
        (until > now).then_some(until)
    }
}

/// The time that a module's budget on ordinary threads takes to refill after a call of this length.
pub(crate) fn made_up_after(call: Duration) -> Duration {
    SUSPECTED_MAX.min(call * ORDINARY_PARTS)
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: Digest = Digest([1; 32]);
    const B: Digest = Digest([2; 32]);
    const CALL: Duration = Duration::from_millis(11);
    const BEGAN: Duration = Duration::from_secs(100);

    #[test]
    fn a_match_whose_calls_are_cut_off_one_after_the_other_never_rests_for_a_tenth_of_a_second() {
        let (mut throttle, mut now, mut used) = (Throttle::default(), BEGAN, Duration::ZERO);
        for _ in 0..1_000 {
            now += CALL;
            used += CALL;
            let rest = throttle.add(A, CALL, CutOn::Slow, now);
            assert!(rest < Duration::from_millis(60), "{rest:?}");
            now += rest;
        }
        let share = used.as_secs_f64() / (now - BEGAN).as_secs_f64();
        assert!((0.24..0.3).contains(&share), "{share}");
    }

    #[test]
    fn a_match_that_loops_for_its_whole_budget_again_and_again_keeps_no_new_match_waiting() {
        let (mut throttle, cut) = (Throttle::default(), Duration::from_millis(250));
        for calls in 1..=50 {
            assert_eq!(throttle.add(A, cut, CutOn::Slow, BEGAN + cut * calls), Duration::ZERO);
        }
    }

    #[test]
    fn matches_of_one_module_share_a_quarter_of_a_processor_and_others_do_not_wait() {
        let mut throttle = Throttle::default();
        let mut rests = |count: u32, now: Duration| -> Vec<Duration> {
            (0..count).map(|_| throttle.add(A, CALL, CutOn::Slow, now)).collect()
        };
        assert_eq!(rests(45, BEGAN), [Duration::ZERO; 45], "half a second is free");
        let later = rests(25, BEGAN);
        assert!(later.windows(2).all(|pair| pair[0] < pair[1]), "{later:?}");
        assert_eq!(rests(1_000, BEGAN).last(), Some(&REST_MAX));
        assert_eq!(throttle.rest(A, BEGAN), REST_MAX);
        assert_eq!(throttle.rest(A, BEGAN + REST_MAX), Duration::ZERO);
        assert_eq!(throttle.rest(B, BEGAN), Duration::ZERO);
        assert_eq!(throttle.add(B, CALL, CutOn::Slow, BEGAN + REST_MAX * 2), Duration::ZERO);
        assert_eq!(throttle.0.len(), 1, "balanced accounts are removed");
    }

    #[test]
    fn long_calls_send_no_match_away_until_they_exceed_the_share() {
        let first_suspected = |every_ms: u64| {
            let mut throttle = Throttle::default();
            (1..1_000).find(|call| {
                let now = BEGAN + Duration::from_millis(call * every_ms);
                throttle.held_up(A, CALL, now);
                throttle.suspected_until(A, now).is_some()
            })
        };
        assert_eq!([1_100, 16].map(first_suspected), [None, Some(5)]);
    }

    #[test]
    fn long_starts_move_only_starts_to_the_slow_thread() {
        let mut throttle = Throttle::default();
        (0..100).for_each(|_| throttle.count(A, Work::Start, CALL, BEGAN));
        assert!(throttle.starts_slowly(A, BEGAN) && !throttle.starts_slowly(B, BEGAN));
        assert_eq!(throttle.suspected_until(A, BEGAN), None);
    }

    #[test]
    fn new_matches_of_a_module_begin_on_the_slow_thread_while_it_has_held_up_others_for_too_long() {
        let mut throttle = Throttle::default();
        throttle.add(A, CALL, CutOn::Slow, BEGAN);
        assert_eq!(throttle.suspected_until(A, BEGAN), None, "nobody was held up");
        throttle.add(A, CALL, CutOn::Ordinary, BEGAN);
        let until = BEGAN + Duration::from_millis(1_100);
        assert_eq!(throttle.suspected_until(A, BEGAN), Some(until));
        assert_eq!(throttle.suspected_until(A, until), None);
        assert_eq!(throttle.suspected_until(B, BEGAN), None);
        for _ in 0..1_000 {
            throttle.add(A, CALL, CutOn::Ordinary, BEGAN);
        }
        assert_eq!(throttle.suspected_until(A, BEGAN), Some(BEGAN + SUSPECTED_MAX));
    }
}

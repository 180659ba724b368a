//! What long calls have cost, by module, and what follows from it.
//!
//! A long call holds up the matches beside it only until it gives way (see [`Executor`](super::executor::Executor)). That is not enough:
//! whoever finds a message on which the match logic loops can send it to every match of the module again and again, and can create new
//! matches for it. So the matches of a module share an account, with these rules:
//!
//! - Their failing calls use a quarter of a processor, each counted with [`COUNTED_MAX`] at most. Half a second they may use ahead; then a
//!   match whose call fails rests until the account is balanced, and no new match of the module is started before.
//! - Ordinary threads give their long calls a hundredth of a processor, and 50 ms ahead. While they have had more, a match that makes
//!   such a call goes to a slow thread, and new matches begin there. On a busy machine players feel that, so one long call is no reason.
//! - Long starts have such a share of their own. Beyond it matches only start on a slow thread, and play on an ordinary one.
//!
//! Invariant: matches of other modules never wait for it, and nobody rests longer than [`REST_MAX`].

#![deny(clippy::disallowed_methods)]

use std::collections::HashMap;
use std::time::Duration;

use rookery_protocol::Digest;

/// The longest time for which a match rests, or a new one waits.
pub const REST_MAX: Duration = Duration::from_secs(5);

/// The most that one call counts. What is beyond it was spent at a low priority, as honest logic may do too. If it counted, one match
/// with a loop would keep all new ones of its module waiting, and would never have enough failures within a minute to end.
const COUNTED_MAX: Duration = Duration::from_millis(25);

/// The share of a processor that the failing calls of a module have: one of this many parts. After such a call a match must go on within
/// 100 ms.
const PARTS: u32 = 4;

/// How far ahead of its share a module may be. In half a second of processor time, twenty calls can be cut off.
const AHEAD_MAX: Duration = Duration::from_millis(500 * PARTS as u64);

/// The same share on ordinary threads: 99 of 100 ticks of the other matches are on time.
const ORDINARY_PARTS: u32 = 100;

/// How far ahead of that share a module may be, unless one of its calls is cut off.
const ORDINARY_AHEAD_MAX: Duration = Duration::from_millis(50 * ORDINARY_PARTS as u64);

/// The longest time for which new matches of a module begin on the slow thread.
const SUSPECTED_MAX: Duration = Duration::from_secs(60);

/// The accounts, on the caller's clock. Balanced ones are removed with the next addition.
#[derive(Debug, Default)]
pub(crate) struct Throttle(HashMap<Digest, Account>);

#[derive(Debug, Default)]
struct Account {
    /// When the module's share of the slow thread has made up for all that was used.
    balanced_at: Duration,
    /// The same for its shares of ordinary threads, by [`Work`].
    made_up_at: [Duration; 2],
}

/// The part of a match's life in which a call is made.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Work {
    /// It is started or loaded, and nobody plays yet.
    Start,
    Play,
}

/// On which thread a call was cut off.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CutOn {
    Ordinary,
    Slow,
}

impl Throttle {
    /// Adds a call that was cut off, and cost this much. Returns how long its match must rest.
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

    /// Adds a call of a running match for which other matches have waited so long.
    pub(crate) fn held_up(&mut self, module: Digest, waited: Duration, now: Duration) {
        self.count(module, Work::Play, waited, now);
    }

    /// Adds work for which other matches have waited so long.
    pub(crate) fn count(&mut self, module: Digest, work: Work, waited: Duration, now: Duration) {
        let at = &mut self.account(module, now).made_up_at[work as usize];
        *at = ((*at).max(now) + made_up_after(waited)).min(now + ORDINARY_AHEAD_MAX + SUSPECTED_MAX);
    }

    fn account(&mut self, module: Digest, now: Duration) -> &mut Account {
        self.0
            .retain(|_, account| account.balanced_at > now || account.made_up_at.iter().any(|at| *at > now));
        self.0.entry(module).or_default()
    }

    /// For how much longer matches of the module rest whose calls are cut off now, and no new one may be started.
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

/// The time in which a module's share of ordinary threads makes up for a call of this length.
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

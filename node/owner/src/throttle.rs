//! What calls that were cut off have cost, by module, and what follows from it.
//!
//! A match whose call cost too much goes on at once, but on the slow thread, which gives way to all others (see
//! [`Executor`](super::executor::Executor)). So the matches beside it are held up by one such call. That is not enough: whoever finds
//! a message on which the match logic loops can send it to every match of the module again and again, and can create new matches for
//! it. So the matches of a module share an account, with two rules:
//!
//! - On the slow thread they use a quarter of a processor. Half a second of its time they may use ahead; then a match whose call is cut
//!   off rests until the account is balanced, and no new match of the module is started before.
//! - Ordinary threads give them a hundredth of a processor. While they have had more, new matches begin on the slow thread.
//!
//! Invariant: matches of other modules never wait for it, and nobody rests longer than [`REST_MAX`].

#![deny(clippy::disallowed_methods)]

use std::collections::HashMap;
use std::time::Duration;

use rookery_protocol::Digest;

/// The longest time for which a match rests, or a new one waits.
pub const REST_MAX: Duration = Duration::from_secs(5);

/// The share of a processor that the failing calls of a module have on the slow thread: one of this many parts. A call that is
/// cut off and undone takes up to twice its budget of 10 ms, and its match must go on within 100 ms.
const PARTS: u32 = 4;

/// How far ahead of its share a module may be. In half a second of processor time, calls of 25 matches can be cut off twice each.
const AHEAD_MAX: Duration = Duration::from_millis(500 * PARTS as u64);

/// The same share on ordinary threads: 99 of 100 ticks of the other matches are on time.
const ORDINARY_PARTS: u32 = 100;

/// The longest time for which new matches of a module begin on the slow thread.
const SUSPECTED_MAX: Duration = Duration::from_secs(60);

/// The accounts, on the caller's clock. Balanced ones are removed with the next addition.
#[derive(Debug, Default)]
pub struct Throttle(HashMap<Digest, Account>);

#[derive(Debug)]
struct Account {
    /// When the module's share of the slow thread has made up for all that was used.
    balanced_at: Duration,
    /// The same for its share of ordinary threads.
    suspected_until: Duration,
}

/// On which thread a call was cut off.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CutOn {
    Ordinary,
    Slow,
}

impl Throttle {
    /// Adds a call that was cut off, and cost this much. Returns how long its match must rest.
    pub fn add(&mut self, module: Digest, cost: Duration, on: CutOn, now: Duration) -> Duration {
        self.0
            .retain(|_, account| account.balanced_at > now || account.suspected_until > now);
        let account = self.0.entry(module).or_insert(Account {
            balanced_at: now,
            suspected_until: now,
        });
        account.balanced_at = (account.balanced_at.max(now) + cost * PARTS).min(now + AHEAD_MAX + REST_MAX);
        if on == CutOn::Ordinary {
            account.suspected_until =
                (account.suspected_until.max(now) + cost * ORDINARY_PARTS).min(now + SUSPECTED_MAX);
        }
        self.rest(module, now)
    }

    /// For how much longer matches of the module rest whose calls are cut off now, and no new one may be started.
    pub fn rest(&self, module: Digest, now: Duration) -> Duration {
        let account = self.0.get(&module);
        account.map_or(Duration::ZERO, |account| {
            account.balanced_at.saturating_sub(now + AHEAD_MAX)
        })
    }

    /// Until when new matches of the module begin on the slow thread, if they do now.
    pub fn suspected_until(&self, module: Digest, now: Duration) -> Option<Duration> {
        let until = self.0.get(&module)?.suspected_until;
        (until > now).then_some(until)
    }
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

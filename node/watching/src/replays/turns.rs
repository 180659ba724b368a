//! Decides whose replay request is computed next. Pure logic, without IO.
//!
//! Under load, player quotas cannot tell a light user from a heavy one, because each gets far less than their quota. So each viewer
//! accumulates the compute time of their requests as a debt, which decays only while they are idle between requests. The lowest debt goes
//! first. Among equals the newest request goes first, as in adaptive LIFO: a viewer who arrives after a burst of a hundred does not wait
//! for all of them.
//!
//! Invariant: every third turn goes to the request that has waited longest, so no request starves.

#![deny(clippy::disallowed_methods)]

use std::cmp::Reverse;
use std::collections::BTreeMap;

use rookery_protocol::PlayerId;

/// The half-life of an idle viewer's debt of compute time. After a second, even the cost of an uncached seek no longer counts.
const HALVED_AFTER_MS: f32 = 250.0;

/// The debt of compute time below which viewers are ranked as if they had none.
const FORGIVEN_MS: f32 = 50.0;

/// The idle time after which a viewer's debt of compute time is dropped entirely.
const FORGOTTEN_AFTER_MS: u64 = 5_000;

const OLDEST_EVERY: u64 = 3;

/// A player, or none for operators.
pub(super) type Viewer = Option<PlayerId>;

/// The queue of replay requests, and the debts of compute time of the viewers who are idle.
pub(super) struct Turns<T> {
    /// The queued requests with their viewers' debts, keyed by an increasing request number.
    waiting: BTreeMap<u64, (Debt, T)>,
    /// The idle viewers, each with their debt of compute time in milliseconds and the time since which they have been idle.
    resting: BTreeMap<Viewer, (f32, u64)>,
    entered: u64,
    dealt: u64,
}

/// A viewer's debt (recently used compute time) at the moment their request arrived.
#[derive(Debug, Clone, Copy)]
pub(super) struct Debt {
    viewer: Viewer,
    ms: f32,
}

impl<T> Default for Turns<T> {
    fn default() -> Self {
        Self {
            waiting: BTreeMap::new(),
            resting: BTreeMap::new(),
            entered: 0,
            dealt: 0,
        }
    }
}

impl<T> Turns<T> {
    /// Adds a request, and returns its number.
    pub(super) fn enter(&mut self, now_ms: u64, viewer: Viewer, request: T) -> u64 {
        let left = |(ms, since_ms): (f32, u64)| ms / (now_ms.saturating_sub(since_ms) as f32 / HALVED_AFTER_MS).exp2();
        let ms = self.resting.remove(&viewer).map_or(0.0, left);
        self.entered += 1;
        self.waiting.insert(self.entered, (Debt { viewer, ms }, request));
        self.entered
    }

    /// Removes and returns the request that is to run next. Call [`Turns::served`] when it is done.
    pub(super) fn next(&mut self) -> Option<(Debt, T)> {
        let rank = |(number, (debt, _)): &(&u64, &(Debt, T))| (debt.ms.max(FORGIVEN_MS) as u64, Reverse(**number));
        let (&number, _) = match (self.dealt + 1).is_multiple_of(OLDEST_EVERY) {
            true => self.waiting.first_key_value()?,
            false => self.waiting.iter().min_by_key(rank)?,
        };
        self.dealt += 1;
        self.waiting.remove(&number)
    }

    /// Records that a request was answered after `took_ms` of computing. That adds to its viewer's debt, which starts to decay now.
    pub(super) fn served(&mut self, now_ms: u64, debt: Debt, took_ms: f32) {
        self.resting
            .retain(|_, (_, since_ms)| now_ms < *since_ms + FORGOTTEN_AFTER_MS);
        self.resting.insert(debt.viewer, (debt.ms + took_ms, now_ms));
    }

    /// Removes a request from the queue and returns it. `None` if it has already had its turn.
    pub(super) fn withdraw(&mut self, now_ms: u64, number: u64) -> Option<T> {
        let (debt, request) = self.waiting.remove(&number)?;
        self.served(now_ms, debt, 0.0);
        Some(request)
    }
}

#[cfg(test)]
mod tests {
    use rand::rngs::StdRng;
    use rand::{RngExt, SeedableRng};

    use super::*;

    /// Simulates one thread that serves a hundred viewers who seek without pause, and viewer 0, who arrives after them and pauses for a
    /// second between requests.
    #[test]
    fn a_modest_viewer_waits_behind_one_of_a_hundred_greedy_ones_at_most_and_none_of_those_for_ever() {
        for seed in 0..20 {
            let mut random = StdRng::seed_from_u64(seed);
            let cost_ms = if seed % 2 == 0 { 90..600 } else { 5..25 };
            let (mut turns, mut now_ms) = (Turns::default(), 100);
            let mut coming = Vec::from_iter((1..=100).map(|viewer| (viewer, viewer as u64)).chain([(0, 101)]));
            let (mut served, mut modest_waits) = ([0; 101], Vec::new());
            for turn in 0..3_000 {
                coming.sort_by_key(|(_, at_ms)| *at_ms);
                for (viewer, at_ms) in coming.extract_if(.., |(_, at_ms)| *at_ms <= now_ms) {
                    turns.enter(at_ms, Some(PlayerId::from_u128(viewer as u128)), (viewer, turn));
                }
                let (debt, (viewer, entered)) = turns.next().unwrap();
                assert!(turn - entered <= 101 * OLDEST_EVERY, "seed {seed}");
                let took_ms = random.random_range(cost_ms.clone());
                now_ms += took_ms;
                turns.served(now_ms, debt, took_ms as f32);
                served[viewer] += 1;
                coming.push((viewer, now_ms + if viewer == 0 { 1_000 } else { 2 }));
                // With cheap seeks it takes the greedy some turns each to run into debt.
                modest_waits.extend((viewer == 0 && (seed % 2 == 0 || turn > 1_000)).then_some(turn - entered));
            }
            assert!(served.iter().all(|count| *count >= 9), "seed {seed}: {served:?}");
            assert!(modest_waits.len() > 20, "seed {seed}");
            assert!(
                modest_waits.iter().all(|turns| *turns <= 1),
                "seed {seed}: {modest_waits:?}"
            );
        }
    }

    #[test]
    fn a_request_that_is_taken_back_keeps_its_debt() {
        let (mut turns, [greedy, modest]) = (Turns::default(), [1, 2].map(|no| Some(PlayerId::from_u128(no))));
        turns.enter(0, greedy, "first");
        let (debt, _) = turns.next().unwrap();
        turns.served(500, debt, 500.0);
        let number = turns.enter(500, greedy, "second");
        turns.enter(10_000, modest, "modest");
        assert_eq!(turns.withdraw(10_500, number), Some("second"));
        assert_eq!(turns.withdraw(10_500, number), None);
        turns.enter(10_500, greedy, "third");
        assert_eq!(turns.next().unwrap().1, "modest");
    }
}

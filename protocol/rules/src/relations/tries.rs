//! Tracks a relation's unaccepted invitations and requests to join ("tries"), to rate-limit them.
//!
//! Invariant: each try counts until a day after it ended, whatever happens to the relation later, unless the relation becomes active.

use std::cmp::Reverse;

use super::rules::{TRIES_COUNT_MS, TRIES_MAX};

/// The placeholder expiry time of an invitation or request that is still pending.
const OPEN: u64 = u64::MAX;

/// The expiry times of a relation's unaccepted invitations and requests to join, latest first and padded with zeros. Only the latest
/// `TRIES_MAX` matter to the rate limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Tries([u64; TRIES_MAX as usize]);

impl Tries {
    pub const NONE: Self = Self([0; TRIES_MAX as usize]);

    /// Creates `count` invitation attempts that all ended at `ended_ms`. With `None`, they all end when the pending invitation ends.
    pub fn together(count: usize, ended_ms: Option<u64>) -> Self {
        let until_ms = ended_ms.map_or(OPEN, |ended_ms| ended_ms + TRIES_COUNT_MS);
        std::iter::repeat_n(until_ms, count.min(TRIES_MAX as usize)).collect()
    }

    /// Returns the time until which each invitation attempt counts towards the rate limit. Collecting these times rebuilds the `Tries`.
    pub fn until_ms(self) -> impl Iterator<Item = u64> {
        self.0.into_iter().filter(|until_ms| *until_ms > 0)
    }

    /// Records a new, pending invitation or request to join.
    pub(super) fn begin(self, now_ms: u64) -> Self {
        self.counting(now_ms).chain([OPEN]).collect()
    }

    /// Marks the pending invitation or request to join as ended, if there is one.
    pub(super) fn end(self, now_ms: u64) -> Self {
        let ended = |until_ms: u64| until_ms.min(now_ms + TRIES_COUNT_MS);
        self.counting(now_ms).map(ended).collect()
    }

    /// Returns the minimum wait until the rate limit allows another invitation or request to join. `None` if one is allowed now.
    pub(super) fn retry_ms(self, now_ms: u64) -> Option<u64> {
        let until_ms = self.end(now_ms).until_ms().nth(TRIES_MAX as usize - 1)?;
        Some(until_ms - now_ms)
    }

    fn counting(self, now_ms: u64) -> impl Iterator<Item = u64> {
        self.until_ms().filter(move |until_ms| *until_ms > now_ms)
    }
}

impl FromIterator<u64> for Tries {
    fn from_iter<I: IntoIterator<Item = u64>>(until_ms: I) -> Self {
        let mut all = Vec::from_iter(until_ms);
        all.sort_unstable_by_key(|until_ms| Reverse(*until_ms));
        Self(std::array::from_fn(|index| all.get(index).copied().unwrap_or(0)))
    }
}

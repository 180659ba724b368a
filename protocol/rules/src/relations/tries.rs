//! The invitations and requests to join that a relation has had in vain.
//!
//! Invariant: each counts until a day after its own end, whatever happens to the relation later, unless that becomes active.

use std::cmp::Reverse;

use super::rules::{TRIES_COUNT_MS, TRIES_MAX};

/// The time of a try that waits for its answer.
const OPEN: u64 = u64::MAX;

/// Until when each try counts, the latest first, and then zeros. No limit depends on earlier ones than these.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Tries([u64; TRIES_MAX as usize]);

impl Tries {
    pub const NONE: Self = Self([0; TRIES_MAX as usize]);

    /// Tries that all end together: at this time, or else with the invitation that is open.
    pub fn together(count: usize, ended_ms: Option<u64>) -> Self {
        let until_ms = ended_ms.map_or(OPEN, |ended_ms| ended_ms + TRIES_COUNT_MS);
        std::iter::repeat_n(until_ms, count.min(TRIES_MAX as usize)).collect()
    }

    /// Until when each counts. Collecting these gives the tries again.
    pub fn until_ms(self) -> impl Iterator<Item = u64> {
        self.0.into_iter().filter(|until_ms| *until_ms > 0)
    }

    /// Adds a try that waits for its answer.
    pub(super) fn begin(self, now_ms: u64) -> Self {
        self.counting(now_ms).chain([OPEN]).collect()
    }

    /// Ends the try that waits, if there is one.
    pub(super) fn end(self, now_ms: u64) -> Self {
        let ended = |until_ms: u64| until_ms.min(now_ms + TRIES_COUNT_MS);
        self.counting(now_ms).map(ended).collect()
    }

    /// The least time until another try is allowed. None if it is allowed now.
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

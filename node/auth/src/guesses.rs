//! Limits wrong guesses of a secret, with a leaky bucket for each key. No IO.
//!
//! Right guesses do not count. Invariant: a guess beyond the limit reveals nothing, even if it was right, and however many were being
//! checked concurrently.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;

const SWEEP_EVERY_MS: u64 = 60_000;

/// The wrong guesses that one key allows: `burst` at once, and then one in every `every_ms`.
#[derive(Debug, Clone, Copy)]
pub struct GuessLimit<K> {
    pub key: K,
    pub burst: u64,
    pub every_ms: u64,
}

/// Tracks the recent wrong guesses of each key. A key is dropped within a minute after its last wrong guess has expired.
#[derive(Debug)]
pub struct Guesses<K> {
    /// For each key, the time at which all its wrong guesses will have expired.
    clear_at_ms: BTreeMap<K, u64>,
    swept_ms: u64,
}

impl<K> Default for Guesses<K> {
    fn default() -> Self {
        Self {
            clear_at_ms: BTreeMap::new(),
            swept_ms: 0,
        }
    }
}

impl<K: Ord + Copy> Guesses<K> {
    /// Checks that a guess is within all of its limits.
    ///
    /// # Errors
    /// How many milliseconds the guesser has to wait.
    pub fn allow(&self, now_ms: u64, limits: &[GuessLimit<K>]) -> Result<(), u64> {
        let waits = limits.iter().map(|limit| {
            let clear_at_ms = self.clear_at_ms.get(&limit.key).unwrap_or(&0) + limit.every_ms;
            clear_at_ms.saturating_sub(now_ms + limit.burst * limit.every_ms)
        });
        waits.max().filter(|wait_ms| *wait_ms > 0).map_or(Ok(()), Err)
    }

    /// Counts a guess that was checked.
    ///
    /// # Errors
    /// As [`Guesses::allow`]. The guesser must not be told the result then.
    pub fn count(&mut self, now_ms: u64, limits: &[GuessLimit<K>], is_right: bool) -> Result<(), u64> {
        self.allow(now_ms, limits)?;
        if now_ms >= self.swept_ms + SWEEP_EVERY_MS {
            self.swept_ms = now_ms;
            self.clear_at_ms.retain(|_, at_ms| *at_ms > now_ms);
        }
        for limit in limits.iter().filter(|_| !is_right) {
            let at_ms = self.clear_at_ms.entry(limit.key).or_default();
            *at_ms = now_ms.max(*at_ms) + limit.every_ms;
        }
        Ok(())
    }

    /// Whether no key is remembered.
    pub fn is_empty(&self) -> bool {
        self.clear_at_ms.is_empty()
    }
}

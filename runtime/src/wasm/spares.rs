//! Instances of matches that are over, made fresh again, for the next matches of their modules. To map a memory, fault
//! its pages in and unmap it is a third of what a short match costs a node.
//!
//! Invariant: a match cannot tell a spare instance from a new one. It was reset by all that an image covers, and it was
//! instantiated under the same limits.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The most that are kept, of all modules together. At 4,000 matches a second some 300 end while a checkpoint of
/// SQLite holds the new ones up.
const SPARES_MAX: usize = 512;

/// The newest is last. Instances are dropped outside of the lock, because that takes system calls.
pub(super) struct Spares<T>(Mutex<VecDeque<T>>);

impl<T> Spares<T> {
    pub(super) fn new() -> Self {
        Self(Mutex::default())
    }

    /// Keeps one, in place of the oldest if there is no room.
    pub(super) fn keep(&self, spare: T) {
        let mut kept = self.lock();
        let _oldest = (kept.len() == SPARES_MAX).then(|| kept.pop_front());
        kept.push_back(spare);
        drop(kept);
    }

    /// Takes the newest that fits, whose memory is most likely in the processor's caches.
    pub(super) fn take(&self, fits: impl Fn(&T) -> bool) -> Option<T> {
        let mut kept = self.lock();
        let index = kept.iter().rposition(fits)?;
        kept.remove(index)
    }

    fn lock(&self) -> MutexGuard<'_, VecDeque<T>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<T> std::fmt::Debug for Spares<T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} spare instances", self.lock().len())
    }
}

#[cfg(test)]
mod tests;

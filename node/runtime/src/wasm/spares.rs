//! Instances of matches and functions that are over, made fresh again, for the next ones of their modules. To map a memory, fault
//! its pages in and unmap it is a third of what a short match costs a node.
//!
//! Invariant: a match cannot tell a spare instance from a new one. It was reset by all that an image covers, and it was
//! instantiated under the same limits.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The most that are kept, of all modules together. At 4,000 matches a second some 300 end while a checkpoint of
/// SQLite holds the new ones up.
const SPARES_MAX: usize = 512;

/// The most that are kept for functions, whose instances have more pages written.
const OF_FUNCTIONS_MAX: usize = 64;

/// The purpose of an instance. Each has spares of its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Use {
    Match,
    Function,
}

impl Use {
    /// The most written pages of an instance that is reset. They stay resident, whether the next one needs them or not. A call of a
    /// script's function writes some fifty.
    pub(super) fn pages_max(self) -> usize {
        match self {
            Self::Match => 16,
            Self::Function => 256,
        }
    }
}

/// The newest is last. Instances are dropped outside of the lock, because that takes system calls.
pub(super) struct Spares<T>(Mutex<VecDeque<T>>, usize);

impl<T> Spares<T> {
    pub(super) fn new(purpose: Use) -> Self {
        let len_max = match purpose {
            Use::Match => SPARES_MAX,
            Use::Function => OF_FUNCTIONS_MAX,
        };
        Self(Mutex::default(), len_max)
    }

    /// Keeps one, in place of the oldest if there is no room.
    pub(super) fn keep(&self, spare: T) {
        let mut kept = self.lock();
        let _oldest = (kept.len() == self.1).then(|| kept.pop_front());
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

//! A pool of instances from finished matches and functions, reset for reuse by the same module. Mapping a memory, faulting its pages in and
//! unmapping it is a third of what a short match costs a node.
//!
//! Invariant: a match cannot tell a reused instance from a new one. All state that a memory snapshot covers was reset, and the instance was
//! created under the same limits.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The most spare match instances that are pooled, across all modules. At 4,000 matches a second, about 300 end while a SQLite checkpoint
/// delays the new ones.
const SPARES_MAX: usize = 512;

/// The most spare instances that are pooled for functions, whose instances have more written pages than those of matches.
const OF_FUNCTIONS_MAX: usize = 64;

/// What an instance is used for. Each use has its own pool of spare instances.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Use {
    Match,
    Function,
}

impl Use {
    /// The most pages that an instance may have written and still be reset for reuse. Those pages stay resident, whether or not the next
    /// user needs them. A call of a script's function writes about fifty.
    pub(super) fn pages_max(self) -> usize {
        match self {
            Self::Match => 16,
            Self::Function => 256,
        }
    }
}

/// A bounded pool of spare instances, newest last. Instances are dropped outside the lock, because dropping makes system calls.
pub(super) struct Spares<T>(Mutex<VecDeque<T>>, usize);

impl<T> Spares<T> {
    pub(super) fn new(purpose: Use) -> Self {
        let len_max = match purpose {
            Use::Match => SPARES_MAX,
            Use::Function => OF_FUNCTIONS_MAX,
        };
        Self(Mutex::default(), len_max)
    }

    /// Adds a spare instance to the pool, evicting the oldest if the pool is full.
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

//! Shares a seat's synced state between the client's task, which applies frames, and the application's handles, which read it.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use crate::machine::{Joined, SyncedCopy};

#[derive(Debug)]
pub(crate) struct SharedCopy {
    copy: Mutex<SyncedCopy>,
    is_synced: AtomicBool,
    /// The time origin: times are passed to the synced state as milliseconds since this instant.
    began: Instant,
}

impl SharedCopy {
    pub(crate) fn new(joined: &Joined, began: Instant) -> Self {
        Self {
            copy: Mutex::new(SyncedCopy::new(joined)),
            is_synced: AtomicBool::new(false),
            began,
        }
    }

    pub(crate) fn sit(&self, joined: &Joined, is_synced: bool) {
        self.is_synced.store(is_synced, Ordering::Relaxed);
        let mut copy = self.lock();
        copy.sit(joined);
        if !is_synced {
            copy.clear();
        }
    }

    pub(crate) fn is_synced(&self) -> bool {
        self.is_synced.load(Ordering::Relaxed)
    }

    pub(crate) fn ms(&self, now: Instant) -> f64 {
        now.saturating_duration_since(self.began).as_secs_f64() * 1000.0
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, SyncedCopy> {
        // No code of the application runs under this lock.
        self.copy.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

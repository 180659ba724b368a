//! The revoked sign-ins, in memory. They are checked with every token, without waiting.

use std::collections::HashMap;
use std::sync::RwLock;
use std::time::{Duration, Instant};

use tokio::sync::watch;

/// Token families that were revoked. Each is kept until all its tokens have expired.
pub(super) struct Revoked {
    families: RwLock<HashMap<String, Instant>>,
    keep_for: Duration,
    /// How many revocations have been added in total. Watchers use it as a change signal.
    added: watch::Sender<u64>,
}

impl Revoked {
    pub(super) fn new(keep_for: Duration) -> Self {
        Self {
            families: RwLock::default(),
            keep_for,
            added: watch::Sender::new(0),
        }
    }

    pub(super) fn contains(&self, family: &str) -> bool {
        self.families.read().expect("no holder panics").contains_key(family)
    }

    /// All revoked token families, the latest first.
    pub(super) fn all(&self) -> Vec<String> {
        let mut all = Vec::from_iter(self.families.read().expect("no holder panics").clone());
        all.sort_unstable_by_key(|(_, added_at)| std::cmp::Reverse(*added_at));
        all.into_iter().map(|(family, _)| family).collect()
    }

    pub(super) fn add(&self, families: impl IntoIterator<Item = String>, now: Instant) {
        let mut known = self.families.write().expect("no holder panics");
        let before = known.len();
        for family in families {
            known.entry(family).or_insert(now);
        }
        let added = (known.len() - before) as u64;
        drop(known);
        self.announce(added);
    }

    /// Wakes those who watch the count, if anything was added.
    pub(super) fn announce(&self, added: u64) {
        if added > 0 {
            self.added.send_modify(|count| *count += added);
        }
    }

    pub(super) fn count(&self) -> watch::Receiver<u64> {
        self.added.subscribe()
    }

    pub(super) fn forget_old(&self, now: Instant) {
        let mut known = self.families.write().expect("no holder panics");
        known.retain(|_, added_at| now.duration_since(*added_at) < self.keep_for);
    }
}

//! Tracks which of a match's published values the application has received, and detects those that were removed during a disconnect.

#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Default)]
pub(super) struct Values {
    /// The `seq` of each key's value.
    known: BTreeMap<String, u64>,
    /// The keys that the server has not resent since the seat was resumed. Those that remain were removed in the meantime.
    unconfirmed: BTreeSet<String>,
    questions: u64,
}

impl Values {
    /// Records that a value was published or removed. Returns false if the update is a duplicate or stale.
    pub(super) fn hear(&mut self, key: &str, seq: u64, is_there: bool) -> bool {
        self.unconfirmed.remove(key);
        let is_new = self.known.get(key).is_none_or(|known| seq > *known);
        match (is_new, is_there) {
            (true, true) => drop(self.known.insert(key.to_owned(), seq)),
            (true, false) => drop(self.known.remove(key)),
            (false, _) => {}
        }
        is_new
    }

    /// Starts checking for removed values after the seat has resumed, while the server resends all current ones. Returns the number for a
    /// ping whose answer will mark the end of those, or `None` if no values are known.
    pub(super) fn confirm(&mut self) -> Option<u64> {
        self.questions += 1;
        self.unconfirmed = self.known.keys().cloned().collect();
        (!self.known.is_empty()).then_some(self.questions)
    }

    /// Finishes the check that `confirm` began, when its ping is answered. Returns the keys that the server did not resend, which were
    /// therefore removed. The answer to an older ping is ignored.
    pub(super) fn confirmed(&mut self, question: u64) -> BTreeSet<String> {
        if question != self.questions {
            return BTreeSet::new();
        }
        let removed = std::mem::take(&mut self.unconfirmed);
        self.known.retain(|key, _| !removed.contains(key));
        removed
    }

    /// Lets the current values count as new when the server sends them again.
    pub(super) fn repeat(&mut self) {
        self.known.values_mut().for_each(|seq| *seq = 0);
    }

    pub(super) fn forget(&mut self) {
        self.known.clear();
        self.unconfirmed.clear();
    }
}

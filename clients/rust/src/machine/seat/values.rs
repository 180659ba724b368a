//! Which published values of a match the application knows, and which of them are not there any more.

#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Default)]
pub(super) struct Values {
    /// The `seq` of each key's value.
    known: BTreeMap<String, u64>,
    /// Keys that the server has not named since the seat came back.
    unconfirmed: BTreeSet<String>,
    questions: u64,
}

impl Values {
    /// A value is published or removed. Returns whether that is new.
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

    /// The seat is back, and all current values are on their way. Returns the number of a question to ask: its answer comes behind them.
    pub(super) fn confirm(&mut self) -> Option<u64> {
        self.questions += 1;
        self.unconfirmed = self.known.keys().cloned().collect();
        (!self.known.is_empty()).then_some(self.questions)
    }

    /// The question is answered. Returns the keys that were removed meanwhile. The answer to an older question says nothing.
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

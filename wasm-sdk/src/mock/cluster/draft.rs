//! A table whose latest changes can be taken back, which makes a commit all or nothing.

use std::collections::BTreeMap;
use std::ops::Deref;

pub(super) struct Draft<K, V> {
    rows: BTreeMap<K, V>,
    /// The earlier state of each row that the current commit has set, in order.
    earlier: Vec<(K, Option<V>)>,
}

impl<K, V> Default for Draft<K, V> {
    fn default() -> Self {
        let (rows, earlier) = (BTreeMap::new(), Vec::new());
        Self { rows, earlier }
    }
}

impl<K, V> Deref for Draft<K, V> {
    type Target = BTreeMap<K, V>;

    fn deref(&self) -> &Self::Target {
        &self.rows
    }
}

impl<K: Ord + Clone, V> Draft<K, V> {
    /// Sets a row, or deletes it.
    pub(super) fn set(&mut self, key: K, row: Option<V>) {
        let was = self.replace(key.clone(), row);
        self.earlier.push((key, was));
    }

    /// Ends the current commit, and takes its changes back unless it is accepted.
    pub(super) fn end(&mut self, is_accepted: bool) {
        let earlier = std::mem::take(&mut self.earlier);
        for (key, was) in earlier.into_iter().rev().filter(|_| !is_accepted) {
            self.replace(key, was);
        }
    }

    fn replace(&mut self, key: K, row: Option<V>) -> Option<V> {
        match row {
            Some(row) => self.rows.insert(key, row),
            None => self.rows.remove(&key),
        }
    }
}

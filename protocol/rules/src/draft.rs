//! Holds rows in memory while commits are applied, with an undo log for the current commit's changes.

use std::collections::BTreeMap;

#[derive(Debug)]
pub struct Draft<K, V> {
    rows: BTreeMap<K, V>,
    /// The earlier state of each row that the current commit has set, in order.
    undo: Vec<(K, Option<V>)>,
}

impl<K, V> Default for Draft<K, V> {
    fn default() -> Self {
        BTreeMap::new().into()
    }
}

impl<K, V> From<BTreeMap<K, V>> for Draft<K, V> {
    fn from(rows: BTreeMap<K, V>) -> Self {
        Self { rows, undo: Vec::new() }
    }
}

impl<K: Ord + Clone, V> Draft<K, V> {
    pub fn rows(&self) -> &BTreeMap<K, V> {
        &self.rows
    }

    /// Adds a row as the database has it, unless it is held already.
    pub fn load(&mut self, key: K, row: V) {
        self.rows.entry(key).or_insert(row);
    }

    pub(crate) fn set(&mut self, key: K, row: V) {
        let was = self.rows.insert(key.clone(), row);
        self.undo.push((key, was));
    }

    /// Accepts the current commit: keeps its changes, and clears the undo log.
    pub(crate) fn keep(&mut self) {
        self.undo.clear();
    }

    /// Rolls back the changes of the current commit, which was refused.
    pub(crate) fn undo(&mut self) {
        while let Some((key, was)) = self.undo.pop() {
            match was {
                Some(was) => self.rows.insert(key, was),
                None => self.rows.remove(&key),
            };
        }
    }
}

//! Compares the matches that a node runs with the rows that name it as their owner, and says where they disagree.
//!
//! Invariant: a match counts as missing only if the node had nothing of it in two comparisons in a row, under the same epoch. A backup copy
//! that waits to be rebuilt is not missing, however long it waits.
#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;

use crate::breaks::{Break, is_broken};

/// A disagreement between a match's database row and what this node runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Finding {
    /// The match runs here, and its row names another owner or is over.
    Foreign,
    /// The row says that the match runs here under this epoch, and it does not.
    Missing { epoch: u64 },
    /// The row has an earlier epoch than this node has seen in it: the database has lost writes.
    WentBack,
}

/// Compares a node's running matches with their database rows, and remembers which were missing last time. `M` is the id of a match.
#[derive(Debug, Clone)]
pub struct Audit<M> {
    missing: BTreeMap<M, u64>,
}

impl<M> Default for Audit<M> {
    fn default() -> Self {
        Self {
            missing: BTreeMap::new(),
        }
    }
}

impl<M: Clone + Ord> Audit<M> {
    /// Returns the disagreements between this node's matches and the rows that name it as the owner. `running` has the epochs of the
    /// matches that ran here before `rows` were read. `is_under_way` tells whether the node has a match in another form: as a backup copy,
    /// while it is started, or while its end is written.
    pub fn compare(
        &mut self,
        running: &BTreeMap<M, u64>,
        rows: &BTreeMap<M, u64>,
        is_under_way: impl Fn(&M) -> bool,
    ) -> Vec<(M, Finding)> {
        let mut findings = Vec::new();
        for (id, held) in running {
            match rows.get(id) {
                None => findings.push((id.clone(), Finding::Foreign)),
                Some(stored) if stored < held => findings.push((id.clone(), Finding::WentBack)),
                Some(_) => {}
            }
        }
        let before = std::mem::take(&mut self.missing);
        for (id, &epoch) in rows {
            if running.contains_key(id) || is_under_way(id) && !is_broken(Break::RetakeWhileRebuilding) {
                continue;
            }
            if before.get(id) == Some(&epoch) {
                findings.push((id.clone(), Finding::Missing { epoch }));
            }
            self.missing.insert(id.clone(), epoch);
        }
        findings
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_of_disagreement_is_found_and_a_later_epoch_is_none() {
        let running = BTreeMap::from([("same", 2), ("new backup", 2), ("foreign", 2), ("back", 2)]);
        let mut rows = BTreeMap::from([
            ("same", 2),
            ("new backup", 3),
            ("back", 1),
            ("copy", 2),
            ("gone", 2),
            ("moves", 2),
        ]);
        let mut audit = Audit::default();
        let at_once = [("back", Finding::WentBack), ("foreign", Finding::Foreign)];
        assert_eq!(audit.compare(&running, &rows, |id| *id == "copy"), at_once);
        rows.insert("moves", 4);
        let second = audit.compare(&running, &rows, |id| *id == "copy");
        assert_eq!(second[2..], [("gone", Finding::Missing { epoch: 2 })]);
    }
}

//! Decides whether another process is running under this node's name. The process that starts later exits. That way a wrong configuration
//! cannot stop a running node, and two nodes with one name do not stop each other forever as their supervisors restart them.
//!
//! This file does no IO. A running node renews its database row every few seconds, and clears it on a clean shutdown. Only after a crash is
//! it unclear for some seconds whether the node still runs. A starting node need not wait if its lock file proves that the previous run has
//! ended.

#![deny(clippy::disallowed_methods)]

use rookery_config::LeaseTimes;
use rookery_store::NodeRow;

/// A node whose row was not renewed for this long counts as dead. If it is alive after all (two renewals failed), it
/// notices that it was replaced, stops, and leaves the name to its replacement when it is restarted.
const SILENT_MS: u64 = 2 * LeaseTimes::NODE.renew_every_ms;

/// Whether the name is in use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NameStatus {
    /// No process uses the name.
    Free,
    /// Not decided yet: read the row again soon.
    Unclear,
    /// Another process uses the name.
    Taken,
}

/// What the node's lock file shows about its previous run.
#[derive(Debug)]
pub(super) enum Predecessor {
    /// The run with this generation has ended.
    Ended(u64),
    /// The lock file names this generation, but may be a copy. That run has still ended if it had the peer address that this node has
    /// `bound`. This is certain only on SQLite, whose nodes share a machine: containers on two machines often have the same address.
    Named { generation: u64, bound: Option<String> },
}

impl Predecessor {
    fn has_ended(&self, row: &NodeRow) -> bool {
        match self {
            Self::Ended(generation) => *generation == row.life.generation,
            Self::Named { generation, bound } => {
                *generation == row.life.generation && bound.as_ref() == Some(&row.peer)
            }
        }
    }
}

/// Watches the database row with a starting node's name, to find out whether another process still renews it.
#[derive(Debug)]
pub(super) struct NameWatch {
    predecessor: Option<Predecessor>,
    /// The generation that was seen first, when it had last renewed its row, and the time at which it counts as dead
    /// unless it renews again.
    seen: Option<(u64, u64, u64)>,
}

impl NameWatch {
    pub(super) fn new(predecessor: Option<Predecessor>) -> Self {
        Self {
            predecessor,
            seen: None,
        }
    }

    /// Decides from the current state of the node's database row whether its name is in use.
    pub(super) fn look(&mut self, now_ms: u64, row: Option<&NodeRow>) -> NameStatus {
        let Some(row) = row.filter(|row| row.renewed_at_ms > 0) else {
            return NameStatus::Free;
        };
        let generation = row.life.generation;
        if self.predecessor.as_ref().is_some_and(|before| before.has_ended(row)) {
            return NameStatus::Free;
        }
        let until_ms = now_ms + SILENT_MS.saturating_sub(row.silent_ms);
        let (first, renewed_at_ms, until_ms) = *self.seen.get_or_insert((generation, row.renewed_at_ms, until_ms));
        if (first, renewed_at_ms) != (generation, row.renewed_at_ms) {
            NameStatus::Taken
        } else if now_ms >= until_ms {
            NameStatus::Free
        } else {
            NameStatus::Unclear
        }
    }
}

#[cfg(test)]
mod tests {
    use rookery_protocol::NodeLife;

    use super::*;

    fn row(generation: u64, renewed_at_ms: u64, silent_ms: u64) -> NodeRow {
        NodeRow {
            life: NodeLife {
                name: "a".parse().unwrap(),
                generation,
            },
            client: String::new(),
            peer: "10.0.0.1:7701".into(),
            version: String::new(),
            registered_at_ms: 1,
            renewed_at_ms,
            silent_ms,
        }
    }

    #[test]
    fn a_name_that_nobody_has_or_that_was_given_back_is_free() {
        assert_eq!(NameWatch::new(None).look(0, None), NameStatus::Free);
        assert_eq!(
            NameWatch::new(None).look(0, Some(&row(7, 0, u64::MAX))),
            NameStatus::Free
        );
    }

    #[test]
    fn who_finds_the_mark_of_the_last_life_follows_it_at_once() {
        assert_eq!(
            NameWatch::new(Some(Predecessor::Ended(7))).look(0, Some(&row(7, 1_000, 0))),
            NameStatus::Free
        );
        assert_eq!(
            NameWatch::new(Some(Predecessor::Ended(6))).look(0, Some(&row(7, 1_000, 0))),
            NameStatus::Unclear
        );
    }

    #[test]
    fn a_mark_that_may_be_a_copy_counts_only_with_the_address_of_its_life() {
        for (bound, status) in [
            (Some("10.0.0.1:7701"), NameStatus::Free),
            (Some("10.0.0.1:7711"), NameStatus::Unclear),
            (None, NameStatus::Unclear),
        ] {
            let (generation, bound) = (7, bound.map(str::to_owned));
            let mut watch = NameWatch::new(Some(Predecessor::Named { generation, bound }));
            assert_eq!(watch.look(0, Some(&row(7, 1_000, 0))), status);
        }
    }

    #[test]
    fn a_node_that_renews_its_row_lives() {
        let mut watch = NameWatch::new(None);
        assert_eq!(watch.look(100, Some(&row(7, 1_000, 900))), NameStatus::Unclear);
        assert_eq!(watch.look(1_600, Some(&row(7, 1_000, 2_400))), NameStatus::Unclear);
        assert_eq!(watch.look(1_800, Some(&row(7, 3_500, 100))), NameStatus::Taken);
    }

    #[test]
    fn a_node_that_does_not_renew_its_row_is_dead_after_two_renewals() {
        let mut watch = NameWatch::new(None);
        assert_eq!(watch.look(100, Some(&row(7, 1_000, 900))), NameStatus::Unclear);
        assert_eq!(watch.look(4_199, Some(&row(7, 1_000, 4_999))), NameStatus::Unclear);
        assert_eq!(watch.look(4_200, Some(&row(7, 1_000, 5_000))), NameStatus::Free);
        // It crashed long ago, so there is no need to wait.
        assert_eq!(
            NameWatch::new(None).look(0, Some(&row(7, 1_000, 60_000))),
            NameStatus::Free
        );
    }

    #[test]
    fn who_registers_meanwhile_has_the_name() {
        let mut watch = NameWatch::new(None);
        watch.look(0, Some(&row(7, 1_000, 0)));
        assert_eq!(watch.look(500, Some(&row(8, 1_400, 100))), NameStatus::Taken);
    }
}

//! Tracks, for the directory, which process (generation) of each node is alive and which have ended.
#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;

use crate::identity::{Life, NodeId};
use crate::suspicion::Time;

#[derive(Debug, Default)]
pub(super) struct KnownLives {
    /// The latest generation of each node, and whether it is alive.
    pub(super) known: BTreeMap<NodeId, (u64, bool)>,
    /// The nodes that said goodbye, each with the time from which it counts as ended.
    pub(super) parting: BTreeMap<NodeId, Time>,
}

impl KnownLives {
    /// Whether this node process is known to have ended: it died, left, or was replaced by a newer generation.
    pub(super) fn has_ended(&self, life: &Life) -> bool {
        self.known.get(&life.node).is_some_and(|(generation, alive)| {
            *generation > life.generation || (*generation == life.generation && !alive)
        })
    }
}

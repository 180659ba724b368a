//! Decides whether a node that reaches no other node is the last one alive, or the one that is cut off.
//!
//! Pure. The other nodes' lease rows decide, since a node that is cut off from its peers usually still reaches the database. The node steps
//! down in favour of one that has renewed its lease since, and that either reaches some peer or is alone too and older.
//!
//! Invariant: the nodes never all step down. The last node to become isolated reads no newer row whose node reports reaching a peer. So it
//! steps down only for an older node, and only after the others have had time to read that it is alone.
#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;

use rookery_config::Timing;
use rookery_protocol::NodeLife;

/// How long this node's lease row must have reported it as alone before it steps down for another node that is alone too. Isolated nodes
/// read the leases every second.
const SEEN_WITHIN_MS: u64 = 1_500;

/// Whether this node is connected to its cluster, is the last one left, or is cut off.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Standing {
    /// This node reaches at least one other node.
    Connected,
    /// This node reaches no other node, and the database has not shown yet whether any is alive.
    Undecided,
    /// This node reaches no other node, but none is in a better position, so it carries on.
    Alone,
    /// This node reaches no other node, and others carry on without it.
    CutOff,
}

/// What the table of node leases shows about one node process.
#[derive(Debug, Clone)]
pub(super) struct Sighting {
    pub(super) life: NodeLife,
    pub(super) stamp: u64,
    /// How long the node has not renewed its lease, counting only time in which the database was up.
    pub(super) silent_ms: u64,
    /// Whether the node reports that it reaches other nodes. True if it has written no report yet.
    pub(super) hears: bool,
}

/// Tracks whether this node is cut off or the last one left, from the moment when it lost contact with all others.
#[derive(Debug)]
pub(super) struct Isolation {
    standing: Standing,
    /// The first renewal stamp that was read for each node process. A different stamp shows that it has renewed its lease since.
    first: BTreeMap<NodeLife, u64>,
    reported_since_ms: Option<u64>,
}

impl Default for Isolation {
    fn default() -> Self {
        Self {
            standing: Standing::Undecided,
            first: BTreeMap::new(),
            reported_since_ms: None,
        }
    }
}

impl Isolation {
    pub(super) fn standing(&self) -> Standing {
        self.standing
    }

    /// Updates this node's standing from a new read of the node leases. `rows` has all registered node processes, including this one.
    pub(super) fn read(&mut self, now_ms: u64, me: &NodeLife, timing: &Timing, rows: &[Sighting]) {
        if rows.iter().any(|row| row.life == *me && !row.hears) {
            self.reported_since_ms.get_or_insert(now_ms);
        }
        let is_seen = self
            .reported_since_ms
            .is_some_and(|since_ms| now_ms >= since_ms + SEEN_WITHIN_MS);
        // One late renewal must not bring back a node that has sent its players away.
        let gone_ms = match self.standing {
            Standing::CutOff => timing.stopped_after_ms(),
            Standing::Connected | Standing::Undecided | Standing::Alone => timing.overdue_after_ms(),
        };
        let before = std::mem::take(&mut self.first);
        self.standing = Standing::Alone;
        for row in rows.iter().filter(|row| row.life != *me) {
            let first = before.get(&row.life).copied().unwrap_or(row.stamp);
            self.first.insert(row.life.clone(), first);
            let is_older = (row.life.generation, &row.life.name) < (me.generation, &me.name);
            if row.silent_ms >= gone_ms || self.standing == Standing::CutOff {
                continue;
            } else if row.stamp != first && (row.hears || is_older && is_seen) {
                self.standing = Standing::CutOff;
            } else if row.stamp == first || is_older {
                self.standing = Standing::Undecided;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// The script for a simulated node: when it loses contact with the others, when it dies, and the phase of its lease renewals and reads.
    #[derive(Debug, Clone, Copy)]
    struct Fate {
        alone_ms: u64,
        dies_ms: u64,
        phase_ms: u64,
    }

    const NEVER: u64 = u64::MAX;

    /// Simulates one minute, and returns each node's standing at the end.
    fn run(fates: &[Fate]) -> Vec<Standing> {
        let life = |index: usize| NodeLife {
            name: format!("n{index}").parse().unwrap(),
            generation: index as u64,
        };
        let sighting = |index| Sighting {
            life: life(index),
            stamp: 0,
            silent_ms: 0,
            hears: true,
        };
        let mut rows: Vec<Sighting> = (0..fates.len()).map(sighting).collect();
        let mut nodes: Vec<Isolation> = fates.iter().map(|_| Isolation::default()).collect();
        for now_ms in (0..60_000).step_by(100) {
            for (index, fate) in fates.iter().enumerate() {
                if now_ms < fate.dies_ms && (now_ms + fate.phase_ms).is_multiple_of(2_500) {
                    (rows[index].stamp, rows[index].hears) = (now_ms, now_ms < fate.alone_ms);
                }
                rows[index].silent_ms = now_ms - rows[index].stamp;
            }
            for (index, fate) in fates.iter().enumerate() {
                if now_ms >= fate.alone_ms && (now_ms + fate.phase_ms).is_multiple_of(1_000) {
                    nodes[index].read(now_ms, &life(index), &Timing::DEFAULT, &rows);
                }
            }
            assert!(
                nodes.iter().any(|node| node.standing() != Standing::CutOff)
                    || fates.iter().any(|fate| fate.dies_ms < NEVER),
                "at {now_ms}"
            );
        }
        nodes.iter().map(Isolation::standing).collect()
    }

    fn fate(alone_ms: u64, dies_ms: u64) -> Fate {
        Fate {
            alone_ms,
            dies_ms,
            phase_ms: 0,
        }
    }

    #[test]
    fn a_node_steps_back_while_others_go_on_without_it_however_old_it_is() {
        assert_eq!(
            run(&[fate(5_000, NEVER), fate(NEVER, NEVER), fate(NEVER, NEVER)])[0],
            Standing::CutOff
        );
        assert_eq!(
            run(&[fate(5_000, NEVER), fate(NEVER, 30_000), fate(NEVER, 30_000)])[0],
            Standing::Alone
        );
    }

    proptest! {
        #[test]
        fn of_nodes_that_all_are_alone_the_oldest_stays_and_at_no_time_none(
            fates in prop::collection::vec((0..200_u64, 0..50_u64), 1..6),
        ) {
            let fates: Vec<Fate> = fates.iter().map(|(alone, phase)| Fate { phase_ms: phase * 100, ..fate(alone * 100, NEVER) }).collect();
            let standings = run(&fates);
            prop_assert_eq!(standings[0], Standing::Alone);
            prop_assert!(standings[1..].iter().all(|standing| *standing == Standing::CutOff));
        }
    }
}

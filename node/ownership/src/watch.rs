//! Watches which nodes renew their leases, and claims matches of which neither the owner nor the backup does.
//!
//! The server does not run this: it is the simulation's model of the statements that take matches from a node. The
//! store's tests give the same seeded histories to both, and require the same outcome.
//!
//! A node's lease is over when its stamp has not changed for the length of the lease, by this node's own clock. Stamps
//! are only compared for equality, so steps of the database's clock do not matter. Time counts only while the database
//! can be read: after an outage, every living node has a full lease to renew in before anything is taken from it. The
//! statements go by the database's clock instead, and wait after an outage or a step of that clock.
//!
//! A later life of a node is registered only when the process of the earlier one has ended. So a life that is not in
//! the table any more is over at once.

#![deny(clippy::disallowed_methods)]

use crate::breaks::{Break, is_broken};
use crate::lease::LeaseTimes;
use crate::row::{Claim, Configuration, Row};

/// What one gap between two readings counts for at most. Also the most by which a step of this node's clock can count.
const GAP_MS: u64 = 1_500;

/// How soon a renewal can be missing although the node is well.
const SUSPECT_MS: u64 = 1_000;

/// For how long a renewal holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Terms {
    /// For matches without a backup.
    pub node: LeaseTimes,
    /// For matches with one.
    pub pair_lease_ms: u64,
}

#[derive(Debug, Clone)]
struct Watched<N> {
    node: N,
    stamp: u64,
    /// For how long the stamp was seen not to change.
    silent_ms: u64,
}

/// The state machine. There is one in each node.
#[derive(Debug, Clone)]
pub struct Watch<N> {
    terms: Terms,
    nodes: Vec<Watched<N>>,
    read_ms: Option<u64>,
}

impl<N: Clone + PartialEq> Watch<N> {
    pub fn new(terms: Terms) -> Self {
        Self {
            terms,
            nodes: Vec::new(),
            read_ms: None,
        }
    }

    /// Takes all registered lives of nodes with their stamps, when they have been read. Due about once a second.
    pub fn read(&mut self, now_ms: u64, registered: impl IntoIterator<Item = (N, u64)>) {
        let passed_ms = self
            .read_ms
            .map_or(0, |read_ms| now_ms.saturating_sub(read_ms).min(GAP_MS));
        self.read_ms = Some(now_ms);
        let watched = registered.into_iter().map(|(node, stamp)| {
            let before = self.nodes.iter().find(|watched| watched.node == node);
            let silent_ms = match before {
                Some(before) if before.stamp == stamp => before.silent_ms + passed_ms,
                Some(_) | None => 0,
            };
            Watched { node, stamp, silent_ms }
        });
        self.nodes = watched.collect();
    }

    /// This life's witnesses have given it up (see [`quorum`](crate::quorum)), by the last reading: its leases are over.
    pub fn given_up(&mut self, node: &N) {
        if let Some(watched) = self.nodes.iter_mut().find(|watched| watched.node == *node) {
            watched.silent_ms = self.terms.pair_lease_ms;
        }
    }

    /// What this node may request for a match without a lease and without a backup, whose owner it takes for dead. Its own view is no proof:
    /// the owner must have missed two renewals, too.
    pub fn verdict(&self, row: &Row<N>) -> Option<Claim<N>> {
        let Configuration { owner, backup, .. } = &row.configuration;
        if row.is_over || backup.is_some() || self.read_ms.is_none() {
            return None;
        }
        let mut claim = Claim {
            from: row.configuration.clone(),
            to: None,
            silent: Vec::new(),
        };
        if is_broken(Break::VerdictWithoutWitness) {
            return Some(claim);
        }
        let watched = self.nodes.iter().find(|watched| watched.node == *owner);
        claim.silent.push((owner.clone(), watched.map(|watched| watched.stamp)));
        watched
            .is_none_or(|watched| watched.silent_ms >= self.terms.node.lasts_ms * 3 / 5)
            .then_some(claim)
    }

    /// What this node may request for a match that it neither owns nor has a copy of, by the row as it was read after
    /// the last [`Watch::read`]. A copy under a later epoch than the row's does not count: its owner has died before the
    /// row named it. None while the owner or the backup may be alive.
    ///
    /// The row may name this node as the owner, if the answer to an earlier claim was lost. A backup claims nothing: it
    /// has a copy, or starts the match from its row.
    pub fn claim(&self, me: &N, row: &Row<N>, is_saved: bool) -> Option<Claim<N>> {
        let Configuration { owner, backup, .. } = &row.configuration;
        if row.is_over || self.read_ms.is_none() || backup.as_ref() == Some(me) {
            return None;
        }
        let lease_ms = match backup {
            _ if is_broken(Break::TakeOverOnSuspicion) => SUSPECT_MS,
            Some(_) => self.terms.pair_lease_ms,
            None => self.terms.node.lasts_ms,
        };
        let mut silent = Vec::new();
        for node in std::iter::once(owner).chain(backup).filter(|node| *node != me) {
            let watched = self.nodes.iter().find(|watched| watched.node == *node);
            if watched.is_some_and(|watched| watched.silent_ms < lease_ms) {
                return None;
            }
            silent.push((node.clone(), watched.map(|watched| watched.stamp)));
        }
        let to = is_saved.then(|| row.configuration.next(me.clone(), None));
        let from = row.configuration.clone();
        Some(Claim { from, to, silent })
    }
}

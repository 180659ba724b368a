//! Watches which nodes renew their leases, and claims matches of which neither the owner nor the backup does.
//!
//! The server does not run this: it is the simulation's model of the statements that take matches from a node. The database layer's tests
//! give the same seeded histories to both, and require the same outcome.
//!
//! A node's lease is over when its stamp (the time of its last renewal) has not changed for the length of the lease, by this node's own
//! clock. Stamps are only compared for equality, so steps of the database's clock do not matter. Time counts only while the database can be
//! read: after an outage, every living node has a full lease to renew in before anything is taken from it. The statements go by the
//! database's clock instead, and wait after an outage or a step of that clock.
//!
//! A new process of a node is registered only after the previous one has ended. So a node process that is no longer in the table of node
//! leases counts as dead at once.

#![deny(clippy::disallowed_methods)]

use crate::breaks::{Break, is_broken};
use crate::lease::LeaseTimes;
use crate::row::{Claim, Configuration, Row};

/// The most that a gap between two reads of the node leases adds to a node's silence. It also bounds the effect of a local clock jump.
const GAP_MS: u64 = 1_500;

/// A silence so short that a healthy node can have it. Only the planted fault `TakeOverOnSuspicion` uses it, in place of the lease.
const SUSPECT_MS: u64 = 1_000;

/// The durations of the two kinds of lease.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Terms {
    /// The times of the lease for matches without a backup.
    pub node: LeaseTimes,
    /// The duration of the lease for matches with a backup.
    pub pair_lease_ms: u64,
}

#[derive(Debug, Clone)]
struct Watched<N> {
    node: N,
    stamp: u64,
    /// How long the node's renewal stamp has been seen unchanged.
    silent_ms: u64,
}

/// The state machine that tracks how long each node has gone without renewing its lease. Each simulated node has one.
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

    /// Updates the watch from the table of node leases: each registered node process with its renewal stamp. Call it about once a second.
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

    /// Records that, as of the last read, this node process's witnesses have voted to end its leases (see [`quorum`](crate::quorum)).
    pub fn given_up(&mut self, node: &N) {
        if let Some(watched) = self.nodes.iter_mut().find(|watched| watched.node == *node) {
            watched.silent_ms = self.terms.pair_lease_ms;
        }
    }

    /// Returns the claim that marks a match as lost, for a match without a lease or a backup whose owner this node considers dead. That
    /// opinion is no proof, so it returns `None` until the owner has also missed two renewals.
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

    /// Returns the claim that this node may make on a match that it neither owns nor has a copy of. `None` while the owner or the backup
    /// may be alive. `row` must have been read after the last [`Watch::read`]. A copy under a later epoch than the row's does not count:
    /// its owner died before the row named it.
    ///
    /// The row may name this node as the owner, if the answer to an earlier claim was lost. A backup claims nothing: it has a copy, or
    /// starts the match from its row.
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

//! Models a match's row in the database, which decides who its owner and its backup are. Each change is one
//! compare-and-swap on the whole configuration, under the next epoch.
//!
//! The methods of [`Row`] and [`NodeRow`] are what the database's statements do, written as code. The simulation runs them
//! in the database's place, and the store's tests compare them with the statements.

#![deny(clippy::disallowed_methods)]

use crate::quorum::{self, Renewal};

/// The epoch of a new match. Only under this one may a row name a backup that has nothing yet: the match can be started
/// from its row.
pub const FIRST_EPOCH: u64 = 1;

/// The owner and the backup of a match, and their epoch. `N` identifies one run of a node process, so a restarted node counts as a
/// different one.
#[derive(Debug, Clone, PartialEq, Eq, Hash, serde::Serialize, serde::Deserialize)]
pub struct Configuration<N> {
    pub epoch: u64,
    pub owner: N,
    pub backup: Option<N>,
}

impl<N: Clone> Configuration<N> {
    /// The configuration with this owner and backup under the next epoch.
    pub fn next(&self, owner: N, backup: Option<N>) -> Self {
        Self {
            epoch: self.epoch + 1,
            owner,
            backup,
        }
    }
}

/// The ownership fields of a match's database row.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Row<N> {
    pub configuration: Configuration<N>,
    /// Rises when the match continues from an earlier state than the one whose outputs it had already sent.
    pub incarnation: u64,
    /// The match has ended, has failed or is lost. Nothing changes any more.
    pub is_over: bool,
}

/// A compare-and-swap on a match's configuration, requested by its owner or its backup. It keeps the incarnation.
///
/// It may be retried until its answer is known: only one swap leads to an epoch with this owner and backup, so a row that equals `to` means
/// that an earlier attempt succeeded.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Swap<N> {
    pub from: Configuration<N>,
    pub to: Configuration<N>,
}

/// A third node's request to take over a match, or mark it as lost, because both its owner and its backup must be dead.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Claim<N> {
    pub from: Configuration<N>,
    /// The new configuration, if the match can continue from a saved state. Otherwise the match is lost.
    pub to: Option<Configuration<N>>,
    /// The owner and the backup, each with the stamp of its last renewal, or `None` if that node process was not registered. The
    /// claim fails if one of them has renewed its lease since, or has been registered.
    pub silent: Vec<(N, Option<u64>)>,
}

impl<N: Clone + PartialEq> Row<N> {
    /// Performs a swap if the row still equals `from`. The answer to the requester is the row as it is then.
    pub fn swap(&mut self, swap: &Swap<N>) {
        if !self.is_over && self.configuration == swap.from {
            self.configuration = swap.to.clone();
        }
    }

    /// Performs a claim. `stamp_of` returns the stamp of a node's last renewal, or `None` if that node process is no longer registered. It
    /// is read in the same transaction, and no renewal may come in between.
    pub fn claim(&mut self, claim: &Claim<N>, stamp_of: impl Fn(&N) -> Option<u64>) {
        let is_silent = |(node, stamp): &(N, Option<u64>)| stamp_of(node).is_none_or(|now| Some(now) == *stamp);
        if self.is_over || self.configuration != claim.from || !claim.silent.iter().all(is_silent) {
            return;
        }
        match &claim.to {
            Some(to) => {
                self.configuration = to.clone();
                self.incarnation += 1;
            }
            None => self.is_over = true,
        }
    }
}

/// A node's row in the table of node leases: its current process `L`, its last renewal, and the names `N` of the witnesses that have since
/// voted to end its lease.
#[derive(Debug, Clone)]
pub struct NodeRow<L, N> {
    pub life: L,
    /// The database's time of the last renewal. Each renewal changes it, also when the clock was set back.
    pub stamp: u64,
    pub renewal: Renewal<N>,
    pub votes: Vec<N>,
}

impl<L: PartialEq, N: PartialEq> NodeRow<L, N> {
    /// The row of a node process that registers at the database time `clock_ms`.
    pub fn new(life: L, clock_ms: u64) -> Self {
        let renewal = Renewal {
            number: 0,
            witnesses: Vec::new(),
        };
        Self {
            life,
            stamp: clock_ms,
            renewal,
            votes: Vec::new(),
        }
    }

    /// Renews the lease, unless the row belongs to another process of the node or has a later attempt. Returns whether it did.
    pub fn renew(&mut self, life: &L, renewal: Renewal<N>, clock_ms: u64) -> bool {
        let is_next = self.life == *life && renewal.number > self.renewal.number;
        if is_next {
            (self.stamp, self.renewal) = (clock_ms.max(self.stamp + 1), renewal);
            self.votes.clear();
        }
        is_next
    }

    /// Records a witness's vote to end the node's lease, if the row still has this node process and this renewal.
    pub fn give_up(&mut self, life: &L, renewal: u64, witness: N) {
        if self.life == *life && self.renewal.number == renewal && self.awaits_vote_of(&witness) {
            self.votes.push(witness);
        }
    }

    /// Whether the votes have ended the node's leases.
    pub fn is_given_up(&self) -> bool {
        quorum::is_given_up(self.renewal.witnesses.len(), self.votes.len())
    }

    /// Whether `name` is one of this node's witnesses, and has not yet voted to end its lease.
    pub(crate) fn awaits_vote_of(&self, name: &N) -> bool {
        self.renewal.witnesses.contains(name) && !self.votes.contains(name)
    }
}

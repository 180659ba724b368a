//! Ends the long lease of an owner and backup pair early, when a majority of the cluster is alive and has lost contact with its nodes.
//!
//! A node that cannot renew its lease may be dead, or may keep playing with its backups while the database is down. To tell the two apart,
//! each node names some other nodes as its *witnesses* with every renewal. Without the database, its lease for pairs is valid only while a
//! majority of them vouches for it ([`Support`]). A witness that has neither seen a renewal of the node nor vouched for it for a whole term
//! gives it up, by writing a vote into the node's row ([`Witness`]). When too few witnesses are left for a majority, the lease is over
//! ([`is_given_up`]).
//!
//! Invariant: a node that is given up holds no lease. Every majority contains a witness that gave it up. That witness last vouched more
//! than a term ago, and vouches again only for a later renewal, after which the node has reread the rows of its matches.
#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;

use crate::breaks::{Break, is_broken};

/// The minimum number of witnesses for majority voting to apply to a node's lease. With fewer, the death of an owner and its backup would
/// leave none to vote, so the node needs no vouching.
const WITNESSES_MIN: usize = 3;

/// How many of so many witnesses must vouch for a node. The node is one of them.
fn majority(witnesses: usize) -> usize {
    witnesses / 2 + 1
}

/// Whether a node's lease is over when `votes` of its witnesses have given it up.
pub fn is_given_up(witnesses: usize, votes: usize) -> bool {
    let left = witnesses.saturating_sub(votes);
    witnesses >= WITNESSES_MIN && (left < majority(witnesses) || votes > 0 && is_broken(Break::GiveUpWithoutMajority))
}

/// What a node writes into its row when it renews its lease.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Renewal<N> {
    /// The sequence number of the renewal, which rises with each attempt.
    pub number: u64,
    pub witnesses: Vec<N>,
}

/// Tracks until when a majority of a node's witnesses vouches for its lease on matches with a backup. `N` is the name of a node.
#[derive(Debug, Clone)]
pub struct Support<N> {
    me: N,
    term_ms: u64,
    /// The last renewal that is known to be written, and when it was requested.
    confirmed: (Renewal<N>, u64),
    /// A later, unconfirmed renewal that the node's row may already have, and when it was requested.
    attempted: Option<(Renewal<N>, u64)>,
    /// For each witness, the time of the latest request for which it vouched.
    vouched_ms: BTreeMap<N, u64>,
}

impl<N: Clone + Ord> Support<N> {
    /// Creates the state for a node whose registration was requested at `asked_ms`. It has no witnesses yet.
    pub fn new(me: N, term_ms: u64, asked_ms: u64) -> Self {
        let registration = Renewal {
            number: 0,
            witnesses: Vec::new(),
        };
        Self {
            me,
            term_ms,
            confirmed: (registration, asked_ms),
            attempted: None,
            vouched_ms: BTreeMap::new(),
        }
    }

    /// Returns the next renewal. The witnesses change only once the last attempt is confirmed. The caller must apply
    /// [`Support::until_ms`] before it requests the renewal.
    pub fn attempt(&mut self, now_ms: u64, wanted: Vec<N>) -> Renewal<N> {
        let renewal = match self.attempted.take() {
            Some((last, _)) => Renewal {
                number: last.number + 1,
                witnesses: last.witnesses,
            },
            None => Renewal {
                number: self.renewal() + 1,
                witnesses: wanted,
            },
        };
        self.attempted = Some((renewal.clone(), now_ms));
        renewal
    }

    /// Records that the last attempted renewal was written. If the lease had expired, the node's match rows must be reread first.
    pub fn confirm(&mut self) {
        if let Some(attempted) = self.attempted.take() {
            self.confirmed = attempted;
            self.vouched_ms.clear();
        }
    }

    /// The number of the last confirmed renewal, which is sent with each request to a witness.
    pub fn renewal(&self) -> u64 {
        self.confirmed.0.number
    }

    /// The witnesses to ask while renewals fail.
    pub fn witnesses(&self) -> Vec<N> {
        let sets = self.sets().filter(|set| set.len() >= WITNESSES_MIN);
        let mut others: Vec<N> = sets.flatten().filter(|node| **node != self.me).cloned().collect();
        others.sort_unstable();
        others.dedup();
        others
    }

    /// Records that a witness has vouched for this node, in answer to a request sent at `asked_ms`.
    pub fn vouched(&mut self, witness: N, asked_ms: u64) {
        let last_ms = self.vouched_ms.entry(witness).or_default();
        *last_ms = asked_ms.max(*last_ms);
    }

    /// The time until which the witnesses cannot have voted this node's lease away.
    pub fn until_ms(&self) -> u64 {
        self.sets()
            .map(|set| self.supported_until_ms(set))
            .min()
            .unwrap_or(u64::MAX)
    }

    /// The sets of witnesses that the node's row may name: that of the confirmed renewal, and that of any unconfirmed one.
    fn sets(&self) -> impl Iterator<Item = &[N]> {
        let renewals = std::iter::once(&self.confirmed).chain(&self.attempted);
        renewals.map(|(renewal, _)| renewal.witnesses.as_slice())
    }

    fn supported_until_ms(&self, witnesses: &[N]) -> u64 {
        if witnesses.len() < WITNESSES_MIN {
            return u64::MAX;
        }
        let vouched_ms = |node: &N| match *node == self.me {
            true => u64::MAX,
            false => self.vouched_ms.get(node).copied().unwrap_or(0),
        };
        let mut times_ms: Vec<u64> = witnesses.iter().map(vouched_ms).collect();
        times_ms.sort_unstable_by(|a, b| b.cmp(a));
        times_ms[majority(witnesses.len()) - 1].max(self.confirmed.1) + self.term_ms
    }
}

#[derive(Debug, Clone)]
struct Watched {
    renewal: u64,
    /// When the watched node's latest renewal was first seen, or this witness last vouched for it.
    heard_ms: u64,
    /// The lowest renewal number for which this witness still vouches.
    vouches_from: u64,
}

/// A node's state as a witness, which vouches for other nodes' leases or votes to end them. `L` identifies one run of a node.
#[derive(Debug, Clone)]
pub struct Witness<L> {
    /// How long a node must be silent before this witness gives it up: the term, plus a margin for clock drift.
    wait_ms: u64,
    /// The state of each registered node process. `None` before the table of node leases is first read.
    watched: Option<BTreeMap<L, Watched>>,
}

impl<L: Clone + Ord> Witness<L> {
    pub fn new(term_ms: u64, margin_ms: u64) -> Self {
        Self {
            wait_ms: term_ms + margin_ms,
            watched: None,
        }
    }

    /// Updates the witness from the table of node leases. Each entry is a node process, the number of its last renewal, and whether its row
    /// has a vote under this node's name.
    pub fn read(&mut self, now_ms: u64, rows: impl IntoIterator<Item = (L, u64, bool)>) {
        let before = self.watched.take();
        let watch = |(life, renewal, has_voted): (L, u64, bool)| {
            let vouches_from = match &before {
                Some(before) => before.get(&life).map_or(0, |known| known.vouches_from),
                // An earlier life of this node may have given it up.
                None => renewal + u64::from(has_voted),
            };
            let known = before.as_ref().and_then(|before| before.get(&life));
            let same = known.filter(|known| known.renewal == renewal);
            let heard_ms = same.map_or(now_ms, |same| same.heard_ms);
            (
                life,
                Watched {
                    renewal,
                    heard_ms,
                    vouches_from,
                },
            )
        };
        self.watched = Some(rows.into_iter().map(watch).collect());
    }

    /// Whether this node vouches for a node process whose last confirmed renewal has this number. That renewal counts as seen from now on,
    /// so a witness that is asked after each renewal need not read the node leases to know when a term begins.
    pub fn vouch(&mut self, now_ms: u64, life: &L, renewal: u64) -> bool {
        match self.watched.as_mut().map(|watched| watched.get_mut(life)) {
            None => false,
            // Its term begins when it is first read, which is later.
            Some(None) => true,
            Some(Some(watched)) if renewal >= watched.vouches_from => {
                watched.heard_ms = now_ms;
                watched.renewal = watched.renewal.max(renewal);
                true
            }
            Some(Some(_)) => false,
        }
    }

    /// Votes to end a node process's lease if it has been silent for a term. Returns the renewal number that the vote applies to.
    pub fn give_up(&mut self, now_ms: u64, life: &L) -> Option<u64> {
        let watched = self.watched.as_mut()?.get_mut(life)?;
        if now_ms < watched.heard_ms + self.wait_ms {
            return None;
        }
        watched.vouches_from = watched.vouches_from.max(watched.renewal + 1);
        Some(watched.renewal)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn votes_end_a_lease_exactly_when_they_leave_no_majority() {
        let needed = |witnesses| (0..=witnesses).find(|votes| is_given_up(witnesses, *votes));
        assert_eq!(
            [1, 2, 3, 4, 5, 9].map(needed),
            [None, None, Some(2), Some(2), Some(3), Some(5)]
        );
    }

    #[test]
    fn a_node_needs_a_majority_of_every_set_that_its_row_may_have() {
        let mut support = Support::new('a', 100, 0);
        assert_eq!(support.until_ms(), u64::MAX);
        support.attempt(10, "abc".chars().collect());
        support.confirm();
        assert_eq!(support.until_ms(), 110);
        support.attempt(20, "adefg".chars().collect());
        assert_eq!(
            support.attempt(30, vec!['a']).witnesses.len(),
            5,
            "the row may have these"
        );
        support.vouched('b', 50);
        support.vouched('d', 60);
        assert_eq!(support.until_ms(), 110);
        support.vouched('e', 70);
        assert_eq!(support.until_ms(), 150);
    }

    #[test]
    fn a_term_begins_when_the_witness_first_hears_of_the_last_renewal_from_the_node_or_from_its_row() {
        for (in_row, due_ms) in [(9, 160), (10, 190)] {
            let mut witness = Witness::new(100, 10);
            witness.read(0, [('a', 7, false)]);
            witness.vouch(50, &'a', 9);
            witness.read(80, [('a', in_row, false)]);
            assert_eq!(witness.give_up(due_ms - 1, &'a'), None);
            assert_eq!(witness.give_up(due_ms, &'a'), Some(in_row));
        }
    }

    #[test]
    fn a_witness_that_gave_a_node_up_vouches_only_for_a_later_renewal_also_after_a_restart() {
        let mut witness = Witness::new(100, 10);
        witness.read(0, [('a', 7, false)]);
        assert!(witness.vouch(50, &'a', 7));
        assert_eq!(
            (witness.give_up(159, &'a'), witness.give_up(160, &'a')),
            (None, Some(7))
        );
        // The answer to this renewal is lost.
        witness.read(170, [('a', 8, false)]);
        for row in [('a', 7, true), ('a', 8, false)] {
            let mut restarted = Witness::new(100, 10);
            assert!(!restarted.vouch(0, &'a', 7));
            restarted.read(0, [row]);
            assert!(!restarted.vouch(0, &'a', 7) && restarted.vouch(0, &'a', 8));
        }
        assert!(!witness.vouch(180, &'a', 7) && witness.vouch(180, &'a', 8));
    }
}

//! Decides which parked matches a node resumes, and in which order.
//!
//! It does no IO. Nodes that see the same members divide the matches the same way, without exchanging messages. That only avoids duplicate
//! work: the database decides who gets a match.

#![deny(clippy::disallowed_methods)]

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};

use rookery_protocol::{MatchId, NodeName};
use rookery_store::ParkedEntry;

/// The maximum number of matches in a batch, which is one transaction. `BATCH_BYTES_MAX` bounds its size.
const BATCH_LEN_MAX: usize = 64;
const BATCH_BYTES_MAX: u64 = 8 << 20;

/// The maximum number of batches in flight. The limit bounds memory, while the overlap hides round trips to a distant database.
pub(super) const BATCHES_MAX: usize = 4;

pub(super) fn is_full(len: usize, bytes: u64) -> bool {
    len >= BATCH_LEN_MAX || bytes >= BATCH_BYTES_MAX
}

/// A node that resumes matches, or is about to.
#[derive(Debug, Clone)]
pub(super) struct Taker {
    pub(super) name: NodeName,
    pub(super) region: Option<String>,
}

/// The parked matches that this node resumes next, and those that it asks other nodes to resume.
#[derive(Debug, Default)]
pub(super) struct Batch {
    pub(super) own: Vec<MatchId>,
    /// Matches that a request on this node is waiting for but that are assigned to other nodes. Those nodes are asked to resume them first.
    pub(super) hints: Vec<(NodeName, MatchId)>,
}

/// The parked matches that remain in one round of resuming, in order of priority.
#[derive(Debug)]
pub(super) struct Queue {
    waiting: BTreeMap<MatchId, ParkedEntry>,
    /// The matches in reverse order of priority: the next to resume is at the end.
    order: Vec<MatchId>,
}

impl Queue {
    pub(super) fn new(mut entries: Vec<ParkedEntry>) -> Self {
        entries.sort_by_key(|entry| (entry.players, Reverse(entry.id)));
        Self {
            order: entries.iter().map(|entry| entry.id).collect(),
            waiting: entries.into_iter().map(|entry| (entry.id, entry)).collect(),
        }
    }

    /// Returns the next batch: first the matches that requests are waiting for, then those with the most players. If `takers` is empty,
    /// this node takes them all.
    pub(super) fn next(&mut self, local: &NodeName, takers: &[Taker], awaited: &mut BTreeSet<MatchId>) -> Batch {
        let (mut batch, mut bytes) = (Batch::default(), 0);
        while !is_full(batch.own.len(), bytes) {
            let first = awaited.pop_first();
            let Some(id) = first.or_else(|| self.order.pop()) else {
                break;
            };
            let Some(entry) = self.waiting.get(&id) else { continue };
            match taker_of(entry.id, &entry.region, takers).filter(|name| *name != local) {
                None => {
                    bytes += entry.bytes;
                    batch.own.push(id);
                }
                Some(other) if first.is_some() => batch.hints.push((other.clone(), id)),
                Some(_) => continue,
            }
            self.waiting.remove(&id);
        }
        batch
    }
}

/// Chooses the node that resumes a match, by rendezvous hashing. Nodes in the match's region are preferred.
pub(super) fn taker_of<'a>(id: MatchId, region: &Option<String>, takers: &'a [Taker]) -> Option<&'a NodeName> {
    let rank = |taker: &&Taker| {
        let mut hasher = DefaultHasher::new();
        (id, &taker.name).hash(&mut hasher);
        (taker.region == *region, hasher.finish())
    };
    takers.iter().max_by_key(rank).map(|taker| &taker.name)
}

#[cfg(test)]
mod tests {
    use rand::rngs::StdRng;
    use rand::{RngExt, SeedableRng};

    use super::*;

    #[test]
    fn each_match_goes_to_one_node_of_its_region_with_the_awaited_and_the_full_ones_first() {
        let takers = [("a", "eu"), ("b", "eu"), ("c", "us")].map(|(name, region)| Taker {
            name: name.parse().unwrap(),
            region: Some(region.into()),
        });
        for seed in 0..20 {
            let mut rng = StdRng::seed_from_u64(seed);
            let entries = Vec::from_iter((0..600).map(|no| ParkedEntry {
                id: MatchId::from_u128(no),
                epoch: 2,
                players: rng.random_range(0..5),
                region: Some(["eu", "us", "gone"][rng.random_range(0..3_usize)].into()),
                bytes: rng.random_range(1..1 << (4 + seed)),
                is_current: true,
            }));
            let awaited = BTreeSet::from_iter((0..30).map(|_| MatchId::from_u128(rng.random_range(0..600))));
            let mut all = BTreeSet::new();
            for taker in &takers {
                let (mut queue, mut left) = (Queue::new(entries.clone()), awaited.clone());
                let (mut taken, mut hints) = (Vec::new(), 0);
                loop {
                    let batch = queue.next(&taker.name, &takers, &mut left);
                    hints += batch.hints.len();
                    let own = Vec::from_iter(batch.own.iter().map(|id| &entries[id.to_u128() as usize]));
                    let Some((_, before)) = own.split_last() else { break };
                    assert!(
                        !is_full(before.len(), before.iter().map(|entry| entry.bytes).sum()),
                        "seed {seed}"
                    );
                    taken.extend(own);
                }
                let (first, rest) = taken.split_at(awaited.len() - hints);
                assert!(first.iter().all(|entry| awaited.contains(&entry.id)), "seed {seed}");
                assert!(
                    rest.len() > 100 && rest.is_sorted_by_key(|entry| Reverse(entry.players)),
                    "seed {seed}"
                );
                for entry in taken {
                    assert!(
                        entry.region == taker.region || entry.region.as_deref() == Some("gone"),
                        "seed {seed}"
                    );
                    assert!(all.insert(entry.id), "seed {seed}");
                }
            }
            assert_eq!(all.len(), entries.len(), "seed {seed}");
        }
    }
}

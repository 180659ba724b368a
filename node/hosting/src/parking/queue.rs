//! Which parked matches a node resumes, and in which order.
//!
//! Pure. Nodes that see the same members divide the matches alike, without a message. That only saves work: the store decides.

#![deny(clippy::disallowed_methods)]

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};

use rookery_protocol::{MatchId, NodeName};
use rookery_store::ParkedEntry;

/// A batch is one transaction. It is closed when it has this many matches or bytes.
const BATCH_LEN_MAX: usize = 64;
const BATCH_BYTES_MAX: u64 = 8 << 20;

/// Batches that are under way at once. They bound the memory, and hide the round trips to a far database.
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

/// What one node does next.
#[derive(Debug, Default)]
pub(super) struct Batch {
    pub(super) own: Vec<MatchId>,
    /// Matches that are awaited here, and that other nodes should resume first.
    pub(super) hints: Vec<(NodeName, MatchId)>,
}

/// One pass through the parked matches.
#[derive(Debug)]
pub(super) struct Queue {
    waiting: BTreeMap<MatchId, ParkedEntry>,
    /// The next one is last.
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

    /// Takes the awaited matches, and then those with most players. Without `takers`, all are this node's own.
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

/// Rendezvous hashing, within the match's region if that has a node.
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

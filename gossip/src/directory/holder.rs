//! Keeps the directory entries that this node holds, each with the version of its last change. For each replica it also keeps the checksums
//! of the entries that the replica should have (`digest.rs`), which are compared every [`REFRESH`].
#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;

use bytes::Bytes;

use super::digest::{Checksums, Sum};
use super::key::{BUCKETS, Key, keys_in};
use super::lifetimes::REFRESH;
use super::message::{Digest, Put, Stand};
use super::rendezvous::Rendezvous;
use crate::identity::NodeId;
use crate::suspicion::Time;

/// How many more digests are sent to a replica that should no longer have any entry, in case a withdrawal was lost.
const EMPTY_ROUNDS: u8 = 3;

#[derive(Debug)]
pub(super) struct Holder {
    generation: u64,
    entries: BTreeMap<Key, HeldEntry>,
    /// The version number of the last change that this process made to its entries.
    version: u64,
    view: BTreeMap<NodeId, ReplicaView>,
}

#[derive(Debug)]
struct HeldEntry {
    epoch: u64,
    version: u64,
    value: Bytes,
}

/// Tracks which of this node's entries one replica should have.
#[derive(Debug)]
struct ReplicaView {
    checksums: Checksums,
    /// The bucket checksums as of the last digest sent, to which the replica's answer refers.
    sent: Vec<Sum>,
    due: Time,
    /// How many consecutive digests covered no entries.
    empty_rounds: u8,
}

impl Holder {
    pub(super) fn new(generation: u64) -> Self {
        Self {
            generation,
            entries: BTreeMap::new(),
            version: 0,
            view: BTreeMap::new(),
        }
    }

    /// Adds or updates this node's entry under `key`. Returns whether anything changed.
    pub(super) fn hold(&mut self, now: Time, key: Key, epoch: u64, value: Bytes, replicas: &[NodeId]) -> bool {
        let same = |held: &HeldEntry| held.epoch == epoch && held.value == value;
        if self.entries.get(&key).is_some_and(same) {
            return false;
        }
        self.version += 1;
        let version = self.version;
        let before = self.entries.insert(key, HeldEntry { epoch, version, value });
        let generation = self.generation;
        for replica in replicas {
            let checksums = &mut self.view(now, replica).checksums;
            if let Some(before) = &before {
                checksums.remove(key, generation, before.version);
            }
            checksums.add(key, generation, version);
        }
        true
    }

    /// Removes this node's entry under `key`. Returns the version of the withdrawal, or `None` if there was no entry.
    pub(super) fn release(&mut self, now: Time, key: Key, replicas: &[NodeId]) -> Option<u64> {
        let before = self.entries.remove(&key)?;
        self.version += 1;
        let generation = self.generation;
        for replica in replicas {
            self.view(now, replica)
                .checksums
                .remove(key, generation, before.version);
        }
        Some(self.version)
    }

    fn view(&mut self, now: Time, replica: &NodeId) -> &mut ReplicaView {
        if !self.view.contains_key(replica) {
            let view = ReplicaView {
                checksums: Checksums::default(),
                sent: Vec::new(),
                due: now + REFRESH,
                empty_rounds: 0,
            };
            self.view.insert(replica.clone(), view);
        }
        self.view.get_mut(replica).expect("it was just put there")
    }

    /// Recomputes which replica should have which entry, after the set of replicas has changed.
    pub(super) fn assign(&mut self, now: Time, rendezvous: &Rendezvous) {
        self.view.values_mut().for_each(|view| view.checksums.clear());
        let known: Vec<(Key, u64)> = self.entries.iter().map(|(key, held)| (*key, held.version)).collect();
        let generation = self.generation;
        for (key, version) in known {
            for replica in rendezvous.replicas(key) {
                self.view(now, &replica).checksums.add(key, generation, version);
            }
        }
    }

    /// The replicas that are due for a digest.
    pub(super) fn replicas_due(&mut self, now: Time) -> Vec<NodeId> {
        let mut due = Vec::new();
        self.view.retain(|replica, view| {
            if view.due > now {
                return true;
            }
            view.due = now + REFRESH;
            let rounds = view.empty_rounds + 1;
            view.empty_rounds = if view.checksums.is_empty() { rounds } else { 0 };
            due.push(replica.clone());
            view.empty_rounds < EMPTY_ROUNDS
        });
        due
    }

    /// Returns the digest of all entries that a replica should have now, and remembers its checksums for the answer.
    pub(super) fn digest(&mut self, replica: &NodeId) -> Digest {
        let (count, hash) = match self.view.get_mut(replica) {
            Some(view) => {
                view.sent = view.checksums.sums();
                view.checksums.total()
            }
            None => (0, 0),
        };
        Digest { count, hash }
    }

    /// Compares a replica's bucket checksums with those of the last digest sent to it. A replica sends them when a digest does not match,
    /// or when it finds this node alive again.
    pub(super) fn compare(&self, replica: &NodeId, known: &[Sum]) -> Differences {
        let mut found = Differences::default();
        let view = self.view.get(replica);
        // A replica that took this node for dead may send what it has before the first digest.
        let unsaid = view
            .filter(|view| view.sent.is_empty())
            .map(|view| view.checksums.sums());
        let sent = unsaid
            .as_deref()
            .or(view.map(|view| &view.sent[..]))
            .unwrap_or_default();
        for index in 0..BUCKETS {
            let sent = sent.get(index).copied().unwrap_or_default();
            let bucket = u8::try_from(index).expect("there are 64 buckets");
            let known = known.get(index).copied().unwrap_or_default();
            if known == sent {
                found.same |= 1 << bucket;
            } else if known.0 == 0 {
                found.unknown.push(bucket);
            } else {
                found.differing.push(bucket);
            }
        }
        found
    }

    /// The list of all entries that a replica should have in a bucket.
    pub(super) fn stand(&self, replica: &NodeId, bucket: u8, rendezvous: &Rendezvous) -> Stand {
        let keys = keys_in(&self.entries, bucket).filter(|key| rendezvous.replicas(*key).contains(replica));
        Stand {
            bucket,
            version: self.version,
            entries: keys.map(|key| (key, self.entries[&key].version)).collect(),
        }
    }

    /// Whether `replica` should have, or recently had, any of this node's entries.
    pub(super) fn has_for(&self, replica: &NodeId) -> bool {
        self.view.contains_key(replica)
    }

    pub(super) fn holds(&self, key: Key) -> bool {
        self.entries.contains_key(&key)
    }

    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = Key> {
        self.entries.keys().copied()
    }

    pub(super) fn put(&self, key: Key) -> Option<Put> {
        let held = self.entries.get(&key)?;
        Some(Put {
            key,
            epoch: held.epoch,
            version: held.version,
            value: held.value.clone(),
        })
    }
}

/// The result of comparing bucket checksums with a replica: the buckets that match (a bit mask), are empty there, or differ.
#[derive(Debug, Default)]
pub(super) struct Differences {
    pub(super) same: u64,
    pub(super) unknown: Vec<u8>,
    pub(super) differing: Vec<u8>,
}

//! Tracks the directory updates pending for each node. They are kept as sets of keys, so an entry that changes twice before it is sent goes
//! out once, in its newest state (`batch.rs` builds the messages). A full set drops new keys: the next digest or watch renewal repairs the
//! loss.
#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, BTreeSet};

use super::digest::Sum;
use super::key::Key;
use super::message::Message;
use crate::identity::{Life, NodeId};

/// The most keys of one kind that may be pending for one node. It is twice the number of matches on a large node.
const WAITING_MAX: usize = 1 << 18;

#[derive(Debug, Default)]
pub(super) struct Outgoing {
    to: BTreeMap<NodeId, Unsent>,
}

impl Outgoing {
    pub(super) fn to(&mut self, node: NodeId) -> &mut Unsent {
        self.to.entry(node).or_default()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.to.values().all(Unsent::is_empty)
    }

    pub(super) fn iter_mut(&mut self) -> impl Iterator<Item = (&NodeId, &mut Unsent)> {
        self.to.iter_mut()
    }

    /// Removes and returns all updates pending for one node.
    pub(super) fn take(&mut self, node: &NodeId) -> Option<Unsent> {
        self.to.remove(node).filter(|unsent| !unsent.is_empty())
    }

    /// Drops the pending updates of the nodes for which `stays` returns false.
    pub(super) fn retain(&mut self, stays: impl Fn(&NodeId) -> bool) {
        self.to.retain(|node, _| stays(node));
    }

    pub(super) fn tidy(&mut self) {
        self.to.retain(|_, unsent| !unsent.is_empty());
    }
}

/// The directory updates pending for one node.
#[derive(Debug, Default)]
pub(super) struct Unsent {
    pub(super) withdrawn: BTreeMap<Key, u64>,
    pub(super) puts: BTreeSet<Key>,
    pub(super) missing: BTreeSet<Key>,
    pub(super) unwatches: BTreeSet<Key>,
    pub(super) watches: BTreeSet<Key>,
    /// The watched keys whose state must be sent to the node, each with the holders that withdrew their entry since the last send.
    pub(super) changed: BTreeMap<Key, BTreeMap<Life, u64>>,
    /// Whether the node is due to be sent a digest of this node's entries that it should have.
    pub(super) digest: bool,
    /// The bucket checksums to send to the node, because its digest did not match them.
    pub(super) differs: Option<Vec<Sum>>,
    /// A bit mask of the buckets to report as matching. `stands` has the buckets whose entries must be listed in full.
    pub(super) same: u64,
    pub(super) stands: BTreeSet<u8>,
    /// The keys to forward to the node because this node is not their replica, each with the holders that withdrew their entry.
    pub(super) forwards: BTreeMap<Key, BTreeMap<Life, u64>>,
    pub(super) forwarded_watches: BTreeSet<(Key, NodeId)>,
}

fn add(set: &mut BTreeSet<Key>, key: Key) {
    if set.len() < WAITING_MAX {
        set.insert(key);
    }
}

fn note(gone: &mut BTreeMap<Life, u64>, withdrawn: Option<(&Life, u64)>) {
    if let Some((life, version)) = withdrawn {
        let latest = gone.entry(life.clone()).or_default();
        *latest = version.max(*latest);
    }
}

impl Unsent {
    pub(super) fn put(&mut self, key: Key) {
        add(&mut self.puts, key);
    }

    pub(super) fn withdraw(&mut self, key: Key, version: u64) {
        self.puts.remove(&key);
        if self.withdrawn.len() < WAITING_MAX {
            self.withdrawn.insert(key, version);
        }
    }

    pub(super) fn missing(&mut self, key: Key) {
        add(&mut self.missing, key);
    }

    pub(super) fn watch(&mut self, key: Key) {
        self.unwatches.remove(&key);
        add(&mut self.watches, key);
    }

    pub(super) fn unwatch(&mut self, key: Key) {
        self.watches.remove(&key);
        add(&mut self.unwatches, key);
    }

    pub(super) fn changed(&mut self, key: Key, withdrawn: Option<(&Life, u64)>) {
        if self.changed.len() < WAITING_MAX || self.changed.contains_key(&key) {
            note(self.changed.entry(key).or_default(), withdrawn);
        }
    }

    pub(super) fn digest(&mut self) {
        self.digest = true;
    }

    pub(super) fn differs(&mut self, sums: Vec<Sum>) {
        self.differs = Some(sums);
    }

    pub(super) fn stands(&mut self, same: u64, buckets: impl IntoIterator<Item = u8>) {
        self.same |= same;
        self.stands.extend(buckets);
    }

    pub(super) fn forward(&mut self, key: Key, withdrawn: Option<(&Life, u64)>) {
        if self.forwards.len() < WAITING_MAX || self.forwards.contains_key(&key) {
            note(self.forwards.entry(key).or_default(), withdrawn);
        }
    }

    pub(super) fn forward_watch(&mut self, key: Key, watcher: NodeId) {
        if self.forwarded_watches.len() < WAITING_MAX {
            self.forwarded_watches.insert((key, watcher));
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.withdrawn.is_empty()
            && self.puts.is_empty()
            && self.missing.is_empty()
            && self.unwatches.is_empty()
            && self.watches.is_empty()
            && self.changed.is_empty()
            && !self.digest
            && self.differs.is_none()
            && self.same == 0
            && self.stands.is_empty()
            && self.forwards.is_empty()
            && self.forwarded_watches.is_empty()
    }

    /// Marks the keys of a message that could not be sent as pending again. Newer pending changes are kept.
    pub(super) fn put_back(&mut self, message: &Message) {
        match message {
            Message::Put(puts) => puts.iter().for_each(|put| {
                // If it was taken back meanwhile, the holder has nothing to put, and nothing is sent.
                add(&mut self.puts, put.key);
            }),
            Message::Withdraw(keys) => keys.iter().for_each(|(key, version)| {
                let latest = self.withdrawn.entry(*key).or_insert(*version);
                *latest = (*latest).max(*version);
            }),
            Message::Missing(keys) => keys.iter().for_each(|key| self.missing(*key)),
            Message::Watch(keys) => keys.iter().for_each(|key| {
                if !self.unwatches.contains(key) {
                    add(&mut self.watches, *key);
                }
            }),
            Message::Unwatch(keys) => keys.iter().for_each(|key| {
                if !self.watches.contains(key) {
                    add(&mut self.unwatches, *key);
                }
            }),
            Message::Changed(states) => states.iter().for_each(|state| {
                self.changed(state.key, None);
                for (life, version) in &state.withdrawn {
                    self.changed(state.key, Some((life, *version)));
                }
            }),
            Message::Digest(_) => self.digest = true,
            // A later comparison is about a later digest.
            Message::Differs(sums) => self.differs = self.differs.take().or_else(|| Some(sums.clone())),
            Message::Same(same) => self.same |= same.buckets,
            Message::Stand(stands) => self.stands.extend(stands.iter().map(|stand| stand.bucket)),
            Message::Forward(states) => states.iter().for_each(|state| {
                self.forward(state.key, None);
                for (life, version) in &state.withdrawn {
                    self.forward(state.key, Some((life, *version)));
                }
            }),
            Message::ForwardWatch(watches) => watches.iter().for_each(|(key, watcher)| {
                self.forward_watch(*key, watcher.clone());
            }),
        }
    }
}

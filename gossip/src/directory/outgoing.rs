//! What waits to be sent to each node. It is kept as sets of keys, so that an entry that changes twice before it is sent is sent once, in
//! its newest state (`batch.rs` writes the messages). A set that is full takes no more: the next digest or renewed watch repairs the loss.
#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, BTreeSet};

use super::digest::Sum;
use super::key::Key;
use super::message::Message;
use crate::identity::{Life, NodeId};

/// Keys of one kind that wait for one node. Twice as many matches as a large node runs.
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

    /// Takes everything for one node.
    pub(super) fn take(&mut self, node: &NodeId) -> Option<Unsent> {
        self.to.remove(node).filter(|unsent| !unsent.is_empty())
    }

    /// Drops what was for nodes that are gone.
    pub(super) fn retain(&mut self, stays: impl Fn(&NodeId) -> bool) {
        self.to.retain(|node, _| stays(node));
    }

    pub(super) fn tidy(&mut self) {
        self.to.retain(|_, unsent| !unsent.is_empty());
    }
}

/// What waits for one node.
#[derive(Debug, Default)]
pub(super) struct Unsent {
    pub(super) withdrawn: BTreeMap<Key, u64>,
    pub(super) puts: BTreeSet<Key>,
    pub(super) missing: BTreeSet<Key>,
    pub(super) unwatches: BTreeSet<Key>,
    pub(super) watches: BTreeSet<Key>,
    /// Keys whose state a watcher is sent, with the holders that took their entry back since it was last sent.
    pub(super) changed: BTreeMap<Key, BTreeMap<Life, u64>>,
    /// A digest of what the node should have of this node's entries is due.
    pub(super) digest: bool,
    /// The checksums that a digest of the node did not match.
    pub(super) differs: Option<Vec<Sum>>,
    /// The buckets that match at both ends, as bits, and those of which all entries are to be listed.
    pub(super) same: u64,
    pub(super) stands: BTreeSet<u8>,
    /// Keys that were sent to this node by mistake, with the holders that took their entry back.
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

    /// Enters again what a message that could not be sent was about. What has changed meanwhile stays as it is.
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

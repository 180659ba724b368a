//! Tracks the entries that replicas have sent for the keys that this node watches, or holds alongside other nodes.
//!
//! The replicas of a key may disagree for a while. Each holder's newest entry at any replica wins, unless a replica reports it as
//! withdrawn. A former replica's answer stays valid for a few seconds, because the new one may not have the entries yet.
#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::key::{Key, turn};
use super::lifetimes::WATCH_REFRESH;
use super::lives::KnownLives;
use super::message::{Entry, State};
use super::rendezvous::Rendezvous;
use crate::identity::{Life, NodeId};
use crate::suspicion::Time;

#[derive(Debug, Default)]
pub(super) struct Watcher {
    table: BTreeMap<Key, Sources>,
    /// The keys that are explicitly watched. The other keys in `table` are those that this node holds alongside other nodes.
    watched: BTreeMap<Key, ()>,
    changed: BTreeSet<Key>,
    renewed: Option<Key>,
    /// The keys that have an answer from a former replica, with the time at which that answer expires.
    former: BTreeSet<(Time, Key)>,
}

#[derive(Debug, Default)]
struct Sources {
    replicas: BTreeMap<NodeId, ReplicaState>,
    /// For each holder that withdrew its entry, the generation and version of the withdrawal.
    withdrawn: BTreeMap<NodeId, (u64, u64)>,
}

#[derive(Debug)]
struct ReplicaState {
    entries: Vec<Entry>,
    /// When this answer expires. Set once its sender is no longer a replica of the key.
    until: Option<Time>,
}

/// The sender of a key's state, and how long that state stays valid.
pub(super) struct Answer<'a> {
    pub(super) replica: &'a NodeId,
    /// When the state expires. Set only if its sender is not a replica of the key in this node's view.
    pub(super) until: Option<Time>,
    /// Whether this node holds the key.
    pub(super) held: bool,
}

impl Watcher {
    /// Starts watching a key. Returns whether the watch is new.
    pub(super) fn watch(&mut self, key: Key) -> bool {
        if self.watched.insert(key, ()).is_some() {
            return false;
        }
        // What this node was sent as a holder may lack entries that a watcher is sent.
        self.table.insert(key, Sources::default());
        true
    }

    /// Stops watching a key, and returns whether it was watched. If this node holds it (`held`), other holders' entries are kept.
    pub(super) fn unwatch(&mut self, key: Key, held: bool) -> bool {
        let watched = self.watched.remove(&key).is_some();
        if watched && !held {
            self.table.remove(&key);
        }
        watched
    }

    /// Forgets a key that this node no longer holds, unless it is watched.
    pub(super) fn released(&mut self, key: Key) {
        if !self.watched.contains_key(&key) {
            self.table.remove(&key);
        }
    }

    pub(super) fn has_answer_of(&self, key: Key, replica: &NodeId) -> bool {
        self.table
            .get(&key)
            .is_some_and(|seen| seen.replicas.contains_key(replica))
    }

    pub(super) fn has_answer(&self, key: Key) -> bool {
        self.table.get(&key).is_some_and(|seen| !seen.replicas.is_empty())
    }

    /// Returns the key's newest entry from each holder that is alive and has not withdrawn it.
    pub(super) fn seen(&self, key: Key, lives: &KnownLives) -> Vec<Entry> {
        let Some(seen) = self.table.get(&key) else {
            return Vec::new();
        };
        let mut newest: BTreeMap<&NodeId, &Entry> = BTreeMap::new();
        for entry in seen.replicas.values().flat_map(|told| &told.entries) {
            let age = |entry: &Entry| (entry.holder.generation, entry.version);
            let taken_back = seen
                .withdrawn
                .get(&entry.holder.node)
                .is_some_and(|gone| *gone >= age(entry));
            if taken_back || lives.has_ended(&entry.holder) {
                continue;
            }
            let known = newest.entry(&entry.holder.node).or_insert(entry);
            if age(entry) > age(known) {
                *known = entry;
            }
        }
        newest.into_values().cloned().collect()
    }

    /// Stores the state of a key that a replica sent. Returns false if this node has no interest in the key.
    pub(super) fn take(&mut self, answer: &Answer<'_>, state: State, local: &Life) -> bool {
        let key = state.key;
        if !self.watched.contains_key(&key) {
            let others = state.entries.iter().any(|entry| entry.holder.node != local.node);
            if !answer.held {
                return false;
            }
            if !others && !self.table.contains_key(&key) {
                return true;
            }
        }
        let seen = self.table.entry(key).or_default();
        for (life, version) in state.withdrawn {
            let gone = (life.generation, version);
            let latest = seen.withdrawn.entry(life.node).or_insert(gone);
            *latest = gone.max(*latest);
        }
        let told = ReplicaState {
            entries: state.entries,
            until: answer.until,
        };
        seen.replicas.insert(answer.replica.clone(), told);
        self.former.extend(answer.until.map(|until| (until, key)));
        self.changed.insert(key);
        true
    }

    /// Marks every key as changed, because a node process has started or ended.
    pub(super) fn lives_changed(&mut self) {
        self.changed.extend(self.table.keys().copied());
    }

    /// Handles a change of the replicas: the answers of former replicas stay valid only until `until`.
    pub(super) fn replicas_changed(&mut self, until: Time, rendezvous: &Rendezvous) {
        for (key, seen) in &mut self.table {
            let replicas = rendezvous.replicas(*key);
            for (node, told) in &mut seen.replicas {
                let is_replica = replicas.contains(node);
                if is_replica {
                    told.until = None;
                } else if told.until.is_none() {
                    told.until = Some(until);
                    self.former.insert((until, *key));
                }
            }
        }
    }

    pub(super) fn expire(&mut self, now: Time) {
        while self.former.first().is_some_and(|(until, _)| *until <= now) {
            let Some((_, key)) = self.former.pop_first() else {
                return;
            };
            if let Some(seen) = self.table.get_mut(&key) {
                seen.replicas
                    .retain(|_, told| told.until.is_none_or(|until| until > now));
                self.changed.insert(key);
            }
        }
    }

    /// The watched keys.
    pub(super) fn keys(&self) -> impl Iterator<Item = Key> {
        self.watched.keys().copied()
    }

    /// Returns the next watches to renew, given that `passed` has elapsed. Renewals are spread evenly over `WATCH_REFRESH`.
    pub(super) fn due(&mut self, passed: Duration) -> Vec<Key> {
        let due = turn(&self.watched, self.renewed, passed, WATCH_REFRESH);
        self.renewed = due.last().copied().or(self.renewed);
        due
    }

    pub(super) fn take_changed(&mut self) -> BTreeSet<Key> {
        let mut changed = std::mem::take(&mut self.changed);
        changed.retain(|key| self.table.contains_key(key));
        changed
    }
}

//! A distributed directory that records which nodes hold which keys, for data too large for gossip. Does no I/O; its driver carries the
//! messages.
//!
//! A **key** is opaque. Nodes **hold** entries under keys (a value with an epoch). Each entry is copied to two **replicas**: the nodes that
//! a rendezvous hash of the key picks among the ready nodes. To find out who holds a key, a node asks a replica, or **watches** the
//! key there and is told of each change. Several nodes may hold the same key; a reader sees all their entries and decides (the highest
//! epoch, or any).
//!
//! The directory is soft state and best effort: it proves no ownership, which only the database decides. What keeps it right:
//! - Each holder numbers its changes ([`Entry::version`]); of one holder the higher number wins everywhere.
//! - Every [`REFRESH`](lifetimes::REFRESH) a holder sends each replica a digest of the entries that the replica should have (`digest.rs`).
//!   If it matches, no entry is named. If not, the holder lists the buckets that differ; the replica asks for what it lacks and drops
//!   what is not listed. So a lost message heals by itself, and an entry that nothing has confirmed for
//!   [`ENTRY_TTL`](lifetimes::ENTRY_TTL) is dropped.
//! - Two nodes may disagree for a moment on a key's replicas. A node that is sent or asked for a key of which it is no replica keeps it
//!   and forwards it to those that are, in its view. What was forwarded is not forwarded again, so this costs one hop and makes no loop.
//! - When a node process ends, its entries are dropped at once, at replicas and at watchers.
//! - What waits to be sent is a set of keys and not a queue of messages: it is bounded by the tables, and the newest state is sent.
//!
//! The invariants: no entry outlives its holder's death by more than the TTL; after healing, every replica of a key and every watcher
//! shows exactly what is held.
#![deny(clippy::disallowed_methods)]

mod batch;
mod digest;
mod holder;
mod key;
mod lifetimes;
mod lives;
mod message;
mod outgoing;
mod rendezvous;
mod replica;
#[cfg(test)]
mod tests;
mod watcher;

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;

use self::batch::Source;
use self::holder::Holder;
pub use self::key::Key;
use self::lifetimes::FORMER_REPLICA_FOR;
use self::lives::KnownLives;
pub use self::message::{Entry, Message, MessageError, Put, State};
use self::outgoing::{Outgoing, Unsent};
use self::rendezvous::Rendezvous;
use self::replica::ReplicaTable;
use self::watcher::{Answer, Watcher};
use crate::identity::{Life, NodeId};
use crate::member::{MemberState, Members};
use crate::suspicion::Time;

/// How long the entries of a node that said goodbye are kept, since its players may be moving to another node.
const PARTING_FOR: Duration = Duration::from_secs(3);

/// How often the directory checks for due refreshes and expired entries.
const WAKE_EVERY: Duration = Duration::from_millis(500);

/// Counters for one node's part of the directory, for metrics.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct DirectoryStats {
    /// Entries that this node holds.
    pub held: u64,
    /// The number of entries that this node stores as a replica, from all holders.
    pub kept: u64,
    /// The number of watches, by all nodes, on keys that this node stores as a replica.
    pub watches: u64,
    /// How many entries and watches were refused because the tables were full.
    pub refused_total: u64,
    /// How many entries expired because their holder stopped refreshing them.
    pub expired_total: u64,
    /// Buckets whose entries were compared one by one because a digest did not match.
    pub repaired_total: u64,
    /// How many entries, withdrawals and watches were forwarded because this node is not a replica of their key.
    pub forwarded_total: u64,
}

/// One node's part of the distributed directory: its own entries, those it stores as a replica, and the keys it watches.
#[derive(Debug)]
pub struct Directory {
    local: Life,
    rendezvous: Rendezvous,
    lives: KnownLives,
    holder: Holder,
    stored: ReplicaTable,
    watcher: Watcher,
    outgoing: Outgoing,
    forwarded_total: u64,
    next_wake: Time,
}

impl Directory {
    /// Creates an empty directory. `kept_max` limits both the entries and the watches that this node stores for others.
    pub fn new(local: Life, kept_max: usize) -> Self {
        Self {
            rendezvous: Rendezvous::new(&local.node),
            lives: KnownLives::default(),
            holder: Holder::new(local.generation),
            stored: ReplicaTable::new(kept_max),
            watcher: Watcher::default(),
            outgoing: Outgoing::default(),
            forwarded_total: 0,
            next_wake: WAKE_EVERY,
            local,
        }
    }

    /// Publishes or updates this node's entry under `key`. Idempotent.
    pub fn hold(&mut self, now: Time, key: Key, epoch: u64, value: Bytes) {
        let replicas = self.rendezvous.replicas(key);
        if self.holder.hold(now, key, epoch, value, &replicas) {
            for replica in replicas {
                self.outgoing.to(replica).put(key);
            }
            self.deliver_to_itself(now);
        }
    }

    /// Withdraws this node's entry under `key`.
    pub fn release(&mut self, now: Time, key: Key) {
        let replicas = self.rendezvous.replicas(key);
        if let Some(version) = self.holder.release(now, key, &replicas) {
            for replica in replicas {
                self.outgoing.to(replica).withdraw(key, version);
            }
            self.watcher.released(key);
            self.deliver_to_itself(now);
        }
    }

    /// Watches a key, until `unwatch`.
    pub fn watch(&mut self, now: Time, key: Key) {
        if self.watcher.watch(key) {
            for replica in self.rendezvous.replicas(key) {
                self.outgoing.to(replica).watch(key);
            }
            self.deliver_to_itself(now);
        }
    }

    /// Stops watching a key.
    pub fn unwatch(&mut self, now: Time, key: Key) {
        if self.watcher.unwatch(key, self.holder.holds(key)) {
            for replica in self.rendezvous.replicas(key) {
                self.outgoing.to(replica).unwatch(key);
            }
            self.deliver_to_itself(now);
        }
    }

    /// Returns how many of a watched key's replicas have not answered yet. Dead replicas are not counted.
    pub fn unanswered(&self, key: Key) -> usize {
        let answered = |replica: &NodeId| self.watcher.has_answer_of(key, replica);
        self.rendezvous
            .replicas(key)
            .iter()
            .filter(|replica| !answered(replica))
            .count()
    }

    /// Returns whether any replica of a watched key has answered.
    pub fn is_known(&self, key: Key) -> bool {
        self.watcher.has_answer(key)
    }

    /// Returns the entries of a key that is watched or held here, as its replicas sent them: the newest of each holder, in the order of
    /// nodes.
    pub fn seen(&self, key: Key) -> Vec<Entry> {
        self.watcher.seen(key, &self.lives)
    }

    /// Returns the watched or held keys of which a replica has sent something new since the last call.
    pub fn take_changed(&mut self) -> BTreeSet<Key> {
        self.watcher.take_changed()
    }

    /// Returns the nodes that are replicas of this key, highest-ranked first. This node may be among them.
    pub fn replicas(&self, key: Key) -> Vec<NodeId> {
        self.rendezvous.replicas(key)
    }

    /// Returns the entries that this node stores under a key as one of its replicas.
    pub fn kept(&self, now: Time, key: Key) -> Vec<Entry> {
        self.stored.entries(now, key, &self.lives)
    }

    /// Returns for how many keys of a class this node is the first replica. The sum over all nodes is the total number of such keys.
    pub fn count(&self, class: u8) -> u64 {
        let first = |key: &Key| self.rendezvous.replicas(*key).first() == Some(&self.local.node);
        self.stored.keys_of(class).filter(first).count() as u64
    }

    /// Applies a membership update, which may change keys' replicas and drop the entries of departed nodes.
    pub fn members(&mut self, now: Time, members: &Members) {
        let mut news = false;
        for member in members.iter() {
            let node = &member.peer.node;
            let alive = match member.state {
                MemberState::Joining | MemberState::Ready | MemberState::Draining | MemberState::Suspect => true,
                MemberState::Leaving => {
                    self.lives.parting.entry(node.clone()).or_insert(now + PARTING_FOR);
                    continue;
                }
                MemberState::Dead => false,
            };
            self.lives.parting.remove(node);
            let known = (member.peer.generation, alive);
            let before = self.lives.known.insert(node.clone(), known);
            news |= before != Some(known);
            if alive && before == Some((member.peer.generation, false)) {
                // This node took it for dead, dropped its entries and ignored its messages. It may not have noticed, and so have no
                // reason to send them again: it is told unasked what is stored here.
                self.outgoing.to(node.clone()).differs(self.stored.sums(node));
            }
        }
        let absent = self
            .lives
            .known
            .iter()
            .filter(|(node, (_, alive))| *alive && members.get(node).is_none());
        for node in absent.map(|(node, _)| node.clone()).collect::<Vec<_>>() {
            self.lives.parting.entry(node).or_insert(now + PARTING_FOR);
        }
        if news {
            self.drop_ended_lives();
        }
        let before = self.rendezvous.clone();
        if self.rendezvous.update(members) {
            self.holder.assign(now, &self.rendezvous);
            for key in self.holder.keys() {
                for replica in self.rendezvous.replicas_not_in(key, &before) {
                    self.outgoing.to(replica).put(key);
                }
            }
            let until = now + FORMER_REPLICA_FOR;
            for key in self.watcher.keys() {
                for replica in self.rendezvous.replicas_not_in(key, &before) {
                    self.outgoing.to(replica).watch(key);
                }
            }
            self.watcher.replicas_changed(until, &self.rendezvous);
        }
        self.deliver_to_itself(now);
    }

    /// Resends to `node` everything that it should know, after a new connection or a break that may have lost messages.
    pub fn resend(&mut self, now: Time, node: &NodeId) {
        if self.holder.has_for(node) {
            self.outgoing.to(node.clone()).digest();
        }
        for key in self.watcher.keys() {
            if self.rendezvous.replicas(key).contains(node) {
                self.outgoing.to(node.clone()).watch(key);
            }
        }
        self.stored.resend(node, &mut self.outgoing);
        self.deliver_to_itself(now);
    }

    /// Handles a message from another node's directory.
    pub fn message(&mut self, now: Time, from: &Life, message: Message) {
        if !self.lives.has_ended(from) {
            self.take(now, from, message);
            self.deliver_to_itself(now);
        }
    }

    /// Refreshes what this node holds and watches, and forgets what others no longer refresh.
    pub fn wake(&mut self, now: Time) {
        if now < self.next_wake {
            return;
        }
        let late = now.saturating_sub(self.next_wake);
        self.next_wake = now + WAKE_EVERY;
        for replica in self.holder.replicas_due(now) {
            self.outgoing.to(replica).digest();
        }
        for key in self.watcher.due(WAKE_EVERY + late) {
            for replica in self.rendezvous.replicas(key) {
                self.outgoing.to(replica).watch(key);
            }
        }
        let gone = |until: &Time| *until <= now;
        if self.lives.parting.values().any(gone) {
            let parted: Vec<NodeId> = self
                .lives
                .parting
                .extract_if(.., |_, until| gone(until))
                .map(|(node, _)| node)
                .collect();
            for node in parted {
                if let Some((_, alive)) = self.lives.known.get_mut(&node) {
                    *alive = false;
                }
            }
            self.drop_ended_lives();
        }
        self.stored.expire(now, &mut self.outgoing);
        self.watcher.expire(now);
        self.deliver_to_itself(now);
    }

    /// Returns when `wake` is due.
    pub fn next_wake(&self) -> Time {
        self.next_wake
    }

    /// Returns whether anything waits to be sent.
    pub(crate) fn has_messages(&self) -> bool {
        !self.outgoing.is_empty()
    }

    /// Returns what is to be sent now, for each node at most one message of a kind; call again while `has_messages`.
    pub fn take_messages(&mut self, now: Time) -> Vec<(NodeId, Message)> {
        let mut messages = Vec::new();
        let mut source = Source {
            now,
            rendezvous: &self.rendezvous,
            holder: &mut self.holder,
            stored: &self.stored,
            lives: &self.lives,
        };
        for (node, unsent) in self.outgoing.iter_mut() {
            unsent.take(node, &mut source, |message| messages.push((node.clone(), message)));
        }
        self.outgoing.tidy();
        messages
    }

    /// Requeues a message that could not be sent. Its keys are sent later, in their newest state.
    pub fn put_back(&mut self, node: &NodeId, message: &Message) {
        self.outgoing.to(node.clone()).put_back(message);
    }

    /// Returns the directory's counters, for metrics.
    pub fn stats(&self) -> DirectoryStats {
        DirectoryStats {
            held: self.holder.len() as u64,
            kept: self.stored.len() as u64,
            watches: self.stored.watches() as u64,
            refused_total: self.stored.refused_total(),
            expired_total: self.stored.expired_total(),
            repaired_total: self.stored.repaired_total(),
            forwarded_total: self.forwarded_total,
        }
    }

    /// Drops the entries of node processes that have ended.
    fn drop_ended_lives(&mut self) {
        self.stored.drop_ended_lives(&self.lives, &mut self.outgoing);
        self.watcher.lives_changed();
        let lives = &self.lives;
        self.outgoing
            .retain(|node| lives.known.get(node).is_none_or(|(_, alive)| *alive));
    }

    /// Handles at once the messages of this node to itself: it may be a replica of what it holds or watches.
    fn deliver_to_itself(&mut self, now: Time) {
        let local = self.local.clone();
        while let Some(unsent) = self.outgoing.take(&local.node) {
            let mut messages = Vec::new();
            let mut unsent = unsent;
            while !unsent.is_empty() {
                let mut source = Source {
                    now,
                    rendezvous: &self.rendezvous,
                    holder: &mut self.holder,
                    stored: &self.stored,
                    lives: &self.lives,
                };
                unsent.take(&local.node, &mut source, |message| messages.push(message));
            }
            for message in messages {
                self.take(now, &local, message);
            }
        }
    }

    fn take(&mut self, now: Time, from: &Life, message: Message) {
        match message {
            Message::Put(puts) => {
                let keys: Vec<Key> = puts.iter().map(|put| put.key).collect();
                self.stored.put(now, from, puts, &mut self.outgoing);
                for key in keys {
                    self.forward(from, key, |unsent| unsent.forward(key, None));
                }
            }
            Message::Withdraw(keys) => {
                for (key, version) in &keys {
                    self.forward(from, *key, |unsent| unsent.forward(*key, Some((from, *version))));
                }
                self.stored.withdraw(from, keys, &mut self.outgoing);
            }
            Message::Missing(keys) => {
                for key in keys.into_iter().filter(|key| self.holder.holds(*key)) {
                    if self.rendezvous.replicas(key).contains(&from.node) {
                        self.outgoing.to(from.node.clone()).put(key);
                    }
                }
            }
            Message::Watch(keys) => {
                for key in &keys {
                    self.forward(from, *key, |unsent| unsent.forward_watch(*key, from.node.clone()));
                }
                self.stored.watch(now, &from.node, keys, &mut self.outgoing);
            }
            Message::Unwatch(keys) => self.stored.unwatch(&from.node, keys),
            Message::Changed(states) => {
                for state in states {
                    let key = state.key;
                    let is_replica = self.rendezvous.replicas(key).contains(&from.node);
                    let answer = Answer {
                        replica: &from.node,
                        until: (!is_replica).then(|| now + FORMER_REPLICA_FOR),
                        held: self.holder.holds(key),
                    };
                    if !self.watcher.take(&answer, state, &self.local) {
                        self.outgoing.to(from.node.clone()).unwatch(key);
                    }
                }
            }
            Message::Digest(digest) => self.stored.digest(now, from, &digest, &mut self.outgoing),
            Message::Differs(sums) => {
                let found = self.holder.compare(&from.node, &sums);
                // Of a bucket that is empty at the replica all entries are sent at once: it would ask for each.
                for bucket in found.unknown {
                    for (key, _) in self.holder.stand(&from.node, bucket, &self.rendezvous).entries {
                        self.outgoing.to(from.node.clone()).put(key);
                    }
                }
                let unsent = self.outgoing.to(from.node.clone());
                unsent.stands(found.same, found.differing);
            }
            Message::Same(same) => self.stored.same(now, from, &same),
            Message::Stand(stands) => {
                for stand in stands {
                    self.stored
                        .stand(now, from, &stand, &self.rendezvous, &mut self.outgoing);
                }
            }
            Message::Forward(states) => self.stored.forwarded(now, states, &self.lives, &mut self.outgoing),
            Message::ForwardWatch(watches) => {
                for (key, watcher) in watches {
                    self.stored.watch(now, &watcher, vec![key], &mut self.outgoing);
                }
            }
        }
    }

    /// Forwards an update from another node to the key's replicas, if this node is not one of them in its own view.
    fn forward(&mut self, from: &Life, key: Key, add: impl Fn(&mut Unsent)) {
        let replicas = self.rendezvous.replicas(key);
        if replicas.contains(&self.local.node) || from.node == self.local.node {
            return;
        }
        for replica in replicas {
            if replica != from.node {
                self.forwarded_total += 1;
                add(self.outgoing.to(replica));
            }
        }
    }
}

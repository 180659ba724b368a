//! Stores what this node keeps as a directory replica: other nodes' entries, each with an expiry, and who watches them. Nodes that hold the
//! same key are told of each other's entries without watching it.
//!
//! A holder's entry is replaced only by a higher (generation, version). The entries of a process that has ended are dropped at once. An
//! entry expires unless its holder confirms it, directly or with a digest that matches its bucket.
#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::digest::{Checksums, Sum, bucket};
use super::key::{BUCKETS, Key, keys_in};
use super::lifetimes::{ENTRY_TTL, FORMER_REPLICA_FOR, FORWARDED_FOR, WATCH_TTL};
use super::lives::KnownLives;
use super::message::{Digest, Entry, Put, Same, Stand, State};
use super::outgoing::Outgoing;
use super::rendezvous::Rendezvous;
use crate::identity::{Life, NodeId};
use crate::suspicion::Time;

#[derive(Debug)]
pub(super) struct ReplicaTable {
    table: BTreeMap<Key, KeyRecord>,
    /// The checksums and keys of the stored entries, by the node that holds them.
    holders: BTreeMap<NodeId, HolderRecord>,
    /// The expiry queue of entries and watches. An item that was renewed meanwhile is requeued with its new time.
    expiries: BTreeSet<(Time, Key, NodeId, Expiring)>,
    kept_max: usize,
    entries: usize,
    watches: usize,
    refused_total: u64,
    expired_total: u64,
    repaired_total: u64,
}

/// The bookkeeping for the entries that one holder sent directly to this replica.
#[derive(Debug)]
struct HolderRecord {
    checksums: Checksums,
    keys: BTreeMap<Key, ()>,
    /// The stored keys that were missing from the holder's last listing. Each expires at its own time, unless it is listed again.
    unlisted: BTreeSet<Key>,
    /// For each bucket, the time until which the last matching digest keeps all its entries alive.
    confirmed_until: Box<[Time; BUCKETS]>,
}

impl Default for HolderRecord {
    fn default() -> Self {
        Self {
            checksums: Checksums::default(),
            keys: BTreeMap::new(),
            unlisted: BTreeSet::new(),
            confirmed_until: Box::new([Time::ZERO; BUCKETS]),
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Expiring {
    Entry,
    Watch,
}

#[derive(Debug, Default)]
struct KeyRecord {
    entries: Vec<StoredEntry>,
    watchers: Vec<(NodeId, Time)>,
}

#[derive(Debug)]
struct StoredEntry {
    entry: Entry,
    /// The entry's own expiry time. A matching digest of its bucket may keep it alive for longer.
    until: Time,
    origin: Origin,
}

/// How an entry reached this replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Origin {
    /// Sent directly by its holder, whose digests cover it.
    Direct,
    /// Forwarded by a node that the holder mistook for a replica. No digest confirms it.
    Forwarded,
}

impl Origin {
    fn lasts(self) -> Duration {
        match self {
            Origin::Direct => ENTRY_TTL,
            Origin::Forwarded => FORWARDED_FOR,
        }
    }
}

impl KeyRecord {
    fn of(&self, node: &NodeId) -> Option<&StoredEntry> {
        self.entries.iter().find(|held| held.entry.holder.node == *node)
    }

    fn of_mut(&mut self, node: &NodeId) -> Option<&mut StoredEntry> {
        self.entries.iter_mut().find(|held| held.entry.holder.node == *node)
    }

    /// Returns the nodes to notify of a change that `by` made to this key: its watchers and its other holders.
    fn interested(&self, by: &NodeId) -> Vec<NodeId> {
        let mut nodes: Vec<NodeId> = self.watchers.iter().map(|(node, _)| node.clone()).collect();
        let others = self.entries.iter().any(|held| held.entry.holder.node != *by);
        for StoredEntry { entry, .. } in &self.entries {
            // A node that has just put an entry beside others' is told of theirs, too.
            if others && !nodes.contains(&entry.holder.node) {
                nodes.push(entry.holder.node.clone());
            }
        }
        nodes
    }

    fn notify(&self, key: Key, by: &NodeId, withdrawn: Option<(&Life, u64)>, outgoing: &mut Outgoing) {
        for node in self.interested(by) {
            outgoing.to(node).changed(key, withdrawn);
        }
    }
}

impl ReplicaTable {
    pub(super) fn new(kept_max: usize) -> Self {
        Self {
            table: BTreeMap::new(),
            holders: BTreeMap::new(),
            expiries: BTreeSet::new(),
            kept_max,
            entries: 0,
            watches: 0,
            refused_total: 0,
            expired_total: 0,
            repaired_total: 0,
        }
    }

    pub(super) fn put(&mut self, now: Time, from: &Life, puts: Vec<Put>, outgoing: &mut Outgoing) {
        for put in puts {
            let entry = Entry {
                holder: from.clone(),
                epoch: put.epoch,
                version: put.version,
                value: put.value,
            };
            self.keep(now, put.key, entry, Origin::Direct, outgoing);
        }
    }

    /// Stores entries forwarded by a node that is not their replica. As usual, each holder's newest version wins.
    pub(super) fn forwarded(&mut self, now: Time, states: Vec<State>, lives: &KnownLives, outgoing: &mut Outgoing) {
        for state in states {
            for (life, version) in state.withdrawn {
                self.withdraw(&life, vec![(state.key, version)], outgoing);
            }
            for entry in state.entries {
                if !lives.has_ended(&entry.holder) {
                    self.keep(now, state.key, entry, Origin::Forwarded, outgoing);
                }
            }
        }
    }

    fn keep(&mut self, now: Time, key: Key, entry: Entry, origin: Origin, outgoing: &mut Outgoing) {
        let node = entry.holder.node.clone();
        let full = self.entries >= self.kept_max;
        match self.table.get_mut(&key).and_then(|kept| kept.of_mut(&node)) {
            Some(held) => {
                let age = |entry: &Entry| (entry.holder.generation, entry.version);
                if age(&held.entry) > age(&entry) {
                    // It is late, and says nothing about the newer one.
                    return;
                }
                let same = age(&held.entry) == age(&entry);
                if same && origin == Origin::Forwarded {
                    held.until = held.until.max(now + FORWARDED_FOR);
                    return;
                }
                held.until = now + origin.lasts();
                uncount(&mut self.holders, key, held);
                held.origin = origin;
                held.entry = entry;
                count(&mut self.holders, key, held);
                if same {
                    return;
                }
            }
            None if full => {
                self.refused_total += 1;
                return;
            }
            None => {
                self.entries += 1;
                let until = now + origin.lasts();
                let held = StoredEntry { entry, until, origin };
                count(&mut self.holders, key, &held);
                self.table.entry(key).or_default().entries.push(held);
                self.expiries.insert((until, key, node.clone(), Expiring::Entry));
            }
        }
        if let Some(kept) = self.table.get(&key) {
            kept.notify(key, &node, None, outgoing);
        }
    }

    /// Removes the entry of a holder without notifying anybody; returns whether there was one.
    fn drop_entry(&mut self, key: Key, node: &NodeId, goes: impl Fn(&Entry) -> bool) -> bool {
        let Some(kept) = self.table.get_mut(&key) else {
            return false;
        };
        let found = |held: &StoredEntry| held.entry.holder.node == *node && goes(&held.entry);
        let Some(index) = kept.entries.iter().position(found) else {
            return false;
        };
        let held = kept.entries.remove(index);
        uncount(&mut self.holders, key, &held);
        self.entries -= 1;
        true
    }

    fn notify(&self, key: Key, by: &NodeId, withdrawn: Option<(&Life, u64)>, outgoing: &mut Outgoing) {
        if let Some(kept) = self.table.get(&key) {
            kept.notify(key, by, withdrawn, outgoing);
        }
    }

    pub(super) fn withdraw(&mut self, from: &Life, keys: Vec<(Key, u64)>, outgoing: &mut Outgoing) {
        for (key, version) in keys {
            let goes = |entry: &Entry| (entry.holder.generation, entry.version) <= (from.generation, version);
            if self.drop_entry(key, &from.node, goes) {
                self.notify(key, &from.node, Some((from, version)), outgoing);
                self.drop_if_empty(key);
            }
        }
    }

    fn touch(&mut self, now: Time, from: &Life, keys: &[(Key, u64)], outgoing: &mut Outgoing) {
        for (key, version) in keys {
            let held = self.table.get_mut(key).and_then(|kept| kept.of_mut(&from.node));
            match held {
                Some(held)
                    if held.origin == Origin::Direct
                        && held.entry.holder == *from
                        && held.entry.version >= *version =>
                {
                    held.until = now + ENTRY_TTL;
                    if let Some(record) = self.holders.get_mut(&from.node) {
                        record.unlisted.remove(key);
                    }
                }
                Some(_) | None => outgoing.to(from.node.clone()).missing(*key),
            }
        }
    }

    /// Compares a holder's digest with what is stored of it. If they match, all its entries are confirmed; if not, the holder is sent the
    /// checksums of its buckets.
    pub(super) fn digest(&mut self, now: Time, from: &Life, digest: &Digest, outgoing: &mut Outgoing) {
        let record = self.holders.get_mut(&from.node);
        let total = record.as_ref().map_or((0, 0), |record| record.checksums.total());
        if total != (digest.count, digest.hash) {
            let sums = self.sums(&from.node);
            outgoing.to(from.node.clone()).differs(sums);
        } else if let Some(record) = record {
            record.confirmed_until.fill(now + ENTRY_TTL);
            record.unlisted.clear();
        }
    }

    /// Returns the bucket checksums of a holder's stored entries.
    pub(super) fn sums(&self, holder: &NodeId) -> Vec<Sum> {
        let record = self.holders.get(holder);
        record.map(|record| record.checksums.sums()).unwrap_or_default()
    }

    /// Extends the lifetime of a holder's entries in the buckets whose checksums match.
    pub(super) fn same(&mut self, now: Time, from: &Life, same: &Same) {
        let Some(record) = self.holders.get_mut(&from.node) else {
            return;
        };
        for index in (0..BUCKETS).filter(|index| same.buckets & (1 << index) != 0) {
            record.confirmed_until[index] = now + ENTRY_TTL;
        }
        record.unlisted.retain(|key| same.buckets & (1 << bucket(*key)) == 0);
    }

    /// Handles a holder's full list of its entries in one bucket. Missing entries are requested, and unlisted ones expire soon. They are
    /// not dropped at once, because a holder that sees other replicas has only just sent them there.
    pub(super) fn stand(
        &mut self,
        now: Time,
        from: &Life,
        stand: &Stand,
        rendezvous: &Rendezvous,
        outgoing: &mut Outgoing,
    ) {
        if usize::from(stand.bucket) >= BUCKETS {
            return;
        }
        self.repaired_total += 1;
        self.touch(now, from, &stand.entries, outgoing);
        let Some(record) = self.holders.get_mut(&from.node) else {
            return;
        };
        let named: BTreeSet<Key> = stand.entries.iter().map(|(key, _)| *key).collect();
        let extra: Vec<Key> = keys_in(&record.keys, stand.bucket)
            .filter(|key| !named.contains(key))
            .collect();
        for key in extra {
            let held = self.table.get_mut(&key).and_then(|kept| kept.of_mut(&from.node));
            let Some(held) = held.filter(|held| held.entry.holder == *from && held.entry.version <= stand.version)
            else {
                continue;
            };
            if rendezvous.is_replica(key, rendezvous.local()) && record.unlisted.insert(key) {
                held.until = held.until.min(now + FORMER_REPLICA_FOR);
                self.expiries
                    .insert((held.until, key, from.node.clone(), Expiring::Entry));
            }
        }
    }

    /// Returns when an entry expires, considering both its own expiry and its bucket's last matching digest.
    fn stands_until(&self, key: Key, held: &StoredEntry) -> Time {
        let record = self.holders.get(&held.entry.holder.node);
        let with_bucket = record
            .filter(|record| held.origin == Origin::Direct && !record.unlisted.contains(&key))
            .map(|record| record.confirmed_until[usize::from(bucket(key))]);
        with_bucket.map_or(held.until, |stands| stands.max(held.until))
    }

    pub(super) fn watch(&mut self, now: Time, from: &NodeId, keys: Vec<Key>, outgoing: &mut Outgoing) {
        for key in keys {
            let watcher = self
                .table
                .get_mut(&key)
                .and_then(|kept| kept.watchers.iter_mut().find(|(node, _)| node == from));
            let until = now + WATCH_TTL;
            match watcher {
                Some((_, stands)) => *stands = until,
                None if self.watches >= self.kept_max => {
                    self.refused_total += 1;
                    continue;
                }
                None => {
                    self.watches += 1;
                    self.table.entry(key).or_default().watchers.push((from.clone(), until));
                    self.expiries.insert((until, key, from.clone(), Expiring::Watch));
                }
            }
            outgoing.to(from.clone()).changed(key, None);
        }
    }

    pub(super) fn unwatch(&mut self, from: &NodeId, keys: Vec<Key>) {
        for key in keys {
            if let Some(kept) = self.table.get_mut(&key) {
                let before = kept.watchers.len();
                kept.watchers.retain(|(node, _)| node != from);
                self.watches -= before - kept.watchers.len();
                self.drop_if_empty(key);
            }
        }
    }

    /// Drops the entries and watches of node processes that have ended. It scans the whole table, once per death or restart.
    pub(super) fn drop_ended_lives(&mut self, lives: &KnownLives, outgoing: &mut Outgoing) {
        let mut gone = Vec::new();
        let mut emptied = Vec::new();
        for (key, kept) in &mut self.table {
            let watching = kept.watchers.len();
            // A watch belongs to the node and not to one life of it: a node that restarted renews those that it wants.
            kept.watchers
                .retain(|(node, _)| lives.known.get(node).is_none_or(|(_, alive)| *alive));
            self.watches -= watching - kept.watchers.len();
            let over = |held: &&StoredEntry| lives.has_ended(&held.entry.holder);
            gone.extend(
                kept.entries
                    .iter()
                    .filter(over)
                    .map(|held| (*key, held.entry.holder.node.clone())),
            );
            if kept.entries.is_empty() && kept.watchers.is_empty() {
                emptied.push(*key);
            }
        }
        for (key, node) in gone {
            self.drop_entry(key, &node, |_| true);
            self.notify(key, &node, None, outgoing);
            self.drop_if_empty(key);
        }
        for key in emptied {
            self.table.remove(&key);
        }
    }

    /// Resends to a node the state of all keys that it watches or holds alongside other nodes, because a message to it may have been lost.
    pub(super) fn resend(&self, node: &NodeId, outgoing: &mut Outgoing) {
        for (key, kept) in &self.table {
            let watches = kept.watchers.iter().any(|(watcher, _)| watcher == node);
            let shares = kept.entries.len() > 1 && kept.of(node).is_some();
            if watches || shares {
                outgoing.to(node.clone()).changed(*key, None);
            }
        }
    }

    /// Drops the entries and watches that were not refreshed in time.
    pub(super) fn expire(&mut self, now: Time, outgoing: &mut Outgoing) {
        while self.expiries.first().is_some_and(|(due, ..)| *due <= now) {
            let Some((_, key, node, kind)) = self.expiries.pop_first() else {
                return;
            };
            let Some(kept) = self.table.get(&key) else { continue };
            let until = match kind {
                Expiring::Entry => kept.of(&node).map(|held| self.stands_until(key, held)),
                Expiring::Watch => kept
                    .watchers
                    .iter()
                    .find(|(watcher, _)| *watcher == node)
                    .map(|(_, until)| *until),
            };
            let Some(until) = until else { continue };
            if until > now {
                self.expiries.insert((until, key, node, kind));
                continue;
            }
            match kind {
                Expiring::Entry => {
                    let unlisted = self
                        .holders
                        .get(&node)
                        .is_some_and(|record| record.unlisted.contains(&key));
                    // If its holder listed it no longer, the holder is well and only the withdrawal was lost.
                    self.expired_total += u64::from(!unlisted);
                    self.drop_entry(key, &node, |_| true);
                    self.notify(key, &node, None, outgoing);
                }
                Expiring::Watch => {
                    let kept = self.table.get_mut(&key).expect("it was just looked at");
                    kept.watchers.retain(|(watcher, _)| *watcher != node);
                    self.watches -= 1;
                }
            }
            self.drop_if_empty(key);
        }
    }

    pub(super) fn entries(&self, now: Time, key: Key, lives: &KnownLives) -> Vec<Entry> {
        self.entries_by(now, key, lives, |_| true)
    }

    fn entries_by(&self, now: Time, key: Key, lives: &KnownLives, wanted: impl Fn(&StoredEntry) -> bool) -> Vec<Entry> {
        let stands = |held: &&StoredEntry| {
            wanted(held) && !lives.has_ended(&held.entry.holder) && self.stands_until(key, held) > now
        };
        let kept = self.table.get(&key).into_iter().flat_map(|kept| &kept.entries);
        kept.filter(stands).map(|held| held.entry.clone()).collect()
    }

    /// Returns the entries of a key to forward to its actual replicas. Only those received directly are included, so nothing is forwarded
    /// twice.
    pub(super) fn to_forward(&self, now: Time, key: Key, withdrawn: Vec<(Life, u64)>, lives: &KnownLives) -> State {
        State {
            key,
            entries: self.entries_by(now, key, lives, |held| held.origin == Origin::Direct),
            withdrawn,
        }
    }

    pub(super) fn state(&self, now: Time, key: Key, withdrawn: Vec<(Life, u64)>, lives: &KnownLives) -> State {
        State {
            key,
            entries: self.entries(now, key, lives),
            withdrawn,
        }
    }

    pub(super) fn keys_of(&self, class: u8) -> impl Iterator<Item = Key> {
        let held = |(_, kept): &(&Key, &KeyRecord)| !kept.entries.is_empty();
        self.table
            .range(Key::first_of(class)..)
            .take_while(move |(key, _)| key.class() == class)
            .filter(held)
            .map(|(key, _)| *key)
    }

    pub(super) fn len(&self) -> usize {
        self.entries
    }

    pub(super) fn watches(&self) -> usize {
        self.watches
    }

    pub(super) fn refused_total(&self) -> u64 {
        self.refused_total
    }

    pub(super) fn expired_total(&self) -> u64 {
        self.expired_total
    }

    /// Buckets whose entries were compared one by one because their checksums differed.
    pub(super) fn repaired_total(&self) -> u64 {
        self.repaired_total
    }

    fn drop_if_empty(&mut self, key: Key) {
        if self
            .table
            .get(&key)
            .is_some_and(|kept| kept.entries.is_empty() && kept.watchers.is_empty())
        {
            self.table.remove(&key);
        }
    }
}

/// Adds an entry to the checksums that its holder's digests are compared with.
fn count(holders: &mut BTreeMap<NodeId, HolderRecord>, key: Key, held: &StoredEntry) {
    if held.origin == Origin::Direct {
        let Life { node, generation } = &held.entry.holder;
        if !holders.contains_key(node) {
            holders.insert(node.clone(), HolderRecord::default());
        }
        let record = holders.get_mut(node).expect("it was just put there");
        record.checksums.add(key, *generation, held.entry.version);
        record.keys.insert(key, ());
    }
}

fn uncount(holders: &mut BTreeMap<NodeId, HolderRecord>, key: Key, held: &StoredEntry) {
    let Life { node, generation } = &held.entry.holder;
    if held.origin == Origin::Direct
        && let Some(record) = holders.get_mut(node)
    {
        record.checksums.remove(key, *generation, held.entry.version);
        record.keys.remove(&key);
        record.unlisted.remove(&key);
        if record.keys.is_empty() {
            holders.remove(node);
        }
    }
}

//! Builds the directory messages for one node, from the keys pending for it (`outgoing.rs`) and the current state of the tables.
#![deny(clippy::disallowed_methods)]

use std::collections::BTreeSet;

use super::holder::Holder;
use super::key::Key;
use super::lives::KnownLives;
use super::message::{Message, Same};
use super::outgoing::Unsent;
use super::rendezvous::Rendezvous;
use super::replica::ReplicaTable;
use crate::identity::NodeId;
use crate::suspicion::Time;

/// The most keys in one directory message. With values of a hundred bytes that is about 150 KiB, which a data link accepts in one piece.
const BATCH_LEN_MAX: usize = 1_024;

/// The directory tables from which outgoing messages are built.
pub(super) struct Source<'a> {
    pub(super) now: Time,
    pub(super) rendezvous: &'a Rendezvous,
    pub(super) holder: &'a mut Holder,
    pub(super) stored: &'a ReplicaTable,
    pub(super) lives: &'a KnownLives,
}

/// Removes and returns the lowest keys of a set, as many as fit in one message.
fn first(set: &mut BTreeSet<Key>) -> Vec<Key> {
    let mut taken = Vec::new();
    while taken.len() < BATCH_LEN_MAX
        && let Some(key) = set.pop_first()
    {
        taken.push(key);
    }
    taken
}

impl Unsent {
    /// Builds at most one message of each kind from the pending keys, using their current state. Withdrawals are sent before entries, since
    /// both may concern the same key.
    pub(super) fn take(&mut self, to: &NodeId, source: &mut Source<'_>, mut send: impl FnMut(Message)) {
        let mut withdrawn = Vec::new();
        while withdrawn.len() < BATCH_LEN_MAX
            && let Some(taken) = self.withdrawn.pop_first()
        {
            withdrawn.push(taken);
        }
        if !withdrawn.is_empty() {
            send(Message::Withdraw(withdrawn));
        }
        // A put waits while an older withdrawal of its key has not been sent.
        if self.withdrawn.is_empty() {
            let puts: Vec<_> = first(&mut self.puts)
                .into_iter()
                .filter_map(|key| source.holder.put(key))
                .collect();
            if !puts.is_empty() {
                send(Message::Put(puts));
            }
        }
        // Only when all changes have been sent: otherwise the ends would differ for no reason. Messages keep their order on the way.
        if self.withdrawn.is_empty() && self.puts.is_empty() {
            self.take_repairs(to, source, &mut send);
        }
        type Kind = fn(Vec<Key>) -> Message;
        let sets: [(&mut BTreeSet<Key>, Kind); 3] = [
            (&mut self.missing, Message::Missing),
            (&mut self.unwatches, Message::Unwatch),
            (&mut self.watches, Message::Watch),
        ];
        for (set, message) in sets {
            let keys = first(set);
            if !keys.is_empty() {
                send(message(keys));
            }
        }
        let Source { now, stored, lives, .. } = source;
        let mut states = Vec::new();
        while states.len() < BATCH_LEN_MAX
            && let Some((key, withdrawn)) = self.changed.pop_first()
        {
            states.push(stored.state(*now, key, withdrawn.into_iter().collect(), lives));
        }
        if !states.is_empty() {
            send(Message::Changed(states));
        }
        let mut states = Vec::new();
        while states.len() < BATCH_LEN_MAX
            && let Some((key, withdrawn)) = self.forwards.pop_first()
        {
            states.push(stored.to_forward(*now, key, withdrawn.into_iter().collect(), lives));
        }
        if !states.is_empty() {
            send(Message::Forward(states));
        }
        let mut watches = Vec::new();
        while watches.len() < BATCH_LEN_MAX
            && let Some(watch) = self.forwarded_watches.pop_first()
        {
            watches.push(watch);
        }
        if !watches.is_empty() {
            send(Message::ForwardWatch(watches));
        }
    }

    /// Builds the pending anti-entropy messages, with which two nodes check that they have the same entries.
    fn take_repairs(&mut self, to: &NodeId, source: &mut Source<'_>, send: &mut impl FnMut(Message)) {
        if std::mem::take(&mut self.digest) {
            send(Message::Digest(source.holder.digest(to)));
        }
        if let Some(sums) = self.differs.take() {
            send(Message::Differs(sums));
        }
        let buckets = std::mem::take(&mut self.same);
        if buckets != 0 {
            send(Message::Same(Same { buckets }));
        }
        let (mut stands, mut count) = (Vec::new(), 0);
        while count < BATCH_LEN_MAX
            && let Some(bucket) = self.stands.pop_first()
        {
            let stand = source.holder.stand(to, bucket, source.rendezvous);
            count += stand.entries.len();
            stands.push(stand);
        }
        if !stands.is_empty() {
            send(Message::Stand(stands));
        }
    }
}

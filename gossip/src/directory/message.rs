//! Defines the messages between two nodes' directories, and the entries in them. The variant names and the short field names are part of
//! the wire format.
#![deny(clippy::disallowed_methods)]

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::digest::Sum;
use super::key::Key;
use crate::identity::{Life, NodeId};

/// A directory entry: the value that one node holds under a key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The node process that holds the entry.
    #[serde(rename = "h")]
    pub holder: Life,
    /// A number set by the holder, by which readers choose among several entries of one key.
    #[serde(rename = "e")]
    pub epoch: u64,
    /// The entry's version. The holder increases it with each change.
    #[serde(rename = "n")]
    pub version: u64,
    /// The value that the holder stored.
    #[serde(rename = "v")]
    pub value: Bytes,
}

/// One entry, as its holder sends it to a replica.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Put {
    #[serde(rename = "k")]
    pub(super) key: Key,
    #[serde(rename = "e")]
    pub(super) epoch: u64,
    #[serde(rename = "n")]
    pub(super) version: u64,
    #[serde(rename = "v")]
    pub(super) value: Bytes,
}

/// All entries of a key, as a replica sends them to a watcher.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    #[serde(rename = "k")]
    pub(super) key: Key,
    #[serde(rename = "e")]
    pub(super) entries: Vec<Entry>,
    /// The holders that withdrew their entry since the last state sent, with each withdrawal's version. The other replica may not know yet.
    #[serde(rename = "w", default)]
    pub(super) withdrawn: Vec<(Life, u64)>,
}

/// The count and checksum of all entries that a holder has for one replica.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Digest {
    #[serde(rename = "c")]
    pub(super) count: u32,
    #[serde(rename = "s")]
    pub(super) hash: u64,
}

/// A bit mask of the buckets whose checksums match at a holder and a replica.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Same {
    #[serde(rename = "b")]
    pub(super) buckets: u64,
}

/// The keys and versions of all entries that a holder has for one replica in one bucket, as of a version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stand {
    #[serde(rename = "b")]
    pub(super) bucket: u8,
    #[serde(rename = "n")]
    pub(super) version: u64,
    #[serde(rename = "k")]
    pub(super) entries: Vec<(Key, u64)>,
}

/// A message between the directories of two nodes. Each is a batch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Message {
    /// From a holder to a replica: new or changed entries.
    Put(Vec<Put>),
    /// From a holder to a replica: the entries under these keys are withdrawn, up to the given version.
    Withdraw(Vec<(Key, u64)>),
    /// From a replica to a holder: these were in a [`Stand`] and are not here: send them.
    Missing(Vec<Key>),
    /// To a replica: subscribes to these keys. The replica sends their entries now and on each change.
    Watch(Vec<Key>),
    /// To a replica: cancels the watch on these keys.
    Unwatch(Vec<Key>),
    /// From a replica to a watcher: the current entries of watched keys.
    Changed(Vec<State>),
    /// From a holder to a replica: the digest of the holder's entries that the replica should have. Answered only if it does not match.
    Digest(Digest),
    /// From a replica to a holder: the replica's bucket checksums, sent because the holder's digest did not match.
    Differs(Vec<Sum>),
    /// From a holder to a replica: the buckets whose checksums match.
    Same(Same),
    /// From a holder to a replica: the full list of entries in each bucket whose checksums differ.
    Stand(Vec<Stand>),
    /// Entries forwarded to a replica by a node that received them but is not a replica of their keys. Never forwarded again.
    Forward(Vec<State>),
    /// Watches, each with its watching node, forwarded to a replica by a node that is not a replica of their keys. Never forwarded again.
    ForwardWatch(Vec<(Key, NodeId)>),
}

/// The error for bytes that do not decode to a directory message of this version.
#[derive(Debug, thiserror::Error)]
#[error("directory message does not decode")]
pub struct MessageError(#[from] rmp_serde::decode::Error);

impl Message {
    /// Encodes the message as MessagePack.
    pub fn encode(&self) -> Bytes {
        Bytes::from(rmp_serde::to_vec_named(self).expect("messages have string keys and known lengths"))
    }

    /// Decodes a message received from another node.
    pub fn decode(bytes: &[u8]) -> Result<Self, MessageError> {
        Ok(rmp_serde::from_slice(bytes)?)
    }
}

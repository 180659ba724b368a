//! The messages between the directories of two nodes, and the entries in them. The names of variants and the short ones of fields are
//! on the wire.
#![deny(clippy::disallowed_methods)]

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::digest::Sum;
use super::key::Key;
use crate::identity::{Life, NodeId};

/// What one node holds under a key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The life of the node that holds it.
    #[serde(rename = "h")]
    pub holder: Life,
    /// What the holder gave it, for readers to choose by.
    #[serde(rename = "e")]
    pub epoch: u64,
    /// The holder's number for this state of the entry; rises with each of its changes.
    #[serde(rename = "n")]
    pub version: u64,
    /// What the holder stored.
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
    /// Which holders took their entry back since the last state, and up to which version: the other replica may not know it yet.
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

/// The buckets that match at a holder and a replica, one bit each.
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
    /// From a holder to a replica: these are new, or have changed.
    Put(Vec<Put>),
    /// From a holder to a replica: these are gone, up to that version.
    Withdraw(Vec<(Key, u64)>),
    /// From a replica to a holder: these were in a [`Stand`] and are not here: send them.
    Missing(Vec<Key>),
    /// To a replica: send me the entries of these keys, now and at each change.
    Watch(Vec<Key>),
    /// To a replica: no longer.
    Unwatch(Vec<Key>),
    /// From a replica to a watcher: these are the entries now.
    Changed(Vec<State>),
    /// From a holder to a replica: this is the digest of what you should have of mine. Answered only when it does not match.
    Digest(Digest),
    /// From a replica to a holder: these are the checksums of my buckets, which did not match your digest.
    Differs(Vec<Sum>),
    /// From a holder to a replica: these buckets match.
    Same(Same),
    /// From a holder to a replica: these are all entries of the buckets that do not match.
    Stand(Vec<Stand>),
    /// From a node that is no replica of these to one that is: holders sent me these. Never forwarded again.
    Forward(Vec<State>),
    /// From a node that is no replica of these to one that is: that node watches these. Never forwarded again.
    ForwardWatch(Vec<(Key, NodeId)>),
}

/// The bytes are no message of this version.
#[derive(Debug, thiserror::Error)]
#[error("directory message does not decode")]
pub struct MessageError(#[from] rmp_serde::decode::Error);

impl Message {
    /// Returns its bytes.
    pub fn encode(&self) -> Bytes {
        Bytes::from(rmp_serde::to_vec_named(self).expect("messages have string keys and known lengths"))
    }

    /// Reads a message of another node.
    pub fn decode(bytes: &[u8]) -> Result<Self, MessageError> {
        Ok(rmp_serde::from_slice(bytes)?)
    }
}

//! Replication messages between a match's owner and a node that keeps a replica of it: its backup, or the node that it is moving to.
//!
//! The owner numbers the positions in a match's replication log from 0, starting when it begins to replicate. Each event takes one
//! position, and so does a change of only the [`RoomState`]. Any message may be lost, duplicated or reordered.

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{HandedStream, LastUpgrade, MoveCause, Over};
use crate::{Digest, MatchId};

/// A replication message about one match.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Replication {
    #[serde(rename = "m")]
    pub match_id: MatchId,
    /// The match's epoch under which the replica's node is, or would become, the backup.
    #[serde(rename = "e")]
    pub epoch: u64,
    #[serde(rename = "b")]
    pub body: ReplicationBody,
}

/// The content of a replication message. The owner sends the first four variants, and the backup answers with the others.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum ReplicationBody {
    /// A snapshot of the match at the log position `at`.
    Snapshot { at: u64, snapshot: Box<Snapshot> },
    /// An incremental snapshot. Its own memory image is empty: the backup rebuilds it from `image` and the previous snapshot's image.
    NextSnapshot {
        at: u64,
        snapshot: Box<Snapshot>,
        image: ImageParts,
    },
    /// The match's changes after the log position `after`, up to `up_to`.
    #[serde(rename = "a")]
    Append {
        #[serde(rename = "a")]
        after: u64,
        #[serde(rename = "u")]
        up_to: u64,
        #[serde(rename = "c")]
        changes: Changes,
    },
    /// The owner has stopped the match at the log position `last`, and asks the backup to take over.
    Yield {
        last: u64,
        cause: MoveCause,
        /// Whether the old owner keeps a replica as of the position `last`, and offers to be the next backup.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        keeps_copy: bool,
    },
    /// Acknowledges that the backup has the log up to the position `up_to`, and a snapshot taken at the position `snapshot`.
    #[serde(rename = "h")]
    Has {
        #[serde(rename = "u")]
        up_to: u64,
        #[serde(rename = "s")]
        snapshot: u64,
    },
    /// The backup is missing the log entries after the position `after`.
    Lacks { after: u64 },
    /// The node refuses to keep a replica: the match seems to have another owner, or the node has no capacity for a new one.
    Refused,
}

/// A match's complete state: a base snapshot, and the changes since it was taken.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Snapshot {
    /// The guest's memory, encoded; empty for a fresh instance.
    pub image: Bytes,
    /// The encoded host-side state of the match, such as seats and timers, including the ring buffer of recent outputs.
    pub part: Bytes,
    /// The changes since the base snapshot. Its `room` is always set.
    pub since: Changes,
}

/// An encoded snapshot of guest memory, as a delta against an earlier one that the receiver has.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImageParts {
    pub parts: Vec<ImagePart>,
    /// The 64-bit XXH3 checksum of the whole rebuilt memory image.
    pub checksum: u64,
}

/// One piece of a memory image's delta: some new bytes, followed by `len` bytes copied from the offset `from` of the earlier image.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImagePart {
    #[serde(rename = "n")]
    pub new: Bytes,
    #[serde(rename = "f")]
    pub from: u64,
    #[serde(rename = "l")]
    pub len: u64,
}

/// A batch of a match's events to replicate.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Changes {
    /// The match time after these changes.
    #[serde(rename = "t")]
    pub now_ms: u64,
    /// The records of the events, encoded.
    #[serde(rename = "j")]
    pub journal: Bytes,
    /// The owner's `RoomState` after these changes, if it has changed.
    #[serde(rename = "r", default, skip_serializing_if = "Option::is_none")]
    pub room: Option<Arc<RoomState>>,
}

/// The state that a match's next owner needs, and cannot rebuild by replaying the journal.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct RoomState {
    /// The version of the module that runs.
    pub digest: Digest,
    /// The gateways' streams, each with the highest `seq` in it.
    pub streams: Vec<(HandedStream, u64)>,
    /// Always 0. Nodes of 0.5.0 need the field.
    pub saved_event: u64,
    pub over: Option<Over>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upgrade: Option<Box<LastUpgrade>>,
    /// The most recently seated players. If the owner dies before their seats reach the database, they find the match via its backup.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub newest: Vec<crate::PlayerId>,
    /// Seats' grace periods do not expire before this match time, because the match was parked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seats_held_until_ms: Option<u64>,
}

/// A fragment of an encoded [`Replication`] too large to send whole among small messages. A sender sends its pieces consecutively.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Piece {
    /// The sender's number for the message that this piece belongs to.
    pub transfer: u64,
    pub offset: u64,
    pub is_last: bool,
    pub bytes: Bytes,
}

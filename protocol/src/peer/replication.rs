//! Messages between the owner of a match and the node that keeps a copy of it: its backup, or the node that it moves to.
//!
//! Places in the log of a match are counted by its owner, from 0 when it begins to replicate: one for each event, and one for a change of
//! the [`RoomState`] alone. Any message may be lost, repeated or overtaken.

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{HandedStream, LastUpgrade, MoveCause, Over};
use crate::{Digest, MatchId};

/// A message about the copy of one match.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Replication {
    #[serde(rename = "m")]
    pub match_id: MatchId,
    /// The epoch under which the copy's node is the backup, or would be.
    #[serde(rename = "e")]
    pub epoch: u64,
    #[serde(rename = "b")]
    pub body: ReplicationBody,
}

/// The first four come from the owner, the others are answers.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum ReplicationBody {
    /// The match as it was at this place.
    Snapshot { at: u64, snapshot: Box<Snapshot> },
    /// A snapshot whose image is empty, and is to be put together from these parts and the image of the last one.
    NextSnapshot {
        at: u64,
        snapshot: Box<Snapshot>,
        image: ImageParts,
    },
    /// What happened between two places.
    #[serde(rename = "a")]
    Append {
        #[serde(rename = "a")]
        after: u64,
        #[serde(rename = "u")]
        up_to: u64,
        #[serde(rename = "c")]
        changes: Changes,
    },
    /// The owner has stopped at this place: the backup shall take over.
    Yield {
        last: u64,
        cause: MoveCause,
        /// The owner keeps a copy as of this place, and offers to be the next backup.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        keeps_copy: bool,
    },
    /// The backup has everything up to this place, and a snapshot of that one.
    #[serde(rename = "h")]
    Has {
        #[serde(rename = "u")]
        up_to: u64,
        #[serde(rename = "s")]
        snapshot: u64,
    },
    /// The backup lacks what follows this place.
    Lacks { after: u64 },
    /// The match seems to have another owner, or the node has no room for a new copy.
    Refused,
}

/// A whole match: the base of its history, and what happened since.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Snapshot {
    /// The guest's memory, encoded; empty for a fresh instance.
    pub image: Bytes,
    /// The host's part, encoded, with the ring of recent outputs.
    pub part: Bytes,
    /// Always with the room's state.
    pub since: Changes,
}

/// An encoded image, for a node that has an earlier one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImageParts {
    pub parts: Vec<ImagePart>,
    /// The 64-bit XXH3 of the whole image.
    pub checksum: u64,
}

/// Some new bytes of an image, and after them `len` bytes of the earlier image, beginning at `from`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImagePart {
    #[serde(rename = "n")]
    pub new: Bytes,
    #[serde(rename = "f")]
    pub from: u64,
    #[serde(rename = "l")]
    pub len: u64,
}

/// What happened in a match.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Changes {
    /// The match's time afterwards.
    #[serde(rename = "t")]
    pub now_ms: u64,
    /// The records of the events, encoded.
    #[serde(rename = "j")]
    pub journal: Bytes,
    /// The room's state afterwards, if it has changed.
    #[serde(rename = "r", default, skip_serializing_if = "Option::is_none")]
    pub room: Option<Arc<RoomState>>,
}

/// What the next owner needs and a replay does not give.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct RoomState {
    /// The version of the module that runs.
    pub digest: Digest,
    /// The gateways' streams, each with the highest `seq` in it.
    pub streams: Vec<(HandedStream, u64)>,
    /// The last event that is saved in the database.
    pub saved_event: u64,
    pub over: Option<Over>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upgrade: Option<Box<LastUpgrade>>,
    /// The players of the newest seats. If the owner dies before the database has them, they find their match through its backup.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub newest: Vec<crate::PlayerId>,
    /// The match's time until which no grace period ends, because the match was parked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seats_held_until_ms: Option<u64>,
}

/// Part of an encoded [`Replication`] that is too large to be sent between small ones. The pieces of a sender follow each other.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Piece {
    /// The sender's number for the whole.
    pub transfer: u64,
    pub offset: u64,
    pub is_last: bool,
    pub bytes: Bytes,
}

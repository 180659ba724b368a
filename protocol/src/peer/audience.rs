//! The stream from a match's owner to a gateway that has watchers. It has all that any seat gets, and the gateway makes views of it. Replays
//! are made of the same beats.

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{MatchHead, Over};
use crate::client::PlayerInfo;
use crate::output::{Body, Output, PublishedValue};
use crate::{PlayerId, Seat};

/// The number of this stream, which no stream of seats has. In its frames `prev` and `last` are [places](Beat::place).
pub const STREAM: u64 = 0;

/// A gateway repeats its [`Subscription`] this often.
pub const RENEWED_EVERY_MS: u64 = 1_000;

/// A gateway asks for the stream. Each is answered by a frame with a [`Roster`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Subscription {
    pub watchers: u32,
    /// The place of the last beat that it has, or 0.
    pub last: u64,
    /// It has missed a frame, and the stream must go back to `last`.
    pub has_gap: bool,
}

/// The content of one frame.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Installment {
    #[serde(rename = "b")]
    pub beats: Vec<Arc<Beat>>,
    /// The match time is at least this.
    #[serde(rename = "t")]
    pub now_ms: u64,
    /// Comes no later than any beat in which a player joins.
    #[serde(rename = "r", default, skip_serializing_if = "Option::is_none")]
    pub roster: Option<Arc<Roster>>,
}

/// The present of a match, which decides who may watch it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Roster {
    pub head: MatchHead,
    pub delay_ms: u64,
    pub label: Vec<(String, String)>,
    /// Players and bots.
    pub players: Vec<PlayerInfo>,
    /// Those who are invited, or may come back.
    pub expected: Vec<PlayerId>,
    pub next_seat: Seat,
    /// On all gateways.
    pub watchers: u32,
}

/// What one event shows.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Beat {
    /// Rises with each event of a match, on all its owners: incarnation × 2^40 + the event's number.
    #[serde(rename = "p")]
    pub place: u64,
    #[serde(rename = "t")]
    pub at_ms: u64,
    #[serde(rename = "c")]
    pub changes: Vec<Change>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Change {
    #[serde(rename = "s")]
    Step(Bytes),
    #[serde(rename = "o")]
    Output(Arc<Output>),
    /// Replaces all that came before.
    Scene(Box<Scene>),
    Over(Over),
}

/// All that any viewer can see of a match at one moment.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Scene {
    pub head: MatchHead,
    /// Players and bots.
    pub players: Vec<PlayerInfo>,
    /// Each with the seat that it is for.
    pub values: Vec<(Option<Seat>, PublishedValue)>,
    /// A snapshot of the synced state.
    pub state: Option<Bytes>,
}

impl Beat {
    /// The last beat of a match.
    pub fn end(at_ms: u64, over: Over) -> Self {
        Self {
            place: u64::MAX,
            at_ms,
            changes: vec![Change::Over(over)],
        }
    }

    /// Its approximate size in memory.
    pub fn bytes(&self) -> usize {
        const ENTRY: usize = 128;
        let sizes = self.changes.iter().map(|change| match change {
            Change::Step(bytes) | Change::Over(Over::Ended { result: bytes, .. }) => bytes.len(),
            Change::Output(output) => match &output.body {
                Body::Data { data } | Body::Published { data: Some(data), .. } => ENTRY + data.len(),
                _ => ENTRY,
            },
            Change::Scene(scene) => {
                let values: usize = scene.values.iter().map(|(_, value)| ENTRY + value.data.len()).sum();
                values + ENTRY * scene.players.len() + scene.state.as_ref().map_or(0, Bytes::len)
            }
            Change::Over(_) => 0,
        });
        sizes.map(|bytes| ENTRY + bytes).sum()
    }
}

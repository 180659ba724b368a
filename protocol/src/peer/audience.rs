//! Defines the stream from a match's owner to each gateway that has watchers. It carries everything that any seat receives, and the gateway
//! filters it into views. Replays are built from the same `Beat`s, which hold the visible changes of one event each.

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{MatchHead, Over};
use crate::client::PlayerInfo;
use crate::output::{Body, Output, PublishedValue};
use crate::{PlayerId, Seat};

/// The number of the watchers' stream, which no stream for seats uses. In its frames, `prev` and `last` are [event positions](Beat::place).
pub const STREAM: u64 = 0;

/// A gateway repeats its [`Subscription`] this often.
pub const RENEWED_EVERY_MS: u64 = 1_000;

/// A gateway's request for a match's stream for watchers. Each request is answered by a frame with a [`Roster`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Subscription {
    pub watchers: u32,
    /// The position (`Beat::place`) of the last event that the gateway has, or 0.
    pub last: u64,
    /// Whether the gateway has missed a frame, so that the stream must restart from `last`.
    pub has_gap: bool,
}

/// The content of one frame of the watchers' stream: a batch of events, and possibly the roster.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Installment {
    #[serde(rename = "b")]
    pub beats: Vec<Arc<Beat>>,
    /// A lower bound on the current match time, in milliseconds.
    #[serde(rename = "t")]
    pub now_ms: u64,
    /// The match's current roster, if an update is due. It arrives no later than any event in which a player joins.
    #[serde(rename = "r", default, skip_serializing_if = "Option::is_none")]
    pub roster: Option<Arc<Roster>>,
}

/// A match's current players and settings, which determine who may watch it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Roster {
    pub head: MatchHead,
    pub delay_ms: u64,
    pub label: Vec<(String, String)>,
    /// The match's players and bots.
    pub players: Vec<PlayerInfo>,
    /// The players who are invited, or who may come back to the match.
    pub expected: Vec<PlayerId>,
    pub next_seat: Seat,
    /// The number of watchers on all gateways together.
    pub watchers: u32,
}

/// The changes that one event of a match makes visible to watchers.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Beat {
    /// The event's position in the match, which keeps increasing across changes of owner: incarnation × 2^40 + the event's number.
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
    /// A full snapshot of everything visible, which replaces all earlier changes.
    Scene(Box<Scene>),
    Over(Over),
}

/// A snapshot of everything that any viewer can see of a match at one moment.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Scene {
    pub head: MatchHead,
    /// The match's players and bots.
    pub players: Vec<PlayerInfo>,
    /// The published values, each with the seat that it is addressed to, if any.
    pub values: Vec<(Option<Seat>, PublishedValue)>,
    /// A snapshot of the synced state.
    pub state: Option<Bytes>,
}

impl Beat {
    /// Creates the final entry of the watchers' stream, which reports how the match ended.
    pub fn end(at_ms: u64, over: Over) -> Self {
        Self {
            place: u64::MAX,
            at_ms,
            changes: vec![Change::Over(over)],
        }
    }

    /// Returns the beat's approximate size in memory, in bytes.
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

//! The requests and answers of timelines.

use std::collections::BTreeMap;

use rookery_protocol::peer::MatchFailure;
use rookery_protocol::{MatchId, Seat};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::ops::view::RecordedView;

/// Selects a page of a timeline.
#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
pub struct TimelineRequest {
    /// The `recording` of an earlier answer, to see the same events of a live match. If the node no longer has it, it takes a new one.
    pub recording: Option<String>,
    /// The number of the page's first event.
    pub from: Option<u64>,
    pub limit: Option<u32>,
}

/// Selects how an event is shown.
#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
pub struct EventRequest {
    /// The `recording` of an earlier answer.
    pub recording: Option<String>,
    /// The seat whose view is wanted in place of the whole synced state.
    pub seat: Option<Seat>,
}

/// The recording of a match: all its events if it is recorded whole, else those since its last snapshot.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct TimelineView {
    #[serde(rename = "match")]
    pub id: MatchId,
    /// Names this recording.
    pub recording: String,
    /// The numbers of its first and its last event. It has none if `first` is the greater.
    pub first: u64,
    pub last: u64,
    /// The events whose calls were aborted, the last 1,000 at most.
    pub failed: Vec<u64>,
    /// The event at which the replay of the last chapter differs from the recording, and stops.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub diverged: Option<u64>,
    pub events: Vec<EventSummary>,
    /// The seats that are taken at its end.
    pub seats: Vec<SeatView>,
    /// The match's label at its end.
    pub label: BTreeMap<String, String>,
    /// Present if the match is recorded whole.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recorded: Option<RecordedView>,
    /// Where a whole recording is interrupted, in order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub gaps: Vec<GapView>,
}

/// A place at which a whole recording does not simply go on.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct GapView {
    /// The last event before it; 0 if the recording lacks the match's start.
    pub after: u64,
    /// The first event after it; null if nothing follows.
    pub next: Option<u64>,
    /// `stopped` at a bound, `restored` if the match continued from a save, or `missing`.
    pub kind: String,
    /// The same for people.
    pub message: String,
}

/// An event in a list.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct EventSummary {
    pub event: u64,
    /// The match's time.
    pub at_ms: u64,
    /// Such as `start`, `join`, `message`, `tick`, `timer`, `answer` or `signal`.
    pub kind: String,
    pub seat: Option<Seat>,
    /// The beginning of its input.
    pub preview: String,
    /// `applied`, `refused`, `failed`, or `stale` if its seat, timer or request was gone.
    pub outcome: String,
}

/// An event with all that came of it. Payloads are JSON, or base64 where they are not JSON.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct EventView {
    pub recording: String,
    #[serde(flatten)]
    pub summary: EventSummary,
    pub input: Value,
    /// The messages to players.
    pub outputs: Vec<Value>,
    /// The requests to the node: storage, commits, mail.
    pub effects: Vec<Value>,
    pub log: Vec<LoggedView>,
    /// The reason for which the match refused to start, or a player.
    pub refused: Option<String>,
    /// Why the call was aborted when it was recorded.
    pub trap: Option<String>,
    /// How it fails when it is made again on a copy. A call that was cut for its time may not fail again.
    pub failure: Option<MatchFailure>,
    pub seats: Vec<SeatView>,
    /// The synced state after the event. Null if the module has none, or nobody has the seat.
    pub state: Option<Value>,
    /// The result of the module's `save` after the event: a script's fields.
    pub saved: Option<Value>,
}

/// A line that the match logged.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct LoggedView {
    pub level: String,
    pub text: String,
}

/// A seat that is taken.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct SeatView {
    pub seat: Seat,
    pub player: String,
    pub name: String,
}

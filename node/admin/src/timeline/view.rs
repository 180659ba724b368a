//! The requests and answers of timelines.

use std::collections::BTreeMap;

use rookery_protocol::client::Role;
use rookery_protocol::peer::MatchFailure;
use rookery_protocol::{MatchId, Seat};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::ops::view::RecordedView;

/// Selects a page of a timeline.
#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
pub struct TimelineRequest {
    /// The `recording` of an earlier answer, to see the same events of a live match. If the node no longer has it, it fetches a new one.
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
    /// Whether the answer shall have `next_tick`.
    #[serde(default)]
    pub next_tick: bool,
}

/// The recording of a match: all its events if it is recorded whole, else those since its last snapshot.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct TimelineView {
    #[serde(rename = "match")]
    pub id: MatchId,
    /// The id of this recording. Pass it in later requests to see the same events.
    pub recording: String,
    /// The number of the recording's first event. The recording is empty if `first` is greater than `last`.
    pub first: u64,
    pub last: u64,
    /// The events whose calls were aborted, the last 1,000 at most.
    pub failed: Vec<u64>,
    /// The event at which the replay of the last chapter differs from the recording, and stops.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub diverged: Option<u64>,
    pub events: Vec<EventSummary>,
    /// The seats that are occupied at the end of the recording.
    pub seats: Vec<SeatView>,
    /// The match's label at its end.
    pub label: BTreeMap<String, String>,
    /// Details of the stored recording, if the match is recorded from its start.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recorded: Option<RecordedView>,
    /// Where a whole recording is interrupted, in order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub gaps: Vec<GapView>,
}

/// An interruption in the recording of a whole match.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct GapView {
    /// The last event before the gap; 0 if the recording lacks the match's start.
    pub after: u64,
    /// The first event after the gap; null if nothing follows.
    pub next: Option<u64>,
    /// The cause of the gap: `stopped` at a size limit, `restored` if the match continued from a save, or `missing`.
    pub kind: String,
    /// A human-readable description of the gap.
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
    /// The beginning of the event's input.
    pub preview: String,
    /// `applied`, `refused`, `failed`, or `stale` if its seat, timer or request was gone.
    pub outcome: String,
}

/// An event with all its results. Payloads are JSON, or base64 where they are not JSON.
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
    /// The reason with which the match refused to start, or refused a player.
    pub refused: Option<String>,
    /// Why the call was aborted when it was recorded.
    pub trap: Option<String>,
    /// How the call fails when it is repeated on a copy of the match. A call that was aborted for taking too long may not fail again.
    pub failure: Option<MatchFailure>,
    pub seats: Vec<SeatView>,
    /// The synced state after the event. Null if the module has none, or nobody has the seat.
    pub state: Option<Value>,
    /// The tick that syncs what this event has changed, if it was asked for. Absent for a tick, and if none follows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_tick: Option<TickView>,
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

/// The synced state after a later event.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct TickView {
    pub event: u64,
    pub state: Value,
}

/// Selects events of a recording. An event must pass all filters.
#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
pub struct SearchRequest {
    /// The `recording` of an earlier answer.
    pub recording: Option<String>,
    /// The event at which the search begins.
    pub from: Option<u64>,
    /// In place of `from`: a match time. The search begins at the last event up to it.
    pub at: Option<u64>,
    /// Whether the search goes towards the start of the recording.
    #[serde(default)]
    pub backwards: bool,
    pub limit: Option<u32>,
    /// Text to find, ignoring case: a part of the input's JSON, or a whole kind or outcome.
    pub text: Option<String>,
    /// Kinds of events, separated by commas.
    pub kinds: Option<String>,
    pub seat: Option<Seat>,
    /// Leaves out ticks and paced inputs, unless they have failed.
    #[serde(default)]
    pub skip_steps: bool,
}

/// The events that a search has found, in the order of the search.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct SearchView {
    pub recording: String,
    pub events: Vec<EventSummary>,
    /// The `from` that continues the search; null at the recording's end. It may be set even if the page is empty.
    pub next: Option<u64>,
}

/// Selects the recording of an outline.
#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
pub struct OutlineRequest {
    /// The `recording` of an earlier answer.
    pub recording: Option<String>,
}

/// A recording at a glance.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct OutlineView {
    pub recording: String,
    /// The match time at which the recording starts.
    pub start: u64,
    pub end: u64,
    /// The players and bots from whose view a clip can be shown.
    pub players: Vec<CastView>,
    /// The number of events of each kind.
    pub kinds: BTreeMap<String, u64>,
    /// The notable events in order, at most the first 1,000 of each kind.
    pub landmarks: Vec<LandmarkView>,
    /// The number of landmarks of each kind, including those left out of the list.
    pub landmark_counts: BTreeMap<String, u64>,
}

/// A player or a bot of a recording.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct CastView {
    #[serde(flatten)]
    pub seat: SeatView,
    #[schemars(with = "String")]
    pub role: Role,
}

/// A notable event, which the timeline marks on its bar.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct LandmarkView {
    pub event: u64,
    pub at_ms: u64,
    /// `join`, `failure`, `upgrade`, `owner` for a move or a take-over, `gap`, or `mark` for one of the match's own.
    pub kind: String,
    pub text: String,
}

/// Selects a clip, as `replay.read` of the client protocol does.
#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
pub struct ClipRequest {
    /// The `recording` of an earlier answer.
    pub recording: Option<String>,
    /// The seat whose view is wanted. Default: the audience's, which 0 also means.
    pub seat: Option<Seat>,
    /// The match time at which the clip begins. Default: the recording's start.
    pub from: Option<u64>,
    /// The match time up to which the clip should reach. Default: `from`.
    pub until: Option<u64>,
    /// The cursor of the previous clip, which ended at `from`.
    pub cursor: Option<String>,
}

/// A part of a recording, as a client plays it.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ClipView {
    /// The clip's encoded content (its cues), in base64.
    pub data: String,
    /// The match time up to which the clip reaches.
    pub until: u64,
    pub cursor: String,
    /// The recording's last match time.
    pub end: u64,
    /// Whether the match still runs.
    pub running: bool,
}

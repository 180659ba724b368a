//! The API for watchers and replays: the gates that admit viewers, and a match's calls to mark and keep its recording.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::{Value, json};

use super::audience::RECORDING_REQUEST;
use super::call::Error;
use super::declared::{Backend, Handler};
use super::json::Object;
use crate::context::{Context, Imports};
use crate::types::{Role, Seat};

/// The input of [`Backend::watch_gate`] and [`Backend::replay_gate`]. The viewer is [`Call::player`](super::Call::player).
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Viewing {
    /// The match's id. Anyone who knows it can ask for a seat, so do not put it into a refusal.
    #[serde(rename = "match")]
    pub match_id: String,
    /// Whether the match is private.
    pub private: bool,
    /// The label that the match has set.
    pub label: BTreeMap<String, String>,
    /// Whether the match is still running.
    pub running: bool,
    /// The match's current players and bots, or for a replay all who appear in the recording.
    pub players: Vec<ViewedPlayer>,
    /// The client's data, or `null`.
    pub data: Value,
}

/// A player or a bot of a match that somebody wants to see.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[non_exhaustive]
pub struct ViewedPlayer {
    /// The seat.
    pub seat: Seat,
    /// The player's id, or `bot:<seat>`.
    pub player: String,
    /// The display name.
    pub name: String,
    /// The seat's role.
    pub role: Role,
}

/// Which points of view a `watch` or `replay` gate allows a viewer. A player of a running match never gets another player's view.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Views {
    /// Allows the audience's view, and the views of the viewer's own seats.
    Audience,
    /// Allows the views of these seats, in addition to the audience's and the viewer's own.
    Seats(Vec<Seat>),
    /// Allows the view of every player and bot.
    All,
}

impl Backend {
    /// Declares the gate that admits watchers without a seat. Without it nobody may watch.
    pub fn watch_gate<E: Into<Error>>(self, f: impl Handler<Viewing, Views, E>) -> Self {
        self.handler("gate", "watch", f, answer)
    }

    /// Declares the gate for who may watch replays. This turns on recording of the module's matches, unless the operator set `record`.
    pub fn replay_gate<E: Into<Error>>(self, f: impl Handler<Viewing, Views, E>) -> Self {
        self.handler("gate", "replay", f, answer)
    }
}

fn answer(views: Views) -> Object {
    let data = match views {
        Views::Audience => json!(true),
        Views::Seats(seats) => json!({ "seats": seats }),
        Views::All => json!({ "seats": "all" }),
    };
    Object::op("return").with("data", &data)
}

/// Calls about the match's watchers and its recording.
impl Context {
    /// How many clients watch without a seat. It changes at most every 2 s, and is 0 for a moment after an upgrade or a restore.
    pub fn watchers(&self) -> u32 {
        self.host.watchers()
    }

    /// Labels the current moment in the match's recording, for replays. Every viewer sees all marks. A match may have 500, each of 1 to 200
    /// bytes without control characters. Other marks are dropped, and counted among the match's errors and warnings.
    pub fn mark(&mut self, text: &str) {
        // The cut keeps a text that is too long anyway from failing the call.
        let text: String = text.chars().take(1_000).collect();
        let json = Object::op("mark").with("at", &self.now_ms()).with("text", &text);
        self.host.ask(RECORDING_REQUEST, &json.text());
    }

    /// Keeps the match's recording for `days` after the match ends, capped by the operator's limit. Pass `u32::MAX` to get that limit.
    pub fn keep_recording(&mut self, days: u32) {
        let json = Object::op("keep_recording").with("days", &(days < u32::MAX).then_some(days));
        self.host.ask(RECORDING_REQUEST, &json.text());
    }
}

//! Audiences and replays: the gates that admit viewers, and what a match says about its recording.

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
    /// The match's id. It admits to a seat, so keep it out of a refusal.
    #[serde(rename = "match")]
    pub match_id: String,
    /// Whether the match is private.
    pub private: bool,
    /// The label that the match has set.
    pub label: BTreeMap<String, String>,
    /// False once the match is over.
    pub running: bool,
    /// Its players and bots: the present ones, or for a replay all in the recording.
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

/// Whose views a gate allows. The players of a running match never get another's.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Views {
    /// The audience's, and those of the viewer's own seats.
    Audience,
    /// Those of these seats too.
    Seats(Vec<Seat>),
    /// That of every player and bot.
    All,
}

impl Backend {
    /// Declares the gate that admits watchers without a seat. Without it nobody may watch.
    pub fn watch_gate<E: Into<Error>>(self, f: impl Handler<Viewing, Views, E>) -> Self {
        self.handler("gate", "watch", f, answer)
    }

    /// Declares the gate that admits to replays. With it the module's matches are recorded, unless the operator has set `record`.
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

/// The audience and the recording.
impl Context {
    /// Returns how many watch without a seat. It changes at most every 2 s, and is 0 for a moment after an upgrade or a restore.
    pub fn watchers(&self) -> u32 {
        self.host.watchers()
    }

    /// Names this moment for those who replay the match. Every viewer sees all marks: at most 500, each of 1 to 200 bytes without control
    /// characters. Others are dropped, and counted as trouble.
    pub fn mark(&mut self, text: &str) {
        // The cut keeps a text that is too long anyway from failing the call.
        let text: String = text.chars().take(1_000).collect();
        let json = Object::op("mark").with("at", &self.now_ms()).with("text", &text);
        self.host.ask(RECORDING_REQUEST, &json.text());
    }

    /// Keeps the match's recording for so many days after its end, up to the operator's limit, which `u32::MAX` asks for.
    pub fn keep_recording(&mut self, days: u32) {
        let json = Object::op("keep_recording").with("days", &(days < u32::MAX).then_some(days));
        self.host.ask(RECORDING_REQUEST, &json.text());
    }
}

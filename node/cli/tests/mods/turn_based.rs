// The state of a match, and the inputs of its players.

use std::collections::BTreeMap;

use rookery_sdk::prelude::*;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, Synced, Serialize, Deserialize)]
#[serde(default)]
pub struct PlayerData {
    pub name: String,
}

#[derive(Debug, Clone, Default, Synced, Serialize, Deserialize)]
#[serde(default)]
pub struct State {
    pub turn: i32,
    /// A list that your rules fill. It begins empty.
    pub board: Vec<i32>,
    /// A row for each player, which `join` makes and `leave` removes.
    pub players: BTreeMap<Seat, PlayerData>,
}

/// The match gets only the inputs that fit.
#[derive(Debug, Clone, Input, Serialize)]
#[serde(tag = "type")]
pub enum Input {
    #[serde(rename = "draw")]
    Draw {
        line: i32,
    },
}

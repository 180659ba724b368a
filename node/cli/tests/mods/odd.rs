// The state of a match, and the inputs of its players.

use std::collections::BTreeMap;

use rookery_sdk::prelude::*;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, Synced, Serialize, Deserialize)]
#[serde(default)]
pub struct Options {
    #[serde(rename = "self")]
    pub self_: f64,
}

#[derive(Debug, Clone, Default, Synced, Serialize, Deserialize)]
#[serde(default)]
pub struct Lobby {
    pub options: Options,
    /// Rows by seat.
    pub ready: BTreeMap<Seat, bool>,
}

#[derive(Debug, Clone, Default, Synced, Serialize, Deserialize)]
#[serde(default)]
pub struct Secret {
    pub role: String,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Synced, Input, Serialize, Deserialize)]
pub enum Team {
    #[default]
    #[serde(rename = "red")]
    Red,
    #[serde(rename = "b\"#lue */\n")]
    BLue,
}

#[derive(Debug, Clone, Default, Synced, Serialize, Deserialize)]
#[serde(default)]
pub struct MapData {
    pub team: Team,
    /// Only the viewers of its group see it.
    #[sync(group = "team")]
    pub plan: String,
}

#[derive(Debug, Clone, Default, Synced, Serialize, Deserialize)]
#[serde(default)]
pub struct By {
    pub seat: i32,
}

#[derive(Debug, Clone, Default, Synced, Serialize, Deserialize)]
#[serde(default)]
pub struct Trap {
    pub by: By,
}

#[derive(Debug, Clone, Default, Synced, Serialize, Deserialize)]
#[serde(default)]
pub struct At {
    pub x: f32,
    pub y: f32,
}

#[derive(Debug, Clone, Default, Synced, Serialize, Deserialize)]
#[serde(default)]
pub struct Unit {
    pub at: At,
}

#[derive(Debug, Clone, Default, Synced, Serialize, Deserialize)]
#[serde(default)]
pub struct State {
    #[sync(fixed = 3.3333333333333335, smooth, jump = 2.5)]
    #[serde(rename = "type")]
    pub type_: f64,
    #[sync(bytes)]
    #[serde(rename = "größe */")]
    pub gr_e: Option<Vec<u8>>,
    pub lobby: Lobby,
    /// The groups of each seat, and where it looks from. Clients never get it.
    pub viewers: Viewers,
    /// A row for each player, which `join` makes and `leave` removes.
    pub secrets: BTreeMap<Seat, Hidden>,
    /// A set that your rules fill. It begins empty.
    pub flags: BTreeMap<String, rookery_sdk::synced::Member>,
    /// A list that your rules fill. It begins empty.
    #[sync(angle = 4)]
    pub grid: Vec<Vec<f64>>,
    /// Rows by a text that your rules choose. It begins empty.
    pub maps: BTreeMap<String, MapData>,
    /// Rows by a number that your rules choose. It begins empty. Only its owner sees it.
    #[sync(owner = "by.seat")]
    pub traps: BTreeMap<i32, Trap>,
    /// Rows by a number that your rules choose. It begins empty. A player sees only the rows nearby.
    #[sync(near("at.x", "at.y", radius = 0.5, max = 9))]
    pub units: BTreeMap<i32, Unit>,
}

#[derive(Debug, Clone, Default, Input, Serialize, Deserialize)]
#[serde(default)]
pub struct AtData {
    #[input(fixed = 3, rounded)]
    pub far: f64,
    #[input(angle = 6, max = -1e-7)]
    pub turn: f64,
    #[input(min = 3000000000.0)]
    pub free: f64,
}

/// The match gets only the inputs that fit.
#[derive(Debug, Clone, Input, Serialize)]
#[serde(tag = "type")]
pub enum Input {
    #[serde(rename = "3")]
    Value3 {
        team: Team,
        #[input(min = 2)]
        n: Option<i32>,
    },
    #[serde(rename = "match")]
    Match {
        at: AtData,
    },
}

#[derive(Debug, Clone, Default, Synced, Serialize, Deserialize)]
pub struct Hidden(#[sync(owner)] pub Secret);

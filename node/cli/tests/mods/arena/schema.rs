// The state of a match, and the inputs of its players.

use std::collections::BTreeMap;

use rookery_sdk::prelude::*;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, Synced, Serialize, Deserialize)]
#[serde(default)]
pub struct Pilot {
    pub name: String,
    pub score: i32,
}

#[derive(Debug, Clone, Default, Synced, Serialize, Deserialize)]
#[serde(default)]
pub struct Ship {
    #[sync(fixed = 16, smooth)]
    pub x: f64,
    #[sync(fixed = 16, smooth)]
    pub y: f64,
    #[sync(fixed = 16)]
    pub vx: f64,
    #[sync(fixed = 16)]
    pub vy: f64,
    #[sync(angle = 10, smooth)]
    pub angle: f64,
    pub reload: i32,
    pub fired: i32,
    pub hp: i32,
    #[serde(rename = "isShielded")]
    pub is_shielded: bool,
    /// Only its owner sees it.
    #[sync(owner)]
    pub charges: i32,
}

#[derive(Debug, Clone, Default, Synced, Serialize, Deserialize)]
#[serde(default)]
pub struct Orb {
    pub x: i32,
    pub y: i32,
}

#[derive(Debug, Clone, Default, Synced, Serialize, Deserialize)]
#[serde(default)]
pub struct Shot {
    pub x: i32,
    pub y: i32,
    #[sync(angle = 10)]
    pub angle: f64,
    pub length: i32,
    pub by: i32,
    pub hit: i32,
}

#[derive(Debug, Clone, Default, Synced, Serialize, Deserialize)]
#[serde(default)]
pub struct State {
    /// A row for each player, which `join` makes and `leave` removes.
    pub pilots: BTreeMap<Seat, Pilot>,
    /// A row for each player, which `join` makes and `leave` removes. A player sees only the rows nearby.
    #[sync(near("x", "y", radius = 900), history = 500)]
    pub ships: BTreeMap<Seat, Ship>,
    /// Rows by a number that your rules choose. It begins empty. A player sees only the rows nearby.
    #[sync(near("x", "y", radius = 900))]
    pub orbs: BTreeMap<i32, Orb>,
    /// Rows by a number that your rules choose. It begins empty. A player sees only the rows nearby.
    #[sync(near("x", "y", radius = 900))]
    pub shots: BTreeMap<i32, Shot>,
}

/// The match gets only the inputs that fit.
#[derive(Debug, Clone, Input, Serialize)]
#[serde(tag = "type")]
pub enum Input {
    #[serde(rename = "fly")]
    Fly {
        #[input(fixed = 100, min = -1, max = 1, rounded)]
        x: f64,
        #[input(fixed = 100, min = -1, max = 1, rounded)]
        y: f64,
        #[input(rounded)]
        aim: f32,
        fire: bool,
    },
}

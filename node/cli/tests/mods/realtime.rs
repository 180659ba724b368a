// The state of a match, and the inputs of its players.

use std::collections::BTreeMap;

use rookery_sdk::prelude::*;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, Synced, Serialize, Deserialize)]
#[serde(default)]
pub struct Racer {
    pub name: String,
    pub wins: i32,
    #[sync(fixed = 16, smooth, jump = 100)]
    pub x: f64,
    #[sync(fixed = 16, smooth, jump = 100)]
    pub y: f64,
    #[sync(fixed = 256)]
    pub vx: f64,
    #[sync(fixed = 256)]
    pub vy: f64,
    #[sync(angle = 12, smooth)]
    pub angle: f64,
    pub passed: i32,
}

#[derive(Debug, Clone, Default, Synced, Serialize, Deserialize)]
#[serde(default)]
pub struct State {
    pub laps: i32,
    pub countdown: i32,
    /// A row for each player, which `join` makes and `leave` removes.
    pub racers: BTreeMap<Seat, Racer>,
}

/// The match gets only the inputs that fit.
#[derive(Debug, Clone, Input, Serialize)]
#[serde(tag = "type")]
pub enum Input {
    #[serde(rename = "drive")]
    Drive {
        #[input(fixed = 100, min = -1, max = 1, rounded)]
        turn: f64,
        gas: bool,
    },
}

// The state of a match, and the inputs of its players.

use std::collections::BTreeMap;

use rookery_sdk::prelude::*;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, Synced, Serialize, Deserialize)]
#[serde(default)]
pub struct Goals {
    pub red: i32,
    pub blue: i32,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Synced, Serialize, Deserialize)]
pub enum Team {
    #[default]
    #[serde(rename = "red")]
    Red,
    #[serde(rename = "blue")]
    Blue,
}

#[derive(Debug, Clone, Default, Synced, Serialize, Deserialize)]
#[serde(default)]
pub struct Runner {
    pub name: String,
    pub team: Team,
    #[sync(fixed = 1024, smooth, jump = 1)]
    pub x: f64,
    #[sync(fixed = 1024, smooth, jump = 1)]
    pub y: f64,
    #[sync(fixed = 1024)]
    pub vx: f64,
    #[sync(fixed = 1024)]
    pub vy: f64,
    #[serde(rename = "isKicking")]
    pub is_kicking: bool,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Synced, Serialize, Deserialize)]
pub enum Kind {
    #[default]
    #[serde(rename = "ball")]
    Ball,
    #[serde(rename = "crate")]
    Crate,
    #[serde(rename = "bar")]
    Bar,
}

#[derive(Debug, Clone, Default, Synced, Serialize, Deserialize)]
#[serde(default)]
pub struct Thing {
    pub kind: Kind,
    pub size: f32,
    #[sync(fixed = 1024, smooth, jump = 1)]
    pub x: f64,
    #[sync(fixed = 1024, smooth, jump = 1)]
    pub y: f64,
    #[sync(angle = 10, smooth)]
    pub angle: f64,
}

#[derive(Debug, Clone, Default, Synced, Serialize, Deserialize)]
#[serde(default)]
pub struct Cheer {
    pub team: Team,
    #[serde(rename = "hasWon")]
    pub has_won: bool,
}

#[derive(Debug, Clone, Default, Synced, Serialize, Deserialize)]
#[serde(default)]
pub struct State {
    pub goals: Goals,
    /// A row for each player, which `join` makes and `leave` removes.
    pub runners: BTreeMap<Seat, Runner>,
    /// Rows by a number that your rules choose. It begins empty.
    pub things: BTreeMap<i32, Thing>,
    /// It is missing until your rules set it.
    pub cheer: Option<Cheer>,
}

/// The match gets only the inputs that fit.
#[derive(Debug, Clone, Input, Serialize)]
#[serde(tag = "type")]
pub enum Input {
    #[serde(rename = "run")]
    Run {
        #[input(min = -1, max = 1)]
        x: f64,
        #[input(min = -1, max = 1)]
        y: f64,
        kick: bool,
    },
}

// The state of a match, and the inputs of its players.

use std::collections::BTreeMap;

use rookery_sdk::prelude::*;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Synced, Input, Serialize, Deserialize)]
pub enum Top {
    #[default]
    #[serde(rename = "2S")]
    Value2S,
    #[serde(rename = "3S")]
    Value3S,
    #[serde(rename = "4S")]
    Value4S,
    #[serde(rename = "5S")]
    Value5S,
    #[serde(rename = "6S")]
    Value6S,
    #[serde(rename = "7S")]
    Value7S,
    #[serde(rename = "8S")]
    Value8S,
    #[serde(rename = "9S")]
    Value9S,
    #[serde(rename = "10S")]
    Value10S,
    JS,
    QS,
    KS,
    AS,
    #[serde(rename = "2H")]
    Value2H,
    #[serde(rename = "3H")]
    Value3H,
    #[serde(rename = "4H")]
    Value4H,
    #[serde(rename = "5H")]
    Value5H,
    #[serde(rename = "6H")]
    Value6H,
    #[serde(rename = "7H")]
    Value7H,
    #[serde(rename = "8H")]
    Value8H,
    #[serde(rename = "9H")]
    Value9H,
    #[serde(rename = "10H")]
    Value10H,
    JH,
    QH,
    KH,
    AH,
    #[serde(rename = "2C")]
    Value2C,
    #[serde(rename = "3C")]
    Value3C,
    #[serde(rename = "4C")]
    Value4C,
    #[serde(rename = "5C")]
    Value5C,
    #[serde(rename = "6C")]
    Value6C,
    #[serde(rename = "7C")]
    Value7C,
    #[serde(rename = "8C")]
    Value8C,
    #[serde(rename = "9C")]
    Value9C,
    #[serde(rename = "10C")]
    Value10C,
    JC,
    QC,
    KC,
    AC,
    #[serde(rename = "2D")]
    Value2D,
    #[serde(rename = "3D")]
    Value3D,
    #[serde(rename = "4D")]
    Value4D,
    #[serde(rename = "5D")]
    Value5D,
    #[serde(rename = "6D")]
    Value6D,
    #[serde(rename = "7D")]
    Value7D,
    #[serde(rename = "8D")]
    Value8D,
    #[serde(rename = "9D")]
    Value9D,
    #[serde(rename = "10D")]
    Value10D,
    JD,
    QD,
    KD,
    AD,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Synced, Input, Serialize, Deserialize)]
pub enum Suit {
    #[default]
    S,
    H,
    C,
    D,
}

#[derive(Debug, Clone, Default, Synced, Serialize, Deserialize)]
#[serde(default)]
pub struct Clock {
    #[serde(rename = "endsAt")]
    pub ends_at: f64,
    pub seconds: i32,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Synced, Serialize, Deserialize)]
pub enum Back {
    #[default]
    #[serde(rename = "red")]
    Red,
    #[serde(rename = "blue")]
    Blue,
    #[serde(rename = "plum")]
    Plum,
    #[serde(rename = "night")]
    Night,
}

#[derive(Debug, Clone, Default, Synced, Serialize, Deserialize)]
#[serde(default)]
pub struct PlayerData {
    pub name: String,
    pub rating: i32,
    pub back: Back,
    pub cards: i32,
    pub wins: i32,
    #[serde(rename = "isReady")]
    pub is_ready: bool,
    /// A list that your rules fill. It begins empty. Only its owner sees it.
    #[sync(owner)]
    pub hand: Vec<Top>,
}

#[derive(Debug, Clone, Default, Synced, Serialize, Deserialize)]
#[serde(default)]
pub struct State {
    pub turn: i32,
    /// It is missing until your rules set it.
    pub top: Option<Top>,
    pub suit: Suit,
    pub stock: i32,
    pub clock: Clock,
    pub winner: Option<String>,
    /// A row for each player, which `join` makes and `leave` removes.
    pub players: BTreeMap<Seat, PlayerData>,
}

/// The match gets only the inputs that fit.
#[derive(Debug, Clone, Input, Serialize)]
#[serde(tag = "type")]
pub enum Input {
    #[serde(rename = "ready")]
    Ready,
    #[serde(rename = "draw")]
    Draw,
    #[serde(rename = "play")]
    Play {
        card: Top,
        suit: Option<Suit>,
    },
}

// The state of a match, and the inputs of its players.

use std::collections::BTreeMap;

use rookery_sdk::prelude::*;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Synced, Input, Serialize, Deserialize)]
pub enum Kind {
    #[default]
    #[serde(rename = "gem")]
    Gem,
    #[serde(rename = "sword")]
    Sword,
    #[serde(rename = "crown")]
    Crown,
}

#[derive(Debug, Clone, Default, Synced, Serialize, Deserialize)]
#[serde(default)]
pub struct Bag {
    pub kind: Kind,
}

#[derive(Debug, Clone, Default, Synced, Serialize, Deserialize)]
#[serde(default)]
pub struct Offer {
    pub give: Kind,
    pub take: Kind,
}

#[derive(Debug, Clone, Default, Synced, Serialize, Deserialize)]
#[serde(default)]
pub struct Walker {
    pub name: String,
    pub x: i32,
    pub y: i32,
    /// A list that your rules fill. It begins empty.
    pub bag: Vec<Bag>,
    /// It is missing until your rules set it.
    pub offer: Option<Offer>,
}

#[derive(Debug, Clone, Default, Synced, Serialize, Deserialize)]
#[serde(default)]
pub struct Thing {
    pub kind: Kind,
}

#[derive(Debug, Clone, Default, Synced, Serialize, Deserialize)]
#[serde(default)]
pub struct Ground {
    pub x: i32,
    pub y: i32,
    pub thing: Thing,
}

#[derive(Debug, Clone, Default, Synced, Serialize, Deserialize)]
#[serde(default)]
pub struct Ghost {
    pub x: i32,
    pub y: i32,
}

#[derive(Debug, Clone, Default, Synced, Serialize, Deserialize)]
#[serde(default)]
pub struct Beyond {
    pub name: String,
    pub x: i32,
    pub y: i32,
}

#[derive(Debug, Clone, Default, Synced, Serialize, Deserialize)]
#[serde(default)]
pub struct State {
    pub zone: String,
    /// A row for each player, which `join` makes and `leave` removes.
    pub walkers: BTreeMap<Seat, Walker>,
    /// A list that your rules fill. It begins empty.
    pub ground: Vec<Ground>,
    /// It is missing until your rules set it.
    pub ghost: Option<Ghost>,
    /// A list that your rules fill. It begins empty.
    pub beyond: Vec<Beyond>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Input, Serialize, Deserialize)]
pub enum Heading {
    #[default]
    #[serde(rename = "north")]
    North,
    #[serde(rename = "east")]
    East,
    #[serde(rename = "south")]
    South,
    #[serde(rename = "west")]
    West,
}

/// The match gets only the inputs that fit.
#[derive(Debug, Clone, Input, Serialize)]
#[serde(tag = "type")]
pub enum Input {
    #[serde(rename = "walk")]
    Walk {
        heading: Option<Heading>,
    },
    #[serde(rename = "drop")]
    Drop {
        kind: Kind,
    },
    #[serde(rename = "sell")]
    Sell {
        kind: Kind,
    },
    #[serde(rename = "buy")]
    Buy,
    #[serde(rename = "trade")]
    Trade {
        give: Kind,
        take: Kind,
    },
}

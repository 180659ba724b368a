//! The match part of the client protocol: the players in a match, and the answers to joining and listing matches.

use serde::{Deserialize, Serialize};

use super::payload::PayloadCodec;
use crate::{MatchId, Seat};

/// What a client may join as.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum JoinRole {
    #[default]
    Player,
    Spectator,
}

/// A player and their seat.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlayerInfo {
    /// The seat: a small number that is never reused within the match.
    pub seat: Seat,
    /// The player's id, or `bot:<seat>` for a bot.
    pub player: String,
    /// The display name.
    pub name: String,
    /// The seat's role.
    pub role: Role,
}

/// Why the commits made at the end of a match may not have been written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LastCommits {
    Refused,
    Unconfirmed,
}

impl LastCommits {
    /// Returns the variant's name in the client protocol.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Refused => "refused",
            Self::Unconfirmed => "unconfirmed",
        }
    }
}

/// The final outcome of a match result that `match.ended` announced as `unconfirmed`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Settlement {
    Written,
    Refused,
    Lost,
}

impl Settlement {
    /// Returns the variant's name in the client protocol.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Written => "written",
            Self::Refused => "refused",
            Self::Lost => "lost",
        }
    }
}

/// The role of a seat, as clients see it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    Player,
    Spectator,
    Bot,
}

impl Role {
    /// Returns the role as clients read it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Player => "player",
            Self::Spectator => "spectator",
            Self::Bot => "bot",
        }
    }
}

/// Why a seat was given up.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LeaveReason {
    Left,
    TimedOut,
    Kicked,
    Transferred,
    Ended,
}

impl LeaveReason {
    /// Returns the reason as clients read it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Left => "left",
            Self::TimedOut => "timed_out",
            Self::Kicked => "kicked",
            Self::Transferred => "transferred",
            Self::Ended => "ended",
        }
    }
}

/// A seat that was given up.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Departure {
    /// The seat.
    pub seat: Seat,
    /// Why the seat was freed. `timed_out`: the player did not reconnect within the grace period.
    pub reason: LeaveReason,
}

/// The answer to `match.join` and `match.quick`.
#[derive(Debug, Clone, PartialEq)]
pub struct MatchJoined {
    /// The match's id.
    pub target: MatchId,
    /// The match's module.
    pub module: String,
    /// The player's seat.
    pub seat: Seat,
    /// The client will receive the outputs with a `seq` above this one.
    pub seq: u64,
    /// The number of the seat's last applied input: continue with the next number.
    pub n: u64,
    /// The match's clock, in milliseconds.
    pub at: u64,
    /// The players in the match.
    pub players: Vec<PlayerInfo>,
    /// How payloads of the match are written.
    pub codec: PayloadCodec,
    /// The tick rate, in calls a second; 0 for a match that does not tick.
    pub tick_hz: u32,
    /// `true` if the player had this seat already. The match logic's `join` was then not called, and the request's `ctx` and `role` were
    /// not used: leave first, or send an input, to change them. Absent for a new seat.
    pub rejoined: bool,
    /// `true` if the module has [synced state](#synced-state); absent otherwise.
    pub synced: bool,
    /// `true` if the seat outlives the session, because the match can sleep and has a grace period of over five minutes; absent otherwise.
    /// A client should then use `match.detach` rather than leave, unless the player wants to give the seat up.
    pub lasting: bool,
}

/// One entry of `match.listed`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListedMatch {
    /// The match's id.
    #[serde(rename = "match")]
    pub target: MatchId,
    /// The match's module.
    pub module: String,
    /// How many players have a seat.
    pub players: u32,
    /// The most players that the match takes.
    pub max_players: u32,
    /// Keys and values that the match logic has set, for display and filtering.
    #[serde(with = "label_map")]
    pub label: Vec<(String, String)>,
    /// Whether the match takes players now.
    pub joinable: bool,
    /// `true` if the match has a password; absent otherwise.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub locked: bool,
    /// The node that runs the match.
    pub node: String,
    /// How many of the players are connected now, including bots. It is sent between nodes, never to clients. `None` from a node whose
    /// version does not count them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub connected: Option<u32>,
}

/// One entry of `match.mine_listed`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OwnMatch {
    /// The match's id.
    #[serde(rename = "match")]
    pub target: MatchId,
    /// The match's module.
    pub module: String,
    /// Keys and values that the match logic has set, such as whose turn it is.
    #[serde(with = "label_map")]
    pub label: Vec<(String, String)>,
    /// The match's status: `running`, `sleeping`, or `waiting` while it is parked or its node does not answer. A waiting match has an empty
    /// label, and the player may have left it.
    pub status: String,
}

/// Serializes a match's label as a map, keeping the order in which the module gave the keys.
mod label_map {
    use serde::de::{MapAccess, Visitor};
    use serde::{Deserializer, Serializer};

    pub(super) fn serialize<S: Serializer>(label: &[(String, String)], serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(label.iter().map(|(key, value)| (key, value)))
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<(String, String)>, D::Error> {
        struct Pairs;
        impl<'de> Visitor<'de> for Pairs {
            type Value = Vec<(String, String)>;
            fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str("a map of strings")
            }
            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
                let mut pairs = Vec::new();
                while let Some(pair) = map.next_entry()? {
                    pairs.push(pair);
                }
                Ok(pairs)
            }
        }
        deserializer.deserialize_map(Pairs)
    }
}

//! The part of the client protocol that is about worlds.

use super::payload::Payload;
use crate::MatchId;

/// `world.*`: a client's requests to list and enter worlds.
#[derive(Debug, Clone, PartialEq)]
pub enum WorldRequest {
    /// Lists the configured worlds and their zones. The answer is at most a second old.
    ///
    /// Answered by `world.listed`.
    List,
    /// Takes a seat in a zone of a world. A zone is a match named `<world>/<zone>`, and behaves like any other match.
    ///
    /// Answered by `match.joined`. Refused with `world.not_found`, `world.not_online`, `match.too_many`, `match.full`, `match.refused`,
    /// `match.input_failed`, `forbidden`, and with `unavailable` while the player's last zone has not yet written the player's data to the
    /// database.
    Enter {
        /// The world's name.
        world: String,
        /// The zone's name. Default: the zone in which the player already has a seat, or else the world's entry. For a new
        /// seat, the world's gate `enter` makes the final decision.
        zone: Option<String>,
        /// Data that is passed to the match logic's `join`, as in `match.join`. Default: nothing.
        ctx: Payload,
    },
}

/// The answers to a client's `world.*` requests.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WorldMessage {
    /// The configured worlds.
    Listed {
        /// The worlds.
        worlds: Vec<WorldState>,
    },
}

/// A world, as players see it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WorldState {
    /// The world's name.
    pub world: String,
    /// Whether players can enter: none of its zones is missing.
    pub online: bool,
    /// Why the world is not online.
    pub why: Option<String>,
    /// The world's zones.
    pub zones: Vec<ZoneState>,
}

/// A zone, as players see it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ZoneState {
    /// The zone's name.
    pub zone: String,
    /// The id of the match that currently runs the zone.
    pub target: Option<MatchId>,
    /// The zone's state: `running`, `moving` or `missing`.
    pub state: String,
    /// How many players are in the zone.
    pub players: u32,
    /// The zones that a player can walk to from here.
    pub neighbours: Vec<String>,
}

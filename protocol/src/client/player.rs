//! The `player.*` part of the client protocol: renaming, finding players by name, and listing a player's seats and tickets.

use serde::{Deserialize, Serialize};

use super::matches::Role;
use crate::{MatchId, PlayerId, TicketId};

/// `player.*`: requests about the player's own name, seats and tickets, and for finding other players by name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PlayerRequest {
    /// Returns the matches in which the player sits or is expected, and the queues in which they wait, through any of their sessions.
    /// While the owner of such a match is being replaced, the answer waits for up to 10 s.
    ///
    /// Answered by `player.places`.
    Current,
    /// Changes the player's name. A player with a password signs in with the new name from then on. [accounts.md](accounts.md#names) has
    /// the rules and the limit.
    ///
    /// Answered by `player.renamed`. Refused with `name.taken`, `forbidden`.
    Rename {
        /// The new name. Sending the current name changes nothing, so the request is safe to repeat.
        name: String,
    },
    /// Finds players by name. It leaves out banned players, and those who have blocked the player or whom the player has blocked.
    ///
    /// Answered by `player.found`.
    Find {
        /// The whole name, in any letter case and Unicode form.
        name: String,
    },
}

/// Answers about players.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PlayerMessage {
    /// The player's current seats, reservations and tickets. Join a match to take over the player's seat in it.
    Places {
        /// The matches in which the player has a seat, connected or not, the newest first.
        seats: Vec<CurrentSeat>,
        /// The matches in which the player's grace period has run out, and whose manifests let them come back.
        lapsed: Vec<CurrentSeat>,
        /// The matches that a queue has formed, and that the player has not joined yet.
        reserved: Vec<ReservedSeat>,
        /// The tickets that wait for a match.
        tickets: Vec<WaitingTicket>,
    },
    /// The player's name is changed.
    Renamed {
        /// The name as others see it.
        name: String,
    },
    /// The players who have the requested name.
    Found {
        /// The players found, at most 20: first the one who has registered the name, then the newest.
        players: Vec<FoundPlayer>,
        /// Whether there may be more players with this name than are listed.
        more: bool,
    },
}

/// A player who was found by name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoundPlayer {
    /// The player's id.
    pub player: PlayerId,
    /// The name as the player writes it.
    pub name: String,
    /// Whether the player signs in with this name and a password. Any other player can take the same name.
    pub registered: bool,
}

/// A seat of the player.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CurrentSeat {
    /// The match's id.
    #[serde(rename = "match")]
    pub target: MatchId,
    /// The match's module.
    pub module: String,
    /// The seat's role.
    pub role: Role,
}

/// A seat that a match keeps free for the player.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReservedSeat {
    /// The match's id.
    #[serde(rename = "match")]
    pub target: MatchId,
    /// The ticket. `queue.leave` with it frees the seat.
    pub ticket: TicketId,
    /// The queue that has formed the match.
    pub queue: String,
    /// The player's team.
    pub team: u32,
}

/// A ticket of the player that has no match yet.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WaitingTicket {
    /// The ticket.
    pub ticket: TicketId,
    /// The name of the ticket's queue.
    pub queue: String,
    /// How long the ticket has waited.
    pub waited_ms: u64,
}

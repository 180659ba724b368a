//! Players' names and places in the client protocol.

use serde::{Deserialize, Serialize};

use super::matches::Role;
use crate::{MatchId, PlayerId, TicketId};

/// `player.*`: the player's own name and places, and other players by their names.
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
        /// The new name. The name that the player has already changes nothing, so the request may be repeated.
        name: String,
    },
    /// Finds the players who have a name. Banned players are left out, and so are those on the other side of a block.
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
    /// Where the player is. Join a match to take its seat over.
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
    /// The player has the name.
    Renamed {
        /// The name as others see it.
        name: String,
    },
    /// The players who have the name.
    Found {
        /// At most 20: the one who has registered the name, and then the newest.
        players: Vec<FoundPlayer>,
        /// Whether further players may have the name.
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
    /// Its queue.
    pub queue: String,
    /// How long it has waited.
    pub waited_ms: u64,
}

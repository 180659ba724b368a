//! The matchmaker's part of the client protocol: queues and parties.

use crate::{MatchId, PartyId, PlayerId, TicketId};

/// `queue.*`: what a client asks of the matchmaker.
#[derive(Debug, Clone, PartialEq)]
pub enum QueueRequest {
    /// Enters a matchmaking queue and returns a ticket. A player may hold one ticket in each queue, and wait in several
    /// queues at once.
    ///
    /// A ticket survives disconnects. It is matched only if its player was connected within the last 15 s; after
    /// `session.close`, not until the player reconnects.
    ///
    /// Answered by `queue.joined`. Refused with `queue.unknown`, `queue.full`, `queue.already_waiting`, `party.not_found`, `party.full`,
    /// `forbidden`, `module.not_found`, `module.unsigned`, `module.invalid`.
    Join {
        /// The queue's name in the configuration.
        queue: String,
        /// The player's properties: a JSON object of at most 4 KiB. All players of a match have equal values for the
        /// queue's `match_on` properties, and skills within the window of the oldest ticket. Default: `{}`.
        properties: String,
        /// Conditions on the other players' properties: a JSON object of at most 4 KiB with, for each property, a
        /// value, a list of values or `{"min","max"}`. `null` accepts anything; within a list it accepts players who
        /// lack the property. Numbers are compared exactly, however large. Default: `{}`.
        query: String,
        /// The id or code of the player's party. Its leader queues all members: each gets a ticket with the leader's
        /// properties and receives its pushes, and all play in one team. Default: the player alone.
        party: Option<String>,
        /// The player's round trip to each region of `region.list`, in milliseconds, for at most 64 regions. Fractions are rounded.
        /// [matchmaking.md](matchmaking.md) says how queues use them. Default: none.
        rtt: Vec<(String, u32)>,
        /// Whether the player [comes back](matchmaking.md#coming-back) to a seat or matched ticket that they already have from this queue.
        /// For a seat that this session does not hold, the answer is `queue.already_waiting` with `details.match`. For a matched ticket,
        /// `queue.matched` follows the answer, even if it was sent before. Default: `false`.
        resume: bool,
    },
    /// Cancels a ticket, in any state. A seat that was reserved for it is freed at once.
    ///
    /// Answered by `queue.left`. Refused with `queue.unknown`.
    Leave {
        /// The ticket.
        ticket: String,
    },
    /// Returns the state of a ticket.
    ///
    /// Answered by `queue.state`. Refused with `queue.unknown`.
    Status {
        /// The ticket.
        ticket: String,
    },
}

/// `party.*`: requests about parties, which are groups of players who queue together.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PartyRequest {
    /// Creates a party, or returns the one that the player is in.
    ///
    /// Answered by `party.state`.
    Create,
    /// Joins a party, and leaves the one that the player was in.
    ///
    /// Answered by `party.state`. Refused with `party.not_found`, `party.full`.
    Join {
        /// The party's code.
        code: String,
    },
    /// Leaves the party. If the leader leaves, the longest-standing member leads. A player without a session for five
    /// minutes is removed.
    ///
    /// Answered by `party.state`. Refused with `party.not_found`.
    Leave,
    /// Removes a player from the party. Only its leader may.
    ///
    /// Answered by `party.state`. Refused with `party.not_found`, `forbidden`.
    Kick {
        /// The player's id.
        player: String,
    },
}

/// The matchmaker's answers and pushes to a client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum QueueMessage {
    /// The player waits in the queue.
    Joined {
        /// The player's ticket.
        ticket: TicketId,
        /// Members of the party who are not connected. The party waits until they are.
        absent: Vec<PlayerId>,
    },
    /// The ticket is cancelled.
    Left {
        /// The ticket.
        ticket: TicketId,
    },
    /// The state of a ticket. Also pushed when a formed match fails or is lost before the player joins it: the ticket
    /// returns to the queue with its waiting time, and another `queue.matched` follows.
    State {
        /// The ticket.
        ticket: TicketId,
        /// The queue's name.
        queue: String,
        /// Whether the ticket still waits.
        state: TicketState,
        /// How long the ticket has waited.
        waited_ms: u64,
        /// The estimated remaining wait, based on recent matches.
        estimate_ms: Option<u64>,
    },
    /// A match was formed, and a seat is reserved for the player for `queues.reserve`: join it now. Pushed again after
    /// each `session.open` until the player has joined, never twice on one connection.
    Matched {
        /// The ticket. It is used up when the player joins.
        ticket: TicketId,
        /// The match to join.
        target: MatchId,
        /// The player's team.
        team: u32,
        /// The players who were matched.
        players: Vec<MatchedPlayer>,
    },
    /// The ticket expired: no match was found in time, the seat was not taken in time, the match ended first, a player
    /// joined or left the party, the party was matched in another queue, or a deploy changed or removed the queue.
    Expired {
        /// The ticket.
        ticket: TicketId,
    },
}

/// The state of a matchmaking ticket.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum TicketState {
    Waiting,
    Matched,
    Expired,
}

impl TicketState {
    /// Returns the state as clients read it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Waiting => "waiting",
            Self::Matched => "matched",
            Self::Expired => "expired",
        }
    }
}

/// A player in a formed match.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MatchedPlayer {
    /// The player's id.
    pub player: PlayerId,
    /// The display name.
    pub name: String,
    /// The player's team, from 0.
    pub team: u32,
}

/// The player's party. Also pushed to all members on every change, and once to a player who left or was removed,
/// without that player in `members`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartyState {
    /// The party's id.
    pub party: PartyId,
    /// The code by which others join.
    pub code: String,
    /// The player who leads.
    pub leader: PlayerId,
    /// The members in the order in which they joined, at most 16.
    pub members: Vec<PlayerId>,
}

//! Backfill: the node that forms a queue's matches asks owners which running matches want players, and has seats reserved there.

use serde::{Deserialize, Serialize};

use crate::{MatchId, NodeName, PlayerId};

/// A player whom a queue has sent to a match.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invitee {
    pub player: PlayerId,
    pub team: u32,
    pub party: Option<String>,
    /// The ticket's properties, a JSON object as text.
    pub properties: String,
    /// The queue and query of the player's ticket. `None` in data stored by 0.1.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ticket: Option<InviteeTicket>,
}

/// The fields of an invitee's ticket that only the matchmaker reads, to find players who fit those in the match.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InviteeTicket {
    pub queue: String,
    /// The ticket's conditions on other players, a JSON object as text.
    pub query: String,
}

/// A running match that wants more players (backfill), or is waiting for players that it asked for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vacancy {
    pub target: MatchId,
    /// How many seats may be reserved now.
    pub seats: u32,
    /// The first player that a queue sent to the match. The match sticks to that player's queue and `match_on` property values.
    pub first: Option<Invitee>,
    pub label: Vec<(String, String)>,
    /// Players and bots with a seat or a reservation.
    pub members: Vec<VacancyMember>,
    pub spectators: Vec<PlayerId>,
}

impl Vacancy {
    /// Returns everyone with a seat or a reservation, without the bots.
    pub fn players(&self) -> impl Iterator<Item = PlayerId> {
        let members = self.members.iter().filter_map(|member| member.player);
        members.chain(self.spectators.iter().copied())
    }
}

/// A player or a bot in a match that asks for players.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VacancyMember {
    /// The player's id, or `None` for a bot.
    pub player: Option<PlayerId>,
    pub team: Option<u32>,
    /// The match asked for this player, whose seat is reserved and not taken yet.
    pub is_awaited: bool,
    /// The properties and the query of the player's ticket, if a queue sent them.
    pub ticket: Option<(String, String)>,
}

/// Seats to reserve in a running match: all of them or none.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reservation {
    pub target: MatchId,
    pub invited: Vec<Invitee>,
    /// The match's players that the invitees were checked against. The owner refuses the reservation if anyone else has joined since.
    pub beside: Vec<PlayerId>,
}

/// Broadcast by a node while matches on it ask for players, so that only such nodes are asked.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VacancyNews {
    pub node: NodeName,
    pub modules: Vec<String>,
}

//! Outputs: what a match sends to its players. All outputs of a match share one numbering (`seq`), whoever gets them, so a broadcast is encoded once
//! and shared. These types travel between nodes and are kept in the owner's ring of recent outputs; they know nothing of sockets.

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::client::{Departure, PlayerInfo, Role};
use crate::{NodeName, Seat, SessionId};

/// One numbered output, shared between the ring and every stream that carries it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Output {
    /// Rises from output to output of a match: incarnation × 2^40 + count, which stays below 2^53.
    pub seq: u64,
    /// Match time in milliseconds.
    pub at_ms: u64,
    pub audience: Audience,
    pub body: Body,
}

/// Who gets an output. The owner picks the gateways by it, and each gateway picks among its own seats, whose roles it knows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Audience {
    Everyone,
    Players,
    Spectators,
    One(Seat),
    Some(Arc<[Seat]>),
    Except(Seat),
}

impl Audience {
    /// Returns whether a seat of this role gets it. Bots have no connection, and count as players.
    pub fn includes(&self, seat: Seat, role: Role) -> bool {
        match self {
            Audience::Everyone => true,
            Audience::Players => role != Role::Spectator,
            Audience::Spectators => role == Role::Spectator,
            Audience::One(one) => *one == seat,
            Audience::Some(seats) => seats.contains(&seat),
            Audience::Except(one) => *one != seat,
        }
    }
}

/// The content of an output.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Body {
    /// From `send` of match.wit: reliable and in order.
    Data { data: Bytes },
    /// From `publish` of match.wit: only the newest value of a key counts. Without data the key is removed.
    Published { key: Arc<str>, data: Option<Bytes> },
    /// Seats that were taken and given up, and players who lost or regained their connection.
    Players {
        joined: Vec<PlayerInfo>,
        left: Vec<Departure>,
        away: Vec<Seat>,
        back: Vec<Seat>,
    },
    /// The audience's seat is no longer in the match.
    Kicked { reason: String },
    /// The player of the audience's seat is being transferred to another match; their session follows ([`JoinRequest::is_following`]).
    ///
    /// [`JoinRequest::is_following`]: crate::peer::JoinRequest::is_following
    Transferring,
    /// The answer to a join: the seat, and what its client needs to begin. The audience is that seat.
    Joined(Arc<Joined>),
}

/// All that `match.joined` says, and the published values that this seat may see, in key order.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Joined {
    pub seat: Seat,
    pub attachment: Attachment,
    pub role: Role,
    /// The last input of this seat that was applied; the next one is `n + 1`.
    pub n: u64,
    pub players: Vec<PlayerInfo>,
    pub values: Vec<PublishedValue>,
    /// Outputs to the seat from before this connection was attached: those that a transferred player missed, or a client that came back.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missed: Vec<Arc<Output>>,
    /// For a client that came back: `missed` is all that it has missed after this `seq`. Without it some of that is gone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<u64>,
    /// With `since`: the number of the join that this answers, or 0 if a later join of the seat has been applied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub req: Option<u64>,
    /// Whether the player had the seat before this join, so that the match logic's `join` was not called.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub rejoined: bool,
}

/// The current value of a published key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PublishedValue {
    pub key: Arc<str>,
    pub seq: u64,
    pub at_ms: u64,
    pub data: Bytes,
}

/// The connection that a seat belongs to. The highest `number` wins; the other fields say where its session is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attachment {
    /// Rises with every connection that takes the seat: the owner assigns the next one a number above the last. The session's first proposal is
    /// max(now in Unix milliseconds, the number in the resume token + 1).
    pub number: u64,
    pub session: SessionId,
    pub node: NodeName,
    pub generation: u64,
}

//! Outputs: what a match sends to its players. All outputs of a match share one numbering (`seq`), whoever gets them, so a broadcast is encoded once
//! and shared. These types travel between nodes and are kept in the owner's ring of recent outputs; they know nothing of sockets.

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::client::{Departure, PlayerInfo, Role};
use crate::{NodeName, Seat, SessionId};

/// One numbered output of a match. It is shared between the ring buffer of recent outputs and every gateway stream that carries it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Output {
    /// The output's sequence number, which increases within a match. It is incarnation × 2^40 + count, and stays below 2^53.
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
    /// Returns whether this seat is among the output's recipients. Bots count as players, though they have no connection.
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
    /// A message from `send` in match.wit. It is delivered reliably and in order.
    Data { data: Bytes },
    /// A value from `publish` in match.wit. Only a key's newest value matters. `data: None` removes the key.
    Published { key: Arc<str>, data: Option<Bytes> },
    /// Seats that were taken and given up, and players who lost or regained their connection.
    Players {
        joined: Vec<PlayerInfo>,
        left: Vec<Departure>,
        away: Vec<Seat>,
        back: Vec<Seat>,
    },
    /// The seat that this output is addressed to was removed from the match.
    Kicked { reason: String },
    /// The player that this output is addressed to is being transferred to another match. Their session then joins that match
    /// ([`JoinRequest::is_following`]).
    ///
    /// [`JoinRequest::is_following`]: crate::peer::JoinRequest::is_following
    Transferring,
    /// The answer to a join, addressed to the seat that joined. It has what the client needs to start.
    Joined(Arc<Joined>),
}

/// The contents of `match.joined`, plus the published values that the seat may see, in key order.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Joined {
    pub seat: Seat,
    pub attachment: Attachment,
    pub role: Role,
    /// The last input of this seat that was applied; the next one is `n + 1`.
    pub n: u64,
    pub players: Vec<PlayerInfo>,
    pub values: Vec<PublishedValue>,
    /// Outputs that were sent to the seat before this connection was attached, and that a transferred or reconnecting player missed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missed: Vec<Arc<Output>>,
    /// For a reconnecting client: `missed` has every output that it missed after this `seq`. `None` if some are no longer kept.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<u64>,
    /// The number of the join request that this answers, or 0 if a later join for the seat has been applied. Set together with `since`.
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

/// Identifies the connection that holds a seat. Of two connections, the higher `number` wins. The other fields locate its session.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attachment {
    /// A fencing number that increases with every connection that takes the seat. The session first proposes max(now in Unix milliseconds,
    /// the number in the resume token + 1). The owner assigns a number above the previous one.
    pub number: u64,
    pub session: SessionId,
    pub node: NodeName,
    pub generation: u64,
}

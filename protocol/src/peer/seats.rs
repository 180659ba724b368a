//! The messages by which nodes report players' seats to each other, so that a new session can find its player's seats.

use serde::{Deserialize, Serialize};

use crate::client::Role;
use crate::{MatchId, PlayerId};

/// The kind of request through which a player got a seat. Repeating that request can return the player to the seat.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Via {
    Queue(Box<str>),
    /// The seat came from `match.quick`. Holds a hash of the requested label, since the match's own label may have changed.
    Quick(u64),
}

/// A player's seat, or their right to a new one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hold {
    pub role: Role,
    /// The grace period has run out, and the module lets the player come back.
    pub is_lapsed: bool,
    /// Whether `match.quick` and `queue.join` may return the player to this seat.
    pub is_resumable: bool,
    pub via: Option<Via>,
}

/// A [`Hold`] with its player and its match.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoundSeat {
    pub player: PlayerId,
    pub target: MatchId,
    pub module: String,
    /// The match's label if `match.quick` can find the match, and otherwise `None`.
    pub quick_label: Option<Vec<(String, String)>>,
    /// None of a zone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub label: Option<Vec<(String, String)>>,
    pub hold: Hold,
    /// Whether the seat is in a sleeping match, and so was read from the database rather than reported by a node.
    #[serde(skip)]
    pub is_asleep: bool,
}

/// The answer to [`PeerRequest::Seats`](super::PeerRequest::Seats), or several such answers merged.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SeatSurvey {
    pub seats: Vec<FoundSeat>,
    /// The seats of the node's sessions, and seats taken so recently that the database may not have them yet. The players may have left
    /// them since.
    pub recent: Vec<(PlayerId, MatchId)>,
    /// Whether the survey may be incomplete, because some matches may be changing owners and no node answered for them.
    pub is_partial: bool,
}

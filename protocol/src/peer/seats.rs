//! What nodes tell each other of the seats that players have, so that a new session finds them.

use serde::{Deserialize, Serialize};

use crate::client::Role;
use crate::{MatchId, PlayerId};

/// The request by which a player has found a seat. The same request leads back to it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Via {
    Queue(Box<str>),
    /// `match.quick`, with a hash of the label that it asked for. The match's own label may have changed since.
    Quick(u64),
}

/// A player's seat, or their right to a new one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hold {
    pub role: Role,
    /// The grace period has run out, and the module lets the player come back.
    pub is_lapsed: bool,
    /// Whether `match.quick` and `queue.join` may lead back to it.
    pub is_resumable: bool,
    pub via: Option<Via>,
}

/// A [`Hold`] with its player and its match.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoundSeat {
    pub player: PlayerId,
    pub target: MatchId,
    pub module: String,
    /// None unless `match.quick` finds the match.
    pub quick_label: Option<Vec<(String, String)>>,
    /// None of a zone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub label: Option<Vec<(String, String)>>,
    pub hold: Hold,
    /// It was read from the database, and not reported by a node.
    #[serde(skip)]
    pub is_asleep: bool,
}

/// The answer to [`PeerRequest::Seats`](super::PeerRequest::Seats), or the sum of several.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SeatSurvey {
    pub seats: Vec<FoundSeat>,
    /// Seats of the node's sessions, and those that were taken so lately that the database may not have them.
    /// They may have been left since.
    pub recent: Vec<(PlayerId, MatchId)>,
    /// Matches may be between two owners, so that nobody has answered for them.
    pub is_partial: bool,
}

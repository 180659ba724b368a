//! Messages between nodes about one player: their sessions, and whether they may have any.

use serde::{Deserialize, Serialize};

use crate::{MatchId, PlayerId, SessionId};

/// Whether a player may sign in, as of one change in the database.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlayerAccess {
    pub player: PlayerId,
    /// The database's time of the change. It rises with each change for this player.
    pub changed_ms: u64,
    pub access: Access,
}

/// Whether a player may sign in.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Access {
    /// The player is banned until this time, which is in the past for a ban that was lifted.
    Banned { reason: String, until_ms: Option<u64> },
    /// The player is erased. No change follows.
    Erased,
}

/// A session with a socket on the node that answers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlayerSession {
    pub session: SessionId,
    /// The matches in which it has a seat.
    pub matches: Vec<MatchId>,
}

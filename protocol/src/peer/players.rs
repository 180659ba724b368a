//! Messages between nodes about one player: their sessions, whether they may have any, and their password.

use std::str::FromStr;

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
    /// The player is banned until `until_ms`, which is in the past for a ban that was lifted.
    Banned { reason: String, until_ms: Option<u64> },
    /// The player is erased. No change follows.
    Erased,
}

/// A session with a socket on the node that answers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlayerSession {
    pub session: SessionId,
    /// The matches in which the session has a seat.
    pub matches: Vec<MatchId>,
}

/// A change of a player's password, with everything that a node needs to apply it again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PasswordChange {
    pub player: PlayerId,
    /// The database's time of the change. It rises with each change for this player.
    pub at_ms: u64,
    pub kind: PasswordChangeKind,
    /// The sign-in that requested the change, and stays valid after it.
    pub sign_in: Option<String>,
    /// The new password. None for a removal.
    pub login: Option<Login>,
}

/// How a password was changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum PasswordChangeKind {
    Changed,
    Reset,
    Removed,
}

impl PasswordChangeKind {
    /// Returns the name of the event, as it is stored and shown.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Changed => "changed",
            Self::Reset => "reset",
            Self::Removed => "removed",
        }
    }
}

impl FromStr for PasswordChangeKind {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let all = [Self::Changed, Self::Reset, Self::Removed];
        all.into_iter().find(|kind| kind.as_str() == text).ok_or(())
    }
}

/// The name and the password with which a player signs in.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Login {
    pub name: String,
    /// The normalized form of the name, which must be unique.
    pub key: String,
    /// The password's hash.
    pub secret: String,
}

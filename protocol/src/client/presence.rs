//! Presence's part of the client protocol.

use crate::{MatchId, PlayerId};

/// `presence.*`: a client's requests to set its status and to watch other players' presence.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PresenceRequest {
    /// Sets the player's status. All sessions of the player share it, and the last write wins. It is cleared when the
    /// player goes offline.
    ///
    /// Answered by `presence.state`. Refused with `too_large`.
    Set {
        /// The new status: any text of at most 128 characters. Default: none, which clears the status.
        status: Option<String>,
    },
    /// Subscribes to the presence of players. After the answer, every change of `online` or `status` arrives as
    /// `presence.changed`. The subscriptions end with the session.
    ///
    /// Answered by `presence.state`. Refused with `too_large`, `unavailable`.
    Watch {
        /// Player ids, at most `limits.presence_watches` for a session. An unknown player is reported as offline; a
        /// malformed id is `bad_message`.
        players: Vec<String>,
    },
    /// Unsubscribes from players. The answer lists the players who are still watched.
    ///
    /// Answered by `presence.state`.
    Unwatch {
        /// Ids of players. Default: all who are watched.
        players: Vec<String>,
    },
}

/// The presence answers and pushes that a client receives.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PresenceMessage {
    /// The presence of the requesting player, or of the watched players.
    State {
        /// The players.
        players: Vec<PlayerPresence>,
    },
    /// A player who is watched came online, went offline or changed their status.
    Changed {
        /// The player's id.
        player: PlayerId,
        /// Whether the player is online, as in `presence.state`.
        online: bool,
        /// The player's status, as in `presence.state`.
        status: Option<String>,
    },
}

/// A player's presence.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlayerPresence {
    /// The player's id.
    pub player: PlayerId,
    /// Whether a session of the player has a socket on any node, or had one in the last 3 s.
    pub online: bool,
    /// What the player set by `presence.set`.
    pub status: Option<String>,
    /// The match that the player joined last and is still in, leaving out private ones. Its changes are not pushed.
    pub target: Option<MatchId>,
}

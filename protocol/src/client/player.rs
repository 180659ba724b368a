//! Players' names in the client protocol.

use serde::{Deserialize, Serialize};

use crate::PlayerId;

/// `player.*`: the player's own name, and other players by theirs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PlayerRequest {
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

/// Answers about players' names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PlayerMessage {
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

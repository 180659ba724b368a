//! Renames the player, and finds other players by name.

use rookery_protocol::client::FoundPlayer;
use serde::Deserialize;
use serde_json::json;

use crate::error::Error;
use crate::rookery::Rookery;

/// The result of [`Rookery::find_players`].
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[non_exhaustive]
pub struct FoundPlayers {
    /// The players found, at most 20: first the one who registered the name, then the others, newest first.
    pub players: Vec<FoundPlayer>,
    /// Whether more players than those listed may have this name.
    pub more: bool,
}

impl Rookery {
    /// Changes the player's name, and returns it as others see it. A player with a password signs in with the new name from then on.
    ///
    /// # Errors
    /// The name is against the rules, taken, or refused by the game; `rate_limited` after too many changes.
    pub async fn rename(&self, name: &str) -> Result<String, Error> {
        self.read_field("player.rename", json!({"name": name}), "name").await
    }

    /// Finds the players who have exactly this name, in any letter case.
    ///
    /// # Errors
    /// No player can have the name, or the server refuses.
    pub async fn find_players(&self, name: &str) -> Result<FoundPlayers, Error> {
        self.read("player.find", json!({"name": name})).await
    }
}

//! Reads one leaderboard. Only match logic and functions submit scores.

use rookery_protocol::client::LeaderboardPage;
use serde_json::{Value, json};

use crate::error::Error;
use crate::rookery::Rookery;

/// One of the boards that a module declares, from [`Rookery::leaderboard`].
#[derive(Debug, Clone)]
pub struct Leaderboard {
    game: Rookery,
    fields: Value,
}

impl Rookery {
    /// Returns one of a module's leaderboards, in its current period.
    pub fn leaderboard(&self, module: &str, board: &str) -> Leaderboard {
        Leaderboard {
            game: self.clone(),
            fields: json!({"module": module, "board": board}),
        }
    }
}

impl Leaderboard {
    /// Selects a bucket: a subdivision of the board with its own ranking.
    #[must_use]
    pub fn bucket(self, bucket: &str) -> Self {
        self.with("bucket", bucket)
    }

    /// Chooses the period: 0 is the current one, -1 the one before, and so on.
    #[must_use]
    pub fn period(self, period: i64) -> Self {
        self.with("period", period)
    }

    /// Sets the largest number of entries in a page.
    #[must_use]
    pub fn limit(self, limit: u32) -> Self {
        self.with("limit", limit)
    }

    /// Returns the best entries, or those after the page that had this `cursor`.
    ///
    /// # Errors
    /// The module or its board does not exist.
    pub async fn top(&self, cursor: Option<&str>) -> Result<LeaderboardPage, Error> {
        let Self { game, fields } = self.clone().with("cursor", cursor);
        game.read("leaderboard.top", fields).await
    }

    /// Returns the player's entry and its neighbours, or no entries if the player has no score.
    ///
    /// # Errors
    /// As for [`Leaderboard::top`].
    pub async fn around(&self) -> Result<LeaderboardPage, Error> {
        self.game.read("leaderboard.around", self.fields.clone()).await
    }

    /// Returns the entries of the player and the player's friends, ranked among themselves.
    ///
    /// # Errors
    /// As for [`Leaderboard::top`].
    pub async fn friends(&self) -> Result<LeaderboardPage, Error> {
        self.game.read("leaderboard.friends", self.fields.clone()).await
    }

    fn with(mut self, field: &str, value: impl Into<Value>) -> Self {
        self.fields[field] = value.into();
        self
    }
}

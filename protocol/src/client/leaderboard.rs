//! The leaderboard part of the client protocol. Modules and operators get the same page types, serialized by serde.

use serde::{Deserialize, Serialize};

use super::json_text::JsonText;

/// `leaderboard.*`: reads of a leaderboard. Only match logic, functions and operators submit scores.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LeaderboardRequest {
    /// Reads a [leaderboard](leaderboards.md) from its first rank on.
    ///
    /// Answered by `leaderboard.entries`. Refused with `leaderboard.not_found`, `module.not_found`.
    Top {
        query: LeaderboardQuery,
        /// The `cursor` of the previous page. Default: the first rank.
        cursor: Option<String>,
    },
    /// Reads the player's own entry and its neighbours.
    ///
    /// Answered by `leaderboard.entries`. Refused with `leaderboard.not_found`, `module.not_found`.
    Around { query: LeaderboardQuery },
    /// Reads the entries of the player and the player's friends.
    ///
    /// Answered by `leaderboard.entries`. Refused with `leaderboard.not_found`, `module.not_found`.
    Friends { query: LeaderboardQuery },
}

/// The fields that all reads of a leaderboard have.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeaderboardQuery {
    /// The module that declares the board.
    pub module: String,
    /// The board's name.
    pub board: String,
    /// A part of the board that is ranked by itself, such as a level or a league. Default: the scores without a bucket.
    pub bucket: Option<String>,
    /// For a board that resets periodically: 0 is the current period, -1 the one before, and so on. Default: 0.
    pub period: i64,
    /// The largest number of entries. Default: as [leaderboards.md](leaderboards.md) says.
    pub limit: Option<u32>,
}

/// One page of a leaderboard.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct LeaderboardPage {
    /// The entries, the best first.
    pub entries: Vec<LeaderboardEntry>,
    /// When the period begins, in Unix milliseconds. Absent for a board without periods.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<u64>,
    /// When the period ends, in Unix milliseconds. Absent for a board without periods.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<u64>,
    /// The cursor for the next page of `leaderboard.top`. Absent on the last page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cursor: Option<String>,
}

/// One score on a leaderboard.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct LeaderboardEntry {
    /// The score's owner: a player's id, or any text that the module chose.
    pub owner: String,
    /// The owner's display name, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The score.
    pub score: i64,
    /// The rank, from 1.
    pub rank: u64,
    /// `true` when the rank is an estimate.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub estimated: bool,
    /// When the score was reached, in Unix milliseconds.
    pub at: u64,
    /// The JSON that was submitted with the score.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data: Option<JsonText>,
}

//! Looks up the matches and queues that the player is in, across all of their sessions.

use rookery_protocol::client::{CurrentSeat, OwnMatch, ReservedSeat, WaitingTicket};
use serde::Deserialize;
use serde_json::Value;

use crate::error::Error;
use crate::rookery::Rookery;

/// The result of [`Rookery::current`]. Join one of its matches to take the seat.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[non_exhaustive]
pub struct CurrentPlaces {
    /// The matches in which the player has a seat, connected or not, the newest first.
    pub seats: Vec<CurrentSeat>,
    /// The matches in which the player's grace period has run out, and whose manifests let them come back.
    pub lapsed: Vec<CurrentSeat>,
    /// The matches that a queue has formed, and that the player has not joined yet.
    pub reserved: Vec<ReservedSeat>,
    /// The tickets that wait for a match.
    pub tickets: Vec<WaitingTicket>,
}

/// The result of [`Rookery::mine`]. It may be short or empty, and still have a cursor.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[non_exhaustive]
pub struct OwnMatchPage {
    /// The matches, the newest first.
    pub matches: Vec<OwnMatch>,
    /// The cursor for the next page; none on the last.
    pub cursor: Option<String>,
}

impl Rookery {
    /// Lists a page of the matches in which the player has a seat, and wakes none of them. `query` has the `module`, `limit` and `cursor`
    /// of `match.mine`: `game.mine(json!({"module": "chess"}))`.
    ///
    /// # Errors
    /// The server refuses.
    pub async fn mine(&self, query: Value) -> Result<OwnMatchPage, Error> {
        self.read("match.mine", query).await
    }

    /// Returns the matches in which the player sits or is expected, and their tickets: also after a restart, and from another device.
    ///
    /// # Errors
    /// The server refuses.
    pub async fn current(&self) -> Result<CurrentPlaces, Error> {
        self.read("player.current", Value::Null).await
    }
}

//! The messages that a gateway and an owner exchange about a join before the player has a seat. They cover the password, the module's
//! `join` gate (a function that may refuse the player), and a kick during `join`.
//!
//! Only the owner knows whether a join takes a new seat, and which module version runs. So the owner asks the gateway to call the gate. The
//! gateway calls it under the player's quota, and repeats the join with the verdict. If the module has no such gate, the join is answered
//! at once.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::WirePayload;
use super::seats::Via;
use crate::Digest;
use crate::client::{PayloadCodec, PlayerInfo};
use crate::error::{ErrorCode, Refusal};
use crate::output::Output;

/// The facts that a gateway sends with a join besides the gate's verdict, such as whether the client gave the password.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinTerms {
    /// The client has given the match's password.
    pub is_unlocked: bool,
    /// The client has cancelled the join with `match.abort`. Only the owner knows whether that came in time.
    pub is_aborted: bool,
    pub via: Option<Via>,
    pub place: PlaceTicket,
}

/// The result of a gateway's look-up of a player's place: the database row that says which zone of a world holds the player.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum PlaceTicket {
    /// The gateway has not looked up which zone holds the player. A zone grants no new seat to such a join.
    Unread,
    /// No zone held the player when the gateway checked, before the gates ran. `version` is the version of the database row that it read.
    Free { version: u64 },
    /// A gateway of 0.5.0 has skipped the look-up of the player's zone. A zone grants no new seat to such a join.
    Waived,
}

/// Returns the refusal by which a zone makes the gateway first run the world's entry checks for a join. `zone` is the zone's full name.
pub fn needs_place(zone: &str) -> Refusal {
    Refusal::new(ErrorCode::Unavailable, "the player's place in the world is not known").with(NEEDS_PLACE, zone)
}

/// Returns the zone's full name if `refusal` was made by [`needs_place`].
pub fn zone_that_needs_place(refusal: &Refusal) -> Option<&str> {
    refusal.details.get(NEEDS_PLACE)?.as_str()
}

const NEEDS_PLACE: &str = "needs_place";

/// Returns the refusal for a join that the client cancelled in time.
pub fn aborted() -> Refusal {
    Refusal::new(ErrorCode::Aborted, "the join was aborted")
}

/// The verdict of a module's `join` gate, the function that may refuse a player.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum GateVerdict {
    NotAsked,
    /// The gate of the module version `digest` admits the player. `data`, if set, replaces the client's join data.
    Passed {
        digest: Digest,
        data: Option<WirePayload>,
    },
    /// The gate refused the player. The owner frees the player's reservation and refuses the join.
    Refused {
        reason: String,
    },
}

/// Describes a match to a gateway that has to call the match's `join` gate.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GatedMatch {
    pub module: String,
    /// The digest of the module version that the match runs.
    pub digest: Digest,
    pub codec: PayloadCodec,
    pub label: Vec<(String, String)>,
}

/// Everything that is sent to a player whom the match logic kicked during its `join` call.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Dismissal {
    /// The kicked player, with the seat that they had during the `join` call.
    pub player: PlayerInfo,
    /// The output `seq` and the match time at which the player was seated.
    pub seq: u64,
    pub at_ms: u64,
    /// The messages that the match logic sent to this seat alone.
    pub messages: Vec<Arc<Output>>,
    pub kicked_seq: u64,
    pub reason: String,
}

//! What a gateway and an owner say about a join before the player has a seat: the password, the module's gate `join`, and a kick within `join`.
//!
//! Only the owner knows whether a join takes a new seat, and which version of the module runs. So it asks for the gate, and the gateway
//! calls it under its player's share and repeats the join with the verdict. A join of a module without the gate is answered at once.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::WirePayload;
use super::seats::Via;
use crate::Digest;
use crate::client::{PayloadCodec, PlayerInfo};
use crate::error::{ErrorCode, Refusal};
use crate::output::Output;

/// What a gateway knows of a join, besides the verdict of its gate.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinTerms {
    /// The client has given the match's password.
    pub is_unlocked: bool,
    /// The client has taken the join back. Only the owner knows whether that is in time.
    pub is_aborted: bool,
    pub via: Option<Via>,
    pub place: PlaceTicket,
}

/// What a gateway knows of its player's place in a world.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum PlaceTicket {
    /// Nothing. A zone gives no new seat for this.
    Unread,
    /// The place was free under this version before the gates ran.
    Free { version: u64 },
    /// The join needs no place, or it cannot be read now. A consistent zone gives no new seat for this.
    Waived,
}

/// A zone's answer to a join that has to pass the entry of its world first. `zone` is its full name.
pub fn needs_place(zone: &str) -> Refusal {
    Refusal::new(ErrorCode::Unavailable, "the player's place in the world is not known").with(NEEDS_PLACE, zone)
}

/// The full name of the zone, if this is its [`needs_place`].
pub fn zone_that_needs_place(refusal: &Refusal) -> Option<&str> {
    refusal.details.get(NEEDS_PLACE)?.as_str()
}

const NEEDS_PLACE: &str = "needs_place";

/// The answer to a join that was taken back in time.
pub fn aborted() -> Refusal {
    Refusal::new(ErrorCode::Aborted, "the join was aborted")
}

/// What the gate `join` has said about a join.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum GateVerdict {
    NotAsked,
    /// The gate of this version lets the player pass. `data` replaces the client's.
    Passed {
        digest: Digest,
        data: Option<WirePayload>,
    },
    /// The owner frees the player's reservation, and refuses the join.
    Refused {
        reason: String,
    },
}

/// The match whose gate `join` a gateway is to call.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GatedMatch {
    pub module: String,
    /// The version that the match runs.
    pub digest: Digest,
    pub codec: PayloadCodec,
    pub label: Vec<(String, String)>,
}

/// All that a player gets whom the match logic has kicked within `join`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Dismissal {
    /// The player, on the seat that they had for that call.
    pub player: PlayerInfo,
    /// The `seq` and the match time of the seating.
    pub seq: u64,
    pub at_ms: u64,
    /// The messages to this seat alone.
    pub messages: Vec<Arc<Output>>,
    pub kicked_seq: u64,
    pub reason: String,
}

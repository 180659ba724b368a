//! Defines the id of an effect, and the error for an effect whose epoch is over.

use rookery_protocol::MatchId;
use serde::{Deserialize, Serialize};

/// The id of an effect. The store applies each only once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct EffectId {
    pub match_id: MatchId,
    pub incarnation: u64,
    pub event: u64,
    pub index: u32,
}

/// The error for a write that was refused, with nothing written. Either the effect's epoch is over, or its match has ended, or the write is
/// a chat line of a player who may not chat.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
#[error("the write was made under an epoch that is over")]
pub struct Fenced;

//! What tells one effect from another, and the refusal of one whose epoch is over.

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

/// The match produced the effect under an epoch that is over, or its end is written; or a line is that of a player who may not chat.
/// Nothing was written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
#[error("the write was made under an epoch that is over")]
pub struct Fenced;

//! The final view of a finished match, which its owner keeps for players who were disconnected when it ended.

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::MatchHead;
use crate::Seat;
use crate::client::PlayerInfo;
use crate::output::{Output, PublishedValue};

/// All that one seat has missed of a match that is over.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct LastView {
    pub head: MatchHead,
    pub seat: Seat,
    /// The seat's last input that was applied.
    pub n: u64,
    /// The `seq` of the match's last output.
    pub seq: u64,
    pub players: Vec<PlayerInfo>,
    /// The outputs that the seat missed. `None` if some of them are no longer kept.
    pub missed: Option<Vec<Arc<Output>>>,
    pub values: Vec<PublishedValue>,
    /// A snapshot of the whole synced state. The gateway filters it down to what the seat may see.
    pub snapshot: Option<Bytes>,
    /// The latest inputs up to `n` that had no effect, each with the reason.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failed: Vec<(u64, String)>,
}

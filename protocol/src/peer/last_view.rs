//! The end of a match, as its owner keeps it for players who were away then.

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
    /// The match's last output.
    pub seq: u64,
    pub players: Vec<PlayerInfo>,
    /// None if some of these outputs are not kept.
    pub missed: Option<Vec<Arc<Output>>>,
    pub values: Vec<PublishedValue>,
    /// The whole synced state, of which the gateway shows the seat its part.
    pub snapshot: Option<Bytes>,
    /// The latest inputs up to `n` that had no effect, each with the reason.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failed: Vec<(u64, String)>,
}

//! The JSON types in which the operators' API reports the state of the worlds.

use rookery_protocol::MatchId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// `GET /v1/worlds`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct WorldsView {
    pub worlds: Vec<WorldView>,
    /// The nodes that did not answer. What only they know is missing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unanswered: Vec<String>,
}

/// One world.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct WorldView {
    pub world: String,
    pub online: bool,
    /// Why the world is not online.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
    pub zones: Vec<ZoneView>,
}

/// One zone.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ZoneView {
    pub zone: String,
    #[serde(rename = "match")]
    pub id: Option<MatchId>,
    pub owner: Option<String>,
    /// `running`, `moving`, `sleeping` or `missing`.
    pub state: String,
    pub players: u32,
    /// The neighbouring zones.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub neighbours: Vec<String>,
}

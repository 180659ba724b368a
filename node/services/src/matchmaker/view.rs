//! The queues for operators: the node writes this as JSON, and the commands read it.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// `GET /v1/queues`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct QueuesView {
    pub queues: Vec<QueueView>,
}

/// One queue.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct QueueView {
    pub queue: String,
    pub waiting: u64,
    pub oldest_ms: u64,
    /// The node that forms this queue's matches.
    pub former: Option<String>,
}

//! The state by which a node notices lost writes: its last renewal, the rows of its matches, and the spans of past losses.

use parking_lot::Mutex;
use rookery_protocol::NodeLife;
use rookery_protocol::peer::failover::Primary;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;

use super::held::Held;

/// Writes that were acknowledged within this span may be gone. The times are Unix milliseconds of the database's clock.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Loss {
    pub from_ms: u64,
    pub to_ms: u64,
    /// When a node detected the loss.
    pub found_ms: u64,
}

/// The state that a node on PostgreSQL keeps in order to detect and repair lost writes.
pub(crate) struct Enrolled {
    pub(super) life: NodeLife,
    /// This node's client address, peer address and version.
    pub(super) registration: [String; 3],
    pub(super) origin: i64,
    /// This node's last confirmed lease renewal: its sequence number, the report sent with it, and its time by `boot_ms`.
    pub(crate) renewal: Mutex<(u64, Option<String>, u64)>,
    pub(crate) held: Mutex<Held>,
    pub(super) last_seen: Mutex<(Primary, Vec<Loss>)>,
    /// Notified by a write whose loss must not go unnoticed.
    pub(super) notable: Notify,
}

//! The state of a room's audience: its broadcast, and the number that the match was told.

use rookery_runtime::matches::broadcast::Broadcast;

#[derive(Default)]
pub(in crate::room) struct Audience {
    pub(super) broadcast: Broadcast,
    /// The number that the match knows; none if another owner or version was told last.
    pub(super) told: Option<u32>,
    pub(super) quiet_until_ms: u64,
}

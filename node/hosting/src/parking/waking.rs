//! Tracks the matches that this node is currently waking.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use rookery_protocol::MatchId;
use rookery_protocol::error::Refusal;
use tokio::sync::{Notify, watch};

/// The result of waking a match. `Ok` means that it no longer sleeps under the epoch that was read from its row.
pub(super) type Woken = Result<(), Refusal>;

/// The matches that this node is waking, or upgrading after that.
#[derive(Default)]
pub(crate) struct Waking {
    pub(super) by_id: Mutex<BTreeMap<MatchId, watch::Receiver<Option<Woken>>>>,
    changed: Notify,
}

impl Waking {
    pub(super) fn contains(&self, id: MatchId) -> bool {
        self.by_id.lock().contains_key(&id)
    }

    /// Signals that the number of sleeping matches has changed, so that they are recounted.
    pub(crate) fn note_change(&self) {
        self.changed.notify_one();
    }

    pub(super) async fn changed(&self) {
        self.changed.notified().await;
    }
}

//! What a node is waking at the moment.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use rookery_protocol::MatchId;
use rookery_protocol::error::Refusal;
use tokio::sync::{Notify, watch};

/// Ok if the match no longer sleeps under the epoch that was read.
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

    /// The number of sleepers has changed.
    pub(crate) fn note_change(&self) {
        self.changed.notify_one();
    }

    pub(super) async fn changed(&self) {
        self.changed.notified().await;
    }
}

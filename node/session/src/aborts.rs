//! Implements `match.abort`, which cancels a pending join. The join may be at any stage on its way to the match, so the session remembers
//! its `id`, and a link checks that before sending the join to the owner.

use super::Session;

/// The most aborted join ids that a session remembers: twice the requests that it may have running in the background.
const ABORTED_MAX: usize = 128;

impl Session {
    pub(crate) fn abort_join(&self, id: i64) {
        let mut aborted = self.aborted.lock();
        if aborted.len() == ABORTED_MAX {
            aborted.remove(0);
        }
        aborted.push(id);
        drop(aborted);
        let joined: Vec<_> = self.matches().values().cloned().collect();
        for joined in joined {
            joined
                .link
                .lock()
                .abort(self.hub.context().now_ms(), self, id, &*self.hub);
        }
    }

    /// Forgets that the join with this request `id` was aborted, because a client may reuse an `id`.
    pub(crate) fn forget_abort(&self, id: Option<i64>) {
        self.aborted.lock().retain(|aborted| Some(*aborted) != id);
    }
}

//! `match.abort`. A join may be anywhere on its way to a link, so the session remembers its `id`, and links ask before they send it.

use super::Session;

/// Twice the requests that a session may have in the background.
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

    /// A client may use an `id` again.
    pub(crate) fn forget_abort(&self, id: Option<i64>) {
        self.aborted.lock().retain(|aborted| Some(*aborted) != id);
    }
}

//! Lets tests set a mock match's number of watchers, and inspect its requests about the recording.

use serde_json::json;

use super::Host;
use crate::matches::Match;

/// Methods for the match's watchers and its recording.
impl<M: Match> Host<M> {
    /// Sets what [`Context::watchers`](crate::Context::watchers) returns.
    pub fn set_watchers(&mut self, watchers: u32) {
        self.signal("audience", json!({ "watchers": watchers }));
    }

    /// Returns the match's marks, each with its match time. One that a node would drop is a warning in the [log](Host::log).
    pub fn marks(&self) -> &[(u64, String)] {
        &self.ctx.host.notes.marks
    }

    /// Returns the last argument of [`Context::keep_recording`](crate::Context::keep_recording).
    pub fn kept_days(&self) -> Option<u32> {
        self.ctx.host.notes.kept_days
    }
}

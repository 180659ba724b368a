//! Connects this process's transactions with its runner of jobs: a transaction that makes a job due wakes the runner.

use std::sync::{Arc, OnceLock};

use tokio::sync::Notify;

/// A webhook endpoint that is notified when matches end.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EndListener {
    pub endpoint: String,
    /// The modules whose matches are reported to the endpoint. Empty means all.
    pub modules: Vec<String>,
}

/// The state about jobs that all transactions of one process share.
#[derive(Debug, Default)]
pub struct JobHub {
    pub enqueued: Notify,
    pub end_listeners: OnceLock<Vec<EndListener>>,
}

/// A guard in a transaction that, if set, wakes the job runner when the transaction ends. It does so whatever the outcome, since a commit
/// may have succeeded even without an answer.
pub struct JobBell {
    pub hub: Arc<JobHub>,
    pub is_set: bool,
}

impl JobBell {
    pub(crate) fn new(hub: &Arc<JobHub>) -> Self {
        Self {
            hub: Arc::clone(hub),
            is_set: false,
        }
    }
}

impl Drop for JobBell {
    fn drop(&mut self) {
        if self.is_set {
            self.hub.enqueued.notify_one();
        }
    }
}

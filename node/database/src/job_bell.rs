//! Connects this process's transactions with its runner of jobs: a transaction that makes a job due wakes the runner.

use std::sync::{Arc, OnceLock};

use tokio::sync::Notify;

/// An endpoint that hears of ended matches.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EndListener {
    pub endpoint: String,
    /// It hears only of matches of these modules, or of all if there is none.
    pub modules: Vec<String>,
}

/// The state about jobs that all transactions of one process share.
#[derive(Debug, Default)]
pub struct JobHub {
    pub enqueued: Notify,
    pub end_listeners: OnceLock<Vec<EndListener>>,
}

/// Part of a transaction. If it is set, it wakes the runner when the transaction is over, which may have committed even without an answer.
pub struct JobBell {
    pub hub: Arc<JobHub>,
    pub is_set: bool,
}

impl JobBell {
    pub fn new(hub: &Arc<JobHub>) -> Self {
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

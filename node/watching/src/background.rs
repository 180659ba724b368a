//! A thread of low priority with a bounded inbox. It starts with its first job, so a node without viewers has none.

use std::sync::mpsc::{Receiver, SyncSender, TrySendError, sync_channel};

use parking_lot::Mutex;
use rookery_protocol::error::{ErrorCode, Refusal};

/// The thread's nice value. As for slow matches, it gives a tenth of an ordinary thread's CPU share.
const NICE: i32 = 10;

const INBOX_MAX: usize = 16_384;

pub(crate) struct Background<T>(Mutex<Option<SyncSender<Box<T>>>>);

impl<T> Default for Background<T> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<T: Send + 'static> Background<T> {
    /// Starts the thread unless it is already running. `work` must return when the inbox is closed.
    pub(crate) fn start(&self, name: &str, work: impl FnOnce(Receiver<Box<T>>) + Send + 'static) {
        let mut sender = self.0.lock();
        if sender.is_some() {
            return;
        }
        let (jobs, inbox) = sync_channel(INBOX_MAX);
        *sender = spawn_low(name, move || work(inbox)).then_some(jobs);
    }

    /// Queues a job. It is dropped if the thread does not run, or its inbox is full.
    pub(crate) fn send(&self, job: T) {
        let mut sender = self.0.lock();
        sender.take_if(|sender| matches!(sender.try_send(Box::new(job)), Err(TrySendError::Disconnected(_))));
    }
}

/// Starts a thread of low priority, and returns whether it runs.
pub(crate) fn spawn_low(name: &str, work: impl FnOnce() + Send + 'static) -> bool {
    let runtime = tokio::runtime::Handle::current();
    let started = std::thread::Builder::new().name(name.into()).spawn(move || {
        let _entered = runtime.enter();
        if let Err(error) = rookery_platform::process::lower_thread_priority(NICE) {
            tracing::warn!(%error, "viewers are served at the priority of players");
        }
        work();
    });
    let started = started.inspect_err(|error| tracing::error!(%error, name, "a thread for viewers cannot be started"));
    started.is_ok()
}

/// The answer to a job that was dropped, or has waited for too long.
pub(crate) fn busy() -> Refusal {
    try_again("the node is too busy with other viewers")
}

pub(crate) fn try_again(why: &str) -> Refusal {
    Refusal::new(ErrorCode::Unavailable, why).with("retry_ms", 1_000)
}

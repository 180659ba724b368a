//! The queue between outboxes and their writer.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;

/// Outboxes with messages for one writer. Each is in it once at most.
#[derive(Debug)]
pub(super) struct WriteQueue<T> {
    outboxes: Mutex<Vec<Arc<T>>>,
    ready: Notify,
}

impl<T> Default for WriteQueue<T> {
    fn default() -> Self {
        Self {
            outboxes: Mutex::default(),
            ready: Notify::new(),
        }
    }
}

impl<T> WriteQueue<T> {
    /// Queues an outbox, so that the writer task writes its messages to its socket.
    pub(super) fn add(&self, outbox: Arc<T>) {
        let mut outboxes = self.outboxes.lock();
        outboxes.push(outbox);
        let is_first = outboxes.len() == 1;
        drop(outboxes);
        if is_first {
            self.ready.notify_one();
        }
    }

    /// Waits for outboxes, and swaps them for an empty list, so that neither side allocates.
    pub(super) async fn take(&self, empty: &mut Vec<Arc<T>>) {
        self.ready.notified().await;
        std::mem::swap(empty, &mut *self.outboxes.lock());
    }
}

//! Writes to sockets whose tasks sleep: one task writes the messages of many sockets. To wake each socket's own task for
//! each message costs a good part of what sending it does.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::outbox::Outbox;

/// Sockets written to before other tasks run.
const SOCKETS_PER_TURN: usize = 64;

/// The queues of all writers. A socket always has the same one.
pub(super) struct Writers(Box<[Arc<WriteQueue>]>);

/// Outboxes with messages for one writer. Each is in it once at most.
#[derive(Debug, Default)]
pub(super) struct WriteQueue {
    outboxes: Mutex<Vec<Arc<Outbox>>>,
    ready: Notify,
}

impl Writers {
    /// Starts a writer for each thread of the runtime.
    pub(super) fn start(tasks: &TaskTracker, stop: &CancellationToken) -> Self {
        let threads = tokio::runtime::Handle::current().metrics().num_workers();
        let queues: Box<[Arc<WriteQueue>]> = (0..threads).map(|_| Arc::default()).collect();
        for queue in &queues {
            let (queue, stop) = (Arc::clone(queue), stop.clone());
            tasks.spawn(async move {
                // When the server stops it closes every socket. That wakes the sockets' own tasks, which write what is left.
                tokio::select! {
                    () = stop.cancelled() => {}
                    () = queue.write() => {}
                }
            });
        }
        Self(queues)
    }

    /// The queue for the socket with this number.
    pub(super) fn queue(&self, number: u64) -> &Arc<WriteQueue> {
        &self.0[number as usize % self.0.len()]
    }
}

impl WriteQueue {
    /// Has the messages of a socket written.
    pub(super) fn add(&self, outbox: Arc<Outbox>) {
        let mut outboxes = self.outboxes.lock();
        outboxes.push(outbox);
        let is_first = outboxes.len() == 1;
        drop(outboxes);
        if is_first {
            self.ready.notify_one();
        }
    }

    async fn write(&self) {
        let mut outboxes = Vec::new();
        loop {
            self.ready.notified().await;
            std::mem::swap(&mut outboxes, &mut *self.outboxes.lock());
            for (index, outbox) in outboxes.drain(..).enumerate() {
                if index % SOCKETS_PER_TURN == SOCKETS_PER_TURN - 1 {
                    tokio::task::yield_now().await;
                }
                outbox.write_for_task();
            }
        }
    }
}

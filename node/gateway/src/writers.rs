//! Shared writer tasks, each of which writes the messages of many sockets while their own tasks sleep. Waking each socket's task for each
//! message would cost a large fraction of what sending it does.

use std::sync::Arc;

use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::outbox::Outbox;
use super::write_queue::WriteQueue;

/// How many sockets a writer writes to before it yields to other tasks.
const SOCKETS_PER_TURN: usize = 64;

/// The queues of all writers. A socket always has the same one.
pub(super) struct Writers(Box<[Arc<WriteQueue<Outbox>>]>);

impl Writers {
    /// Starts a writer for each thread of the runtime.
    pub(super) fn start(tasks: &TaskTracker, stop: &CancellationToken) -> Self {
        let threads = tokio::runtime::Handle::current().metrics().num_workers();
        let queues: Box<[Arc<WriteQueue<Outbox>>]> = (0..threads).map(|_| Arc::default()).collect();
        for queue in &queues {
            let (queue, stop) = (Arc::clone(queue), stop.clone());
            tasks.spawn(async move {
                // When the server stops it closes every socket. That wakes the sockets' own tasks, which write what is left.
                tokio::select! {
                    () = stop.cancelled() => {}
                    () = write(&queue) => {}
                }
            });
        }
        Self(queues)
    }

    /// The queue for the socket with this number.
    pub(super) fn queue(&self, number: u64) -> &Arc<WriteQueue<Outbox>> {
        &self.0[number as usize % self.0.len()]
    }
}

async fn write(queue: &WriteQueue<Outbox>) {
    let mut outboxes = Vec::new();
    loop {
        queue.take(&mut outboxes).await;
        for (index, outbox) in outboxes.drain(..).enumerate() {
            if index % SOCKETS_PER_TURN == SOCKETS_PER_TURN - 1 {
                tokio::task::yield_now().await;
            }
            outbox.write_for_task();
        }
    }
}

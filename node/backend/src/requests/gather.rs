//! Batches reads of one kind from many calls into one statement. It never waits for a batch to fill: a statement starts as soon as a slot
//! is free, with the reads that have arrived by then. Its cost is split equally among the quotas of the players who asked.

use std::sync::Arc;
use std::time::Instant;

use rookery_base::share::{Payer, SharedCost};
use rookery_cluster::context::NodeContext;
use rookery_store::{Store, StoreError};
use tokio::sync::{Semaphore, mpsc, oneshot};

/// The most reads in one batched statement. The size of their values is not known in advance.
const READS_MAX: usize = 64;

/// How many batched statements may run concurrently.
const STATEMENTS_MAX: usize = 2;

type Reply<V> = oneshot::Sender<Result<V, StoreError>>;

/// Batches reads of keys `K` from many callers into shared statements. The channel needs no bound, because the requests that functions and
/// matches may have in flight are limited.
pub(crate) struct Gather<K, V>(mpsc::UnboundedSender<(K, (Reply<V>, Payer))>);

impl<K: Send + 'static, V: Send + 'static> Gather<K, V> {
    /// Starts the batching task. `read` performs one batch, and must return one value for each key, in the same order.
    pub(crate) fn start<F>(context: &Arc<NodeContext>, read: impl Fn(Store, Vec<K>) -> F + Send + 'static) -> Self
    where
        F: Future<Output = Result<Vec<V>, StoreError>> + Send + 'static,
    {
        let (sender, mut waiting) = mpsc::unbounded_channel::<(K, (Reply<V>, Payer))>();
        let (spawner, places) = (Arc::clone(context), Arc::new(Semaphore::new(STATEMENTS_MAX)));
        context.spawn(async move {
            let (mut asked, cost) = (Vec::new(), Arc::new(SharedCost::default()));
            while let Ok(place) = Arc::clone(&places).acquire_owned().await
                && waiting.recv_many(&mut asked, READS_MAX).await > 0
            {
                let (keys, (replies, payers)): (_, (Vec<Reply<V>>, Vec<Payer>)) = asked.drain(..).unzip();
                let (reading, cost) = (read(spawner.store().clone(), keys), Arc::clone(&cost));
                spawner.spawn(async move {
                    let began = Instant::now();
                    let values = reading.await;
                    drop(place);
                    cost.divide(began.elapsed(), payers.iter());
                    // Callers may have given up.
                    match values {
                        Ok(values) => replies
                            .into_iter()
                            .zip(values)
                            .for_each(|(to, value)| drop(to.send(Ok(value)))),
                        Err(error) => replies.into_iter().for_each(|to| drop(to.send(Err(error.clone())))),
                    }
                });
            }
        });
        Self(sender)
    }

    pub(crate) async fn read(&self, key: K) -> Result<V, StoreError> {
        let (reply, value) = oneshot::channel();
        // While the node stops nobody receives, and the reply is dropped.
        let _ = self.0.send((key, (reply, Payer::current())));
        value.await.unwrap_or(Err(StoreError::Busy))
    }
}

//! Group commit: frequent writes wait in one bounded queue, and one task writes all that are waiting in one transaction.
//!
//! If a write is refused (a name is taken, a version has changed), only its caller gets an error: the statements skip such rows and report
//! them. If a statement fails as a whole, the writes of the group are retried one by one. Writes are sorted by key, so that the groups of
//! two nodes never deadlock, and no two writes of a group have the same key. A write whose caller has given up is dropped.
//!
//! No single player can fill the queue: the fuller it is, the fewer entries one player may have. The time of a group's statements is
//! charged to its players in equal parts.

use std::any::Any;
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::BoxFuture;
use rookery_base::share::{self, Backlog, Queued, SharedCost};
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::sql::{Database, Transaction, transact};
use super::{Observe, StoreError, deadline, timed};

/// The most queued writes. At 4,000 writes a second this is one second's worth; more would only be answered too late.
const QUEUE_LEN_MAX: usize = 4_096;

/// The most writes in one transaction.
const GROUP_LEN_MAX: usize = 256;

/// If a batch of writes takes longer than this, the next one is half as large, because other processes wait for the SQLite file meanwhile.
const GROUP_BUSY_MAX: Duration = Duration::from_millis(20);

/// The lower limit when slow batches of writes are halved. A batch may also be slow because it waited for the file or for a processor, or
/// because of latency to the database. Smaller batches would then wait more often for the same writes, and the queue would never empty.
const GROUP_LEN_MIN: usize = 64;

/// How often a batch of writes is retried after a conflict with another node's transaction.
const COLLISIONS_MAX: u32 = 2;

/// A function that applies writes `W` of one kind in a transaction, with a result `A` each. `N` collects changes to announce after commit.
pub type Apply<W, A, N> =
    for<'a> fn(&'a mut Transaction, &'a [W], &'a mut N) -> BoxFuture<'a, Result<Vec<A>, StoreError>>;

/// The sending side of the group-commit queue. `K` is the writes' key type, and `N` collects the changes to announce after each commit.
pub struct Queue<K, N> {
    writes: mpsc::Sender<Write<K, N>>,
}

/// One waiting write.
struct Write<K, N> {
    rank: u8,
    key: Option<K>,
    pending: Box<dyn Pending<N>>,
    queued: Queued,
}

impl<K: Ord + Clone + Send + 'static, N: Default + Send + 'static> Queue<K, N> {
    /// Starts the writer task, which passes the changes collected by each committed batch to `announce`. When `closing` is cancelled, it
    /// writes what is queued and ends.
    pub fn start(
        database: Arc<Database>,
        observe: Option<Observe>,
        announce: impl Fn(N) + Send + Sync + 'static,
        closing: CancellationToken,
        tasks: &TaskTracker,
    ) -> Self {
        let (writes, waiting) = mpsc::channel(QUEUE_LEN_MAX);
        let writer = Writer {
            database,
            observe,
            announce: Box::new(announce),
            cost: SharedCost::default(),
        };
        tasks.spawn(writer.run(closing, waiting));
        Self { writes }
    }

    /// Queues a write and waits for its result. `rank` identifies the kind of write, so each rank must always use the same `apply`. A batch
    /// applies its kinds in ascending rank. Within a kind, writes without a key come after the others, in their order of arrival.
    pub async fn submit<W, A>(&self, rank: u8, key: Option<K>, write: W, apply: Apply<W, A, N>) -> Result<A, StoreError>
    where
        W: Send + Sync + 'static,
        A: Send + 'static,
    {
        let len = QUEUE_LEN_MAX - self.writes.capacity();
        let queued = share::proceed().and_then(|()| Backlog::Writes.enter(len, QUEUE_LEN_MAX));
        let queued = queued.map_err(|_| StoreError::Busy)?;
        let (reply, answer) = oneshot::channel();
        let pending = Box::new(Writes::one(apply, write, reply));
        let sent = self.writes.try_send(Write {
            rank,
            key,
            pending,
            queued,
        });
        sent.map_err(|error| match error {
            mpsc::error::TrySendError::Full(_) => StoreError::Busy,
            mpsc::error::TrySendError::Closed(_) => StoreError::closed(),
        })?;
        answer.await.map_err(|_| StoreError::closed())?
    }
}

/// The writes of one transaction, by kind.
type Group<N> = Vec<Box<dyn Pending<N>>>;

/// The task that commits the queued writes in batches.
struct Writer<N> {
    database: Arc<Database>,
    observe: Option<Observe>,
    announce: Box<dyn Fn(N) + Send + Sync>,
    cost: SharedCost,
}

impl<N: Default + Send + 'static> Writer<N> {
    async fn run<K: Ord + Clone>(self, closing: CancellationToken, mut waiting: mpsc::Receiver<Write<K, N>>) {
        let mut held_back = VecDeque::new();
        let mut len_max = GROUP_LEN_MAX;
        loop {
            if held_back.is_empty() {
                let first = tokio::select! {
                    biased;
                    first = waiting.recv() => first,
                    () = closing.cancelled(), if !waiting.is_closed() => {
                        waiting.close();
                        continue;
                    }
                };
                match first {
                    Some(first) => held_back.push_back(first),
                    None => return,
                }
            }
            let (group, queued) = gather(&mut held_back, &mut waiting, len_max);
            if group.is_empty() {
                continue;
            }
            let began = Instant::now();
            self.commit(group, &queued).await;
            len_max = if began.elapsed() > GROUP_BUSY_MAX {
                (len_max / 2).max(GROUP_LEN_MIN)
            } else {
                (len_max * 2).min(GROUP_LEN_MAX)
            };
        }
    }

    /// Commits a batch of writes and sends each caller its result. The callers' players have been charged for the time by then.
    async fn commit(&self, mut group: Group<N>, queued: &[Queued]) {
        let len: usize = group.iter().map(|kind| kind.len()).sum();
        match self.attempt(&mut group, queued).await {
            Err(error) if len > 1 && !error.is_unavailable() => {
                tracing::debug!(
                    error = &error as &dyn std::error::Error,
                    len,
                    "group failed, trying singly"
                );
                let singles: Group<N> = group.into_iter().flat_map(|kind| kind.into_singles()).collect();
                for single in singles {
                    let mut single = vec![single];
                    let outcome = self.attempt(&mut single, queued).await;
                    self.answer(single, outcome);
                }
            }
            outcome => self.answer(group, outcome),
        }
    }

    async fn attempt(&self, group: &mut Group<N>, queued: &[Queued]) -> Result<N, StoreError> {
        let mut collisions = 0;
        loop {
            let work = transact(&self.database, async |transaction| {
                let (mut news, began) = (N::default(), Instant::now());
                for kind in group.iter_mut() {
                    kind.apply(transaction, &mut news).await?;
                }
                self.cost.divide(began.elapsed(), queued.iter().map(Queued::payer));
                Ok(news)
            });
            match timed(self.observe.as_ref(), "batch", deadline(&self.database), work).await {
                Err(StoreError::Collision { .. }) if collisions < COLLISIONS_MAX => collisions += 1,
                result => return result,
            }
        }
    }

    fn answer(&self, group: Group<N>, outcome: Result<N, StoreError>) {
        for kind in group {
            kind.answer(outcome.as_ref().err());
        }
        if let Ok(news) = outcome {
            (self.announce)(news);
        }
    }
}

/// Takes up to `len_max` waiting writes. Those with a key that is already in the group stay in `held_back` for a later
/// group, in their order of arrival.
fn gather<K: Ord + Clone, N: 'static>(
    held_back: &mut VecDeque<Write<K, N>>,
    waiting: &mut mpsc::Receiver<Write<K, N>>,
    len_max: usize,
) -> (Group<N>, Vec<Queued>) {
    let mut taken = BTreeSet::new();
    let mut writes = Vec::new();
    let mut later = VecDeque::new();
    while writes.len() < len_max && later.len() < len_max {
        let Some(write) = held_back.pop_front().or_else(|| waiting.try_recv().ok()) else {
            break;
        };
        if write.pending.is_given_up() {
            continue;
        }
        if write.key.clone().is_none_or(|key| taken.insert(key)) {
            writes.push(write);
        } else {
            later.push_back(write);
        }
    }
    // Writes that were held back and not reached come after those that were held back just now.
    later.append(held_back);
    *held_back = later;
    writes.sort_by(|a, b| (a.rank, a.key.is_none(), &a.key).cmp(&(b.rank, b.key.is_none(), &b.key)));
    let (mut group, mut rank): (Group<N>, _) = (Vec::new(), None);
    let mut queued = Vec::with_capacity(writes.len());
    for write in writes {
        queued.push(write.queued);
        match group.last_mut() {
            Some(kind) if rank == Some(write.rank) => kind.append(write.pending),
            _ => group.push(write.pending),
        }
        rank = Some(write.rank);
    }
    (group, queued)
}

/// A type-erased [`Writes`], so that one batch can hold writes of different kinds.
trait Pending<N>: Any + Send {
    fn len(&self) -> usize;
    fn is_given_up(&self) -> bool;
    /// Adds more writes of the same kind.
    fn append(&mut self, more: Box<dyn Pending<N>>);
    /// Applies the writes, and keeps their answers.
    fn apply<'a>(
        &'a mut self,
        transaction: &'a mut Transaction,
        news: &'a mut N,
    ) -> BoxFuture<'a, Result<(), StoreError>>;
    /// Sends each caller its answer, or the failure of the transaction. Callers that gave up meanwhile are ignored.
    fn answer(self: Box<Self>, failure: Option<&StoreError>);
    fn into_singles(self: Box<Self>) -> Group<N>;
}

/// Writes of one kind, with their callers and answers in the same order.
struct Writes<W, A, N> {
    apply: Apply<W, A, N>,
    writes: Vec<W>,
    replies: Vec<oneshot::Sender<Result<A, StoreError>>>,
    answers: Vec<A>,
}

impl<W, A, N> Writes<W, A, N> {
    fn one(apply: Apply<W, A, N>, write: W, reply: oneshot::Sender<Result<A, StoreError>>) -> Self {
        Self {
            apply,
            writes: vec![write],
            replies: vec![reply],
            answers: Vec::new(),
        }
    }
}

impl<W: Send + Sync + 'static, A: Send + 'static, N: Send + 'static> Pending<N> for Writes<W, A, N> {
    fn len(&self) -> usize {
        self.writes.len()
    }

    fn is_given_up(&self) -> bool {
        self.replies.iter().all(oneshot::Sender::is_closed)
    }

    fn append(&mut self, more: Box<dyn Pending<N>>) {
        let more: Box<Self> = (more as Box<dyn Any>).downcast().expect("a rank has one kind");
        self.writes.extend(more.writes);
        self.replies.extend(more.replies);
    }

    fn apply<'a>(
        &'a mut self,
        transaction: &'a mut Transaction,
        news: &'a mut N,
    ) -> BoxFuture<'a, Result<(), StoreError>> {
        Box::pin(async {
            self.answers = (self.apply)(transaction, &self.writes, news).await?;
            Ok(())
        })
    }

    fn answer(self: Box<Self>, failure: Option<&StoreError>) {
        let mut answers = self.answers.into_iter().map(Ok);
        for reply in self.replies {
            if let Some(answer) = failure.cloned().map(Err).or_else(|| answers.next()) {
                let _ = reply.send(answer);
            }
        }
    }

    fn into_singles(self: Box<Self>) -> Group<N> {
        let pairs = self.writes.into_iter().zip(self.replies);
        pairs
            .map(|(write, reply)| Box::new(Self::one(self.apply, write, reply)) as _)
            .collect()
    }
}

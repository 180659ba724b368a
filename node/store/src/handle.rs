//! Defines `Store`, the database handle, and its three ways to reach the database: a read, a transaction and a batched write. The SQL for
//! each feature is in other files.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use rookery_base::share::{self, Lane, in_lane};
use rookery_boxed::boxed;
use rookery_database::batch::Queue;
use rookery_database::clock::DatabaseClock;
use rookery_database::gate::Counting;
use rookery_database::health::{Health, ping, watch_database};
use rookery_database::sql::{self, Database, Sql, Transaction, transact};
use rookery_database::{Observe, StoreError, StoreOptions, connect, deadline, migrate, queue_deadline, text, timed};
use tokio::sync::{broadcast, watch};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::News;
use crate::change_poll::watched::Waiters;
use crate::grouped::{Key, Kind, Rank};
use crate::lanes::lane_of;
use crate::losses::enrolled::Enrolled;
use crate::relay::carrier::Carrier;

/// The timeout of the few operations that transfer a whole component.
pub(crate) const LARGE_DEADLINE: Duration = Duration::from_secs(30);

/// The capacity of the channel that announces transactions' changes (`News`). A listener that falls further behind misses the oldest.
const NEWS_MAX: usize = 1_024;

/// A handle to the database. Cheap to clone, usable from any task.
#[derive(Clone)]
pub struct Store {
    pub(crate) inner: Arc<Inner>,
}

pub(crate) struct Inner {
    pub(crate) database: Arc<Database>,
    batch: Queue<Key, News>,
    /// The write queue for commits. It is separate so that commits waiting for rows locked by other nodes do not delay other writes.
    commits: Queue<Key, News>,
    pub(crate) news: broadcast::Sender<Arc<News>>,
    pub(crate) observe: Option<Observe>,
    refused_total: AtomicU64,
    pub(crate) clock: Arc<DatabaseClock>,
    /// The region that this node reports with its renewals.
    pub(crate) region: std::sync::OnceLock<String>,
    pub(crate) health: Arc<Health>,
    pub(crate) up: watch::Receiver<bool>,
    pub(crate) waiters: Waiters,
    pub(crate) losses: watch::Sender<u64>,
    /// When this node last announced that the database had lost committed writes.
    pub(crate) lost_at: parking_lot::Mutex<Option<tokio::time::Instant>>,
    pub(crate) enrolled: OnceLock<Enrolled>,
    pub(crate) carrier: OnceLock<Weak<dyn Carrier>>,
    closing: CancellationToken,
    tasks: TaskTracker,
}

impl Drop for Inner {
    fn drop(&mut self) {
        self.closing.cancel();
    }
}

#[boxed]
impl Store {
    /// Opens `sqlite://<path>` or `postgres://…` and migrates the database. Any number of processes may do this at the same time.
    pub async fn open(url: &str, options: StoreOptions) -> Result<Self, StoreError> {
        Self::open_reporting(url, options, &migrate::Status::default()).await
    }

    /// Opens the database as [`open`](Self::open) does, and keeps in `status` what a migration is doing.
    #[doc(hidden)]
    pub async fn open_reporting(
        url: &str,
        options: StoreOptions,
        status: &migrate::Status,
    ) -> Result<Self, StoreError> {
        let database = Arc::new(connect::open(url, &options, connect::Schema::Create).await?);
        migrate::run(&database, &options, status).await?;
        let closing = CancellationToken::new();
        let tasks = TaskTracker::new();
        let news = broadcast::Sender::new(NEWS_MAX);
        let queue = || {
            let listeners = news.clone();
            Queue::start(
                database.clone(),
                options.observe.clone(),
                move |news: News| news.send(&listeners),
                closing.clone(),
                &tasks,
            )
        };
        let (batch, commits) = (queue(), queue());
        let (set_up, up) = watch::channel(true);
        let clock = Arc::new(DatabaseClock::default());
        let health = Arc::new(Health::default());
        // The first reading of the database's clock; without one it is not trusted. If it fails, the next ping makes up for it.
        let _ = ping(&database, &clock, options.observe.as_ref()).await;
        tasks.spawn(watch_database(
            database.clone(),
            Arc::clone(&clock),
            Arc::clone(&health),
            options.observe.clone(),
            set_up,
            closing.clone(),
        ));
        tasks.close();
        Ok(Self {
            inner: Arc::new(Inner {
                database,
                batch,
                commits,
                news,
                observe: options.observe,
                refused_total: AtomicU64::new(0),
                clock,
                region: std::sync::OnceLock::new(),
                health,
                up,
                waiters: Waiters::default(),
                enrolled: OnceLock::new(),
                carrier: OnceLock::new(),
                losses: watch::Sender::default(),
                lost_at: Default::default(),
                closing,
                tasks,
            }),
        })
    }

    /// Checks whether the database answers.
    pub async fn ping(&self) -> Result<(), StoreError> {
        ping(&self.inner.database, &self.inner.clock, self.inner.observe.as_ref()).await
    }

    /// Whether the database answered and took writes, at most a few seconds ago.
    pub fn up(&self) -> watch::Receiver<bool> {
        self.inner.up.clone()
    }

    /// The time of a round trip to the database.
    pub fn distance(&self) -> Duration {
        self.inner.database.distance()
    }

    /// Watches how often the database has lost committed writes while this node was running. The count rises once the matches' rows have
    /// been rewritten, just before other statements resume. Anything read before then may be newer than what the database now holds.
    pub fn losses(&self) -> watch::Receiver<u64> {
        self.inner.losses.subscribe()
    }

    /// Subscribes to notifications of what this node's commits change from now on.
    pub fn news(&self) -> broadcast::Receiver<Arc<News>> {
        self.inner.news.subscribe()
    }

    /// How many writes were refused because the queue was full.
    pub fn refused_total(&self) -> u64 {
        self.inner.refused_total.load(Ordering::Relaxed)
    }

    /// Whether a write that was not answered can never take effect after a later one. SQLite has one writing connection. With PostgreSQL
    /// a commit may still be on its way over a connection that was given up.
    pub fn keeps_order(&self) -> bool {
        matches!(*self.inner.database, Database::Sqlite { .. })
    }

    /// Writes what is still queued and closes all connections. Later calls fail with `Unavailable`.
    pub async fn close(&self) {
        self.inner.closing.cancel();
        self.inner.tasks.wait().await;
        self.inner.database.close().await;
    }

    /// Returns the underlying database, for the test suite in `tests/store`.
    #[doc(hidden)]
    pub fn database(&self) -> &Arc<Database> {
        &self.inner.database
    }

    pub(crate) fn deadline(&self) -> Duration {
        deadline(&self.inner.database)
    }

    /// Runs one operation with its timeout, and reports its name and duration to the observer. `work` should be boxed: a statement's state
    /// takes up to 20 KB, and every future that awaits it would otherwise grow by that size, which is copied on each move.
    pub(crate) async fn timed<T>(
        &self,
        operation: &'static str,
        deadline: Duration,
        work: impl Future<Output = Result<T, StoreError>>,
    ) -> Result<T, StoreError> {
        if self.inner.closing.is_cancelled() {
            return Err(StoreError::closed());
        }
        let lane = lane_of(operation);
        if lane == Lane::Ordinary {
            share::pace().await.map_err(|_| StoreError::Busy)?;
        }
        let done = in_lane(lane, timed(self.inner.observe.as_ref(), operation, deadline, work)).await;
        done.inspect_err(|error| self.inner.health.note(error))
    }

    /// Queues a write for the next batch, and waits for its result.
    pub(crate) async fn submit<W, A>(&self, kind: &Kind<W, A>, write: W) -> Result<A, StoreError>
    where
        W: Send + Sync + 'static,
        A: Send + 'static,
    {
        let queue = if kind.rank == Rank::Commits {
            &self.inner.commits
        } else {
            &self.inner.batch
        };
        let answer = async {
            let answer = queue
                .submit(kind.rank as u8, (kind.key)(&write), write, kind.apply)
                .await;
            if matches!(answer, Err(StoreError::Busy)) && share::refusal().is_none() {
                self.inner.refused_total.fetch_add(1, Ordering::Relaxed);
            }
            answer
        };
        self.timed(kind.operation, queue_deadline(&self.inner.database), answer)
            .await
    }

    /// Runs one reading statement.
    pub(crate) async fn read(
        &self,
        operation: &'static str,
        sql: &Sql,
        args: Vec<sql::Arg>,
    ) -> Result<Vec<sql::Row>, StoreError> {
        if text::finds_nothing(&self.inner.database, &args) {
            return Ok(Vec::new());
        }
        let rows = Box::pin(self.inner.database.rows(sql, args));
        self.timed(operation, self.deadline(), rows).await
    }

    /// Runs one writing statement, on PostgreSQL without `begin` and `commit`. For writes that do no harm if the database loses them,
    /// or if they arrive after the caller has given up: no rollback takes them back.
    pub(crate) async fn write_alone(
        &self,
        operation: &'static str,
        sql: &Sql,
        args: Vec<sql::Arg>,
    ) -> Result<Vec<sql::Row>, StoreError> {
        let rows = Box::pin(self.inner.database.write_alone(sql, args, Counting::Uncounted));
        self.timed(operation, self.deadline(), rows).await
    }

    /// Runs a write in its own transaction. Use it for writes that are not frequent enough to be batched.
    pub(crate) async fn write<T, F>(&self, operation: &'static str, work: F) -> Result<T, StoreError>
    where
        F: AsyncFnOnce(&mut Transaction) -> Result<T, StoreError>,
    {
        let transaction = Box::pin(transact(&self.inner.database, work));
        self.timed(operation, self.deadline(), transaction).await
    }
}

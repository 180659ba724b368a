//! The database: nodes, matches, modules, players, names, values, and everything else that is durable. One [`Store`] for SQLite and
//! PostgreSQL. The queries are in `store/` by subject, both dialects side by side, and one test suite runs against both.
//!
//! The store is never used on the message path and makes no decisions about the game. Leases expire by the database's clock. Frequent
//! writes go through one bounded queue and are grouped into transactions (`store/batch.rs`). Ownership changes are compare-and-swaps
//! that may be repeated: a repeat gets the answer of the first attempt (`store/matches.rs`).
//!
//! Every operation has a timeout. After a timeout it is unknown whether the operation happened, so all writes here may be repeated.

mod audit;
mod batch;
pub mod boards;
mod by_clock;
mod chat;
mod claims;
mod clock_watch;
mod commits;
mod connect;
mod content;
pub mod copy;
mod cursor;
mod effects;
mod ends;
mod error;
mod health;
mod images;
mod inboxes;
mod job_bell;
mod jobs;
mod leases;
mod ledger;
mod leftovers;
mod links;
mod logs;
mod matches;
mod migrate;
mod modules;
mod names;
mod nodes;
mod operators;
mod pairs;
mod parties;
pub mod personal;
mod players;
mod provider_tokens;
mod recordings;
mod records;
mod relations;
mod roll;
mod roster;
mod samples;
mod sanctions;
mod saves;
mod schedules;
mod single_writes;
mod sql;
mod succession;
mod text;
mod tickets;
mod tombstones;
mod values;
mod zones;

use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use tokio::sync::{broadcast, watch};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tracing::Instrument;

pub use self::audit::{AuditQuery, AuditRow};
pub use self::boards::SeenScore;
pub use self::chat::{ChannelView, ChatSweep, Line, NewLine, WrittenLine};
pub use self::claims::AccountClaim;
pub use self::commits::counters::{SeenCounter, check_counter};
pub use self::commits::jobs::JOB_DATA_BYTES_MAX;
pub use self::commits::op;
pub use self::commits::{Commit, CommitKey, Committed, Json, News, Op, Receipt, Rejection, Seen};
pub use self::content::{ContentHead, ContentOutcome, ContentPage, ContentRow, ContentWrite, cost as content_cost};
pub use self::cursor::{BadCursor, Page};
pub use self::effects::{Change, Changed, EffectId, EffectWrite, Fenced};
pub use self::error::{Outage, StoreError};
pub use self::images::{ImageSave, StoredImage};
pub use self::inboxes::{Inbox, Inboxes, Notify, Unsent};
pub use self::job_bell::EndListener;
pub use self::jobs::{
    JobLane, JobQuery, JobReport, JobRow, JobTarget, JobTurn, JobVerdict, MATCH_ENDED, NewJob, webhook_lane,
};
pub use self::leases::LeaseRow;
pub use self::ledger::LedgerLine;
pub use self::links::{HeldCredential, Linking, Unlink, Unlinking, provider_key, split_provider_key};
pub use self::matches::{
    Cas, Configuration, CreateMatchError, Created, Durability, FinalStatus, Finish, MatchKind, MatchRow, MatchStatus,
    NewMatch, Pin,
};
pub use self::modules::{
    ModuleLimits, ModulePut, ModuleRemoval, ModuleRow, NewModule, NewSignature, StoredModule, StoredSignature,
};
pub use self::names::ClaimError;
pub use self::nodes::{NodeLife, NodeRow, Registration};
pub use self::operators::{OPERATORS_MAX, OperatorAdded, OperatorRow};
pub use self::parties::{LeftParty, PartyMember, PartyOutcome, PartyRow};
pub use self::players::{
    Account, AccountOutcome, CredentialKind, CredentialRow, NewAccount, NewCredential, NewFamily, OnExisting, Player,
    Revocations, Rotation, ShownToken,
};
pub use self::provider_tokens::{DueToken, ProviderToken};
pub use self::records::{RECORD_PLAYERS_MAX, RecordQuery, RecordRow};
pub use self::relations::{
    BadGroup, GroupRow, Limit, Paging, Relate, RelateRefusal, Related, RelationChange, Shown, SocialLimits, Target,
};
pub use self::roll::{PairCount, Renewed, Report, RollRow};
pub use self::roster::{PlayerRow, Roster};
pub use self::samples::{SAMPLES_KEPT_MS, SampleRow};
pub use self::sanctions::{Claimant, Sanction, SanctionKind};
pub use self::saves::{Save, Saved};
pub use self::schedules::{ScheduleRow, ScheduleStep};
pub use self::succession::{Swap, WrittenOff};
pub use self::text::is_storable;
pub use self::tickets::{
    BackfillClaim, Claim, Claimed, DepthRow, FormedPlayer, NewTicket, NewTickets, PoolRow, QueueOutcome, SweepOutcome,
    TicketRow, TicketStatus,
};
pub use self::values::{Expect, Scan, ValueChange, ValueKey, ValueRow, ValueWrite, WriteOutcome};
pub use self::zones::ZoneRow;

use rookery_base::traces::TARGET;

use self::by_clock::DatabaseClock;
use self::health::{Health, ping, watch_database};
use self::sql::{Database, Sql, Transaction};

/// The number of this build, which is compared with `min_build` in the database. It rises with every release that adds a migration.
pub const BUILD: u64 = 7;

/// The timeout of an operation on PostgreSQL: the server's own `statement_timeout` of 2 s, plus the round trip.
const POSTGRES_DEADLINE: Duration = Duration::from_secs(3);

/// On SQLite a writer may wait for another process for the whole busy timeout of 5 s.
const SQLITE_DEADLINE: Duration = Duration::from_secs(6);

/// The timeout of the few operations that transfer a whole component.
const LARGE_DEADLINE: Duration = Duration::from_secs(30);

/// The news of so many transactions wait for a listener; then it misses the oldest.
const NEWS_MAX: usize = 1_024;

/// Is called with the name and duration of each operation. The names are a closed set: [`OPERATIONS`].
pub type Observe = Arc<dyn Fn(&'static str, Duration) + Send + Sync>;

/// All operation names, so that a metric can have all its series from the start.
pub const OPERATIONS: &[&str] = &[
    "acquire_lease",
    "append_audit",
    "append_line",
    "append_logs",
    "apply_effects",
    "batch",
    "change_jobs",
    "claim_jobs",
    "claim_name",
    "claim_tickets",
    "clear_quick_key",
    "commit",
    "count_matches",
    "count_unleased",
    "create_match",
    "create_party",
    "erase_player",
    "finish_match",
    "fold_scores",
    "forget_effects",
    "forget_node",
    "join_party",
    "join_queue",
    "keep_recording",
    "last_lines",
    "leave_party",
    "leave_queue",
    "link_credential",
    "list_matches",
    "list_modules",
    "list_nodes",
    "list_operators",
    "list_players",
    "list_records",
    "list_zones",
    "lose_matches",
    "mark_read",
    "note_players",
    "notify",
    "open_account",
    "pin_match",
    "ping",
    "provider_tokens",
    "put_module",
    "move_module_head",
    "read_audit",
    "read_board",
    "read_content",
    "read_counters",
    "read_image",
    "read_inboxes",
    "read_jobs",
    "read_lease",
    "read_lines",
    "read_match",
    "read_module",
    "read_notifications",
    "read_parties",
    "read_personal",
    "read_player",
    "read_pool",
    "read_log",
    "append_samples",
    "read_samples",
    "read_receipt",
    "read_recording",
    "read_relations",
    "read_sanctions",
    "read_save",
    "read_scores",
    "read_tickets",
    "read_values",
    "reassign_matches",
    "register_node",
    "relate",
    "release_lease",
    "release_name",
    "release_node",
    "remove_module",
    "remove_scores",
    "renew_node",
    "revoke_tokens",
    "rotate_token",
    "sanction",
    "save_images",
    "save_matches",
    "see_parties",
    "see_players",
    "see_tickets",
    "set_running",
    "start_family",
    "step_schedules",
    "swap_owner",
    "sweep",
    "sweep_audit",
    "sweep_parties",
    "sweep_tickets",
    "take_over",
    "use_tickets",
    "write_board",
    "write_content",
    "write_operator",
    "write_value",
];

/// Options for opening a store.
#[derive(Clone)]
pub struct StoreOptions {
    pub observe: Option<Observe>,
    /// How long an unreachable or busy database is retried before opening fails. A node must report the failure and exit within 10 s.
    pub reach_within: Duration,
    /// The maximum number of connections to PostgreSQL.
    pub connections: u32,
}

impl Default for StoreOptions {
    fn default() -> Self {
        Self {
            observe: None,
            reach_within: Duration::from_secs(8),
            connections: 8,
        }
    }
}

/// A handle to the database. Cheap to clone, usable from any task.
#[derive(Clone)]
pub struct Store {
    inner: Arc<Inner>,
}

struct Inner {
    database: Arc<Database>,
    batch: batch::Queue,
    /// Commits may wait for rows that other nodes hold, and must not hold other writes up meanwhile.
    commits: batch::Queue,
    news: broadcast::Sender<Arc<News>>,
    observe: Option<Observe>,
    refused_total: AtomicU64,
    clock: Arc<DatabaseClock>,
    health: Arc<Health>,
    up: watch::Receiver<bool>,
    closing: CancellationToken,
    tasks: TaskTracker,
}

impl Drop for Inner {
    fn drop(&mut self) {
        self.closing.cancel();
    }
}

impl Store {
    /// Opens `sqlite://<path>` or `postgres://…` and migrates the database. Any number of processes may do this at the same time.
    pub async fn open(url: &str, options: StoreOptions) -> Result<Self, StoreError> {
        let database = Arc::new(connect::open(url, &options, connect::Schema::Migrate).await?);
        let closing = CancellationToken::new();
        let tasks = TaskTracker::new();
        let news = broadcast::Sender::new(NEWS_MAX);
        let queue = || {
            batch::start(
                database.clone(),
                options.observe.clone(),
                news.clone(),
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
                health,
                up,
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

    fn deadline(&self) -> Duration {
        deadline(&self.inner.database)
    }

    /// Runs one operation with its timeout, and reports its name and duration to the observer. `work` should be boxed: a statement's state
    /// takes up to 20 KB, and all that wait for it would have that size, and be copied with it.
    async fn timed<T>(
        &self,
        operation: &'static str,
        deadline: Duration,
        work: impl Future<Output = Result<T, StoreError>>,
    ) -> Result<T, StoreError> {
        if self.inner.closing.is_cancelled() {
            return Err(StoreError::closed());
        }
        let done = timed(self.inner.observe.as_ref(), operation, deadline, work).await;
        done.inspect_err(|error| self.inner.health.note(error))
    }

    /// Runs one reading statement.
    async fn read(&self, operation: &'static str, sql: &Sql, args: Vec<sql::Arg>) -> Result<Vec<sql::Row>, StoreError> {
        if text::finds_nothing(&self.inner.database, &args) {
            return Ok(Vec::new());
        }
        let rows = Box::pin(self.inner.database.rows(sql, args));
        self.timed(operation, self.deadline(), rows).await
    }

    /// Runs one writing transaction of its own, for writes that are not frequent enough to be grouped.
    async fn write<T, F>(&self, operation: &'static str, work: F) -> Result<T, StoreError>
    where
        F: AsyncFnOnce(&mut Transaction) -> Result<T, StoreError>,
    {
        let transaction = Box::pin(transact(&self.inner.database, work));
        self.timed(operation, self.deadline(), transaction).await
    }
}

/// Runs `work` in a transaction: everything or nothing is written.
async fn transact<T, F>(database: &Database, work: F) -> Result<T, StoreError>
where
    F: AsyncFnOnce(&mut Transaction) -> Result<T, StoreError>,
{
    let mut transaction = database.begin().await?;
    match work(&mut transaction).await {
        Ok(value) => {
            transaction.commit().await?;
            Ok(value)
        }
        Err(error) => {
            // If the connection is lost no rollback can be sent; dropping the transaction has the same effect.
            if error.is_unavailable() {
                drop(transaction);
            } else {
                transaction.rollback().await;
            }
            Err(error)
        }
    }
}

fn deadline(database: &Database) -> Duration {
    match database {
        Database::Sqlite { .. } => SQLITE_DEADLINE,
        Database::Postgres(_) => POSTGRES_DEADLINE,
    }
}

async fn timed<T>(
    observe: Option<&Observe>,
    operation: &'static str,
    deadline: Duration,
    work: impl Future<Output = Result<T, StoreError>>,
) -> Result<T, StoreError> {
    let asked = Instant::now();
    // Pings belong to no request, so they are not traced.
    let span = match operation {
        "ping" => tracing::Span::none(),
        _ => tracing::info_span!(target: TARGET, "store", operation),
    };
    let work = work.instrument(span);
    let result = match tokio::time::timeout(deadline, work).await {
        Ok(result) => result,
        Err(_) => Err(StoreError::late(operation, deadline)),
    };
    if let Some(observe) = observe {
        observe(operation, asked.elapsed());
    }
    result
}

#[cfg(test)]
mod tests;

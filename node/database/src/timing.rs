//! Applies timeouts to database operations, and reports their duration.
//!
//! A timeout counts from PostgreSQL's last answer, so an operation that makes progress never times out, however many statements it has.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rookery_base::traces::TARGET;
use tokio::time::{Instant, timeout_at};
use tracing::Instrument;

use super::StoreError;
use super::sql::Database;

/// The timeout for an answer from a PostgreSQL with low latency: its own `statement_timeout` of 2 s, plus a margin.
const POSTGRES_DEADLINE: Duration = Duration::from_secs(3);

/// The number of round trips in the longest step of an operation, which is opening a connection with TLS and a password.
pub(crate) const CONNECTING_TRIPS: u32 = 8;

/// The number of round trips allowed for a queued write: enough for two batches on new connections. The write waits for the batch in
/// progress, and then for its own.
const QUEUED_TRIPS: u32 = 120;

tokio::task_local! {
    static LAST_ANSWER: Arc<Mutex<Instant>>;
}

/// The timeout of an operation on SQLite. It exceeds the busy timeout of 5 s, for all of which a writer may wait for another process.
const SQLITE_DEADLINE: Duration = Duration::from_secs(6);

/// A callback that receives the name and duration of each database operation. The names are a closed set: the store's `OPERATIONS`.
pub type Observe = Arc<dyn Fn(&'static str, Duration) + Send + Sync>;

/// The timeout of an ordinary operation.
pub fn deadline(database: &Database) -> Duration {
    match database {
        Database::Sqlite { .. } => SQLITE_DEADLINE,
        Database::Postgres(_) => patience(database.distance()),
    }
}

/// The timeout of a write that another task makes, whose progress the caller does not see.
pub fn queue_deadline(database: &Database) -> Duration {
    deadline(database) + database.distance() * QUEUED_TRIPS
}

pub(crate) fn patience(distance: Duration) -> Duration {
    POSTGRES_DEADLINE + distance * CONNECTING_TRIPS
}

/// Records that the database has answered this task, which restarts the timeout of its operation.
pub(crate) fn progress() {
    let _ = LAST_ANSWER.try_with(|last| *last.lock() = Instant::now());
}

/// Runs `work`, and gives up with `None` once it has made no [`progress`] for the time `patience`.
pub(crate) async fn while_progressing<F: Future>(patience: Duration, work: F) -> Option<F::Output> {
    let mut since = Instant::now();
    let last = LAST_ANSWER.try_get().unwrap_or_else(|_| Arc::new(Mutex::new(since)));
    let mut work = pin!(LAST_ANSWER.scope(Arc::clone(&last), work));
    loop {
        if let Ok(done) = timeout_at(since + patience, &mut work).await {
            return Some(done);
        }
        since = Some(*last.lock()).filter(|last| *last > since)?;
    }
}

/// Runs one operation with its timeout and in a span, and reports its name and duration to the observer.
pub async fn timed<T>(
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
    let result = while_progressing(deadline, work).await;
    let result = result.unwrap_or_else(|| Err(StoreError::late(operation, deadline)));
    if let Some(observe) = observe {
        observe(operation, asked.elapsed());
    }
    result
}

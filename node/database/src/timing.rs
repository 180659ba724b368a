//! The timeout of an operation, and the report of its duration.

use std::sync::Arc;
use std::time::{Duration, Instant};

use rookery_base::traces::TARGET;
use tracing::Instrument;

use super::StoreError;
use super::sql::Database;

/// The timeout of an operation on PostgreSQL: the server's own `statement_timeout` of 2 s, plus the round trip.
pub(crate) const POSTGRES_DEADLINE: Duration = Duration::from_secs(3);

/// On SQLite a writer may wait for another process for the whole busy timeout of 5 s.
const SQLITE_DEADLINE: Duration = Duration::from_secs(6);

/// Is called with the name and duration of each operation. The names are a closed set: the store's `OPERATIONS`.
pub type Observe = Arc<dyn Fn(&'static str, Duration) + Send + Sync>;

/// The timeout of an ordinary operation.
pub fn deadline(database: &Database) -> Duration {
    match database {
        Database::Sqlite { .. } => SQLITE_DEADLINE,
        Database::Postgres(_) => POSTGRES_DEADLINE,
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
    let result = match tokio::time::timeout(deadline, work).await {
        Ok(result) => result,
        Err(_) => Err(StoreError::late(operation, deadline)),
    };
    if let Some(observe) = observe {
        observe(operation, asked.elapsed());
    }
    result
}

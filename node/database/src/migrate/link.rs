//! The connection on which a migration runs its statements. They are sent as text, so nothing is prepared in a pooler's session.
//!
//! It is none of the store's connections: it has other settings, and is closed after a failure.

use std::sync::Arc;
use std::time::Duration;

use sqlx::{AssertSqlSafe, Connection, PgConnection, SqliteConnection};

use crate::pool::Sessions;
use crate::sql::{Database, Row};
use crate::{Outage, StoreError, timed};

/// How long PostgreSQL's answer may take before it counts as lost. Its own time-outs for these statements are shorter.
const ANSWER_WITHIN: Duration = Duration::from_secs(30);

pub(super) enum Link {
    Sqlite(SqliteConnection),
    Postgres(PgConnection),
}

impl Link {
    pub(super) async fn open(database: &Database) -> Result<Self, StoreError> {
        match database {
            Database::Sqlite { read, .. } => {
                // Rows are sorted in a file beyond these 64 MiB.
                let options = (read.connect_options().as_ref().clone())
                    .pragma("query_only", "off")
                    .pragma("temp_store", "file")
                    .pragma("cache_size", "-65536");
                Ok(Self::Sqlite(SqliteConnection::connect_with(&options).await?))
            }
            Database::Postgres(server) => {
                let connecting = server.pool.hosts.serving().connect();
                let mut link = Self::Postgres(timed(None, "connecting", ANSWER_WITHIN, connecting).await?);
                if server.pool.sessions == Sessions::Dedicated {
                    // For indexes, which are built outside of transactions. The role may have limits of its own.
                    link.rows("set statement_timeout = 0; set lock_timeout = 0").await?;
                    // Parallel workers would take three processors from the nodes' statements, and end little sooner.
                    link.rows("set max_parallel_maintenance_workers = 0").await?;
                }
                Ok(link)
            }
        }
    }

    pub(super) fn is_sqlite(&self) -> bool {
        matches!(self, Self::Sqlite(_))
    }

    /// Runs statements, and returns the rows of all.
    pub(super) async fn rows(&mut self, sql: &str) -> Result<Vec<Row>, StoreError> {
        match self {
            Self::Sqlite(_) => self.rows_however_long(sql).await,
            Self::Postgres(_) => timed(None, "migrating", ANSWER_WITHIN, self.rows_however_long(sql)).await,
        }
    }

    pub(super) async fn rows_however_long(&mut self, sql: &str) -> Result<Vec<Row>, StoreError> {
        let sql = sqlx::raw_sql(AssertSqlSafe(sql));
        Ok(match self {
            Self::Sqlite(connection) => sql.fetch_all(connection).await?.into_iter().map(Row::Sqlite).collect(),
            Self::Postgres(connection) => (sql.fetch_all(connection).await?.into_iter())
                .map(Row::Postgres)
                .collect(),
        })
    }

    /// Runs a query, and returns its column `text`.
    pub(super) async fn texts(&mut self, sql: &str) -> Result<Vec<String>, StoreError> {
        self.rows(sql).await?.iter().map(|row| row.get("text")).collect()
    }

    /// Evaluates an SQL expression as an integer. Null becomes 0.
    pub(super) async fn number(&mut self, expression: &str) -> Result<u64, StoreError> {
        let sql = format!("select cast(coalesce(({expression}), 0) as bigint) as number");
        let rows = self.rows(&sql).await?;
        rows.first().map_or(Ok(0), |row| row.unsigned("number"))
    }

    pub(super) async fn finds(&mut self, query: &str) -> Result<bool, StoreError> {
        Ok(!self.rows(&format!("{query} limit 1")).await?.is_empty())
    }
}

/// A text as an SQL literal.
pub(super) fn literal(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

/// The error of a statement that the runner itself refuses.
pub(super) fn refusal(why: String) -> StoreError {
    StoreError::Statement {
        cause: Arc::new(sqlx::Error::InvalidArgument(why)),
    }
}

/// Whether the error is lock contention with another transaction: PostgreSQL's lock timeout or deadlock, or any kind of SQLite's `BUSY`.
pub(super) fn is_contention(error: &StoreError) -> bool {
    matches!(error, StoreError::Collision { .. }) || has_code(error, &["55P03", "5", "261", "517", "773"])
}

/// Whether PostgreSQL has cancelled a statement, as it does after `statement_timeout`.
pub(super) fn is_cancelled(error: &StoreError) -> bool {
    has_code(error, &["57014"])
}

fn has_code(error: &StoreError, codes: &[&str]) -> bool {
    let StoreError::Unavailable {
        cause: Outage::Database(cause),
    } = error
    else {
        return false;
    };
    let code = cause.as_database_error().and_then(|error| error.code());
    code.is_some_and(|code| codes.contains(&code.as_ref()))
}

//! Runs the transactions of the process that is migrating. Each is short, does not wait long for any lock, and records the migration's
//! progress.
//!
//! Their contents are decided by `backfill.rs`, `postgres.rs` and `sqlite.rs`.

use std::time::Duration;

use tokio::time::Instant;

use super::link::{Link, is_contention, literal};
use super::status::Status;
use super::turn::{Position, Turn};
use crate::sql::Database;
use crate::{Outage, StoreError};

/// The time that a batch should take.
const BATCH_TIME: Duration = Duration::from_millis(40);
const BATCH_ROWS_FIRST: u64 = 200;

/// The initial delay between a migration's attempts to get a lock. Each attempt blocks others for at most 200 ms.
const RETRY_AFTER: Duration = Duration::from_millis(200);
const RETRY_AFTER_MAX: Duration = Duration::from_secs(2);

/// Once a migration's transactions have taken this long in total, it pauses for the same time. A writer that waits for SQLite's lock
/// retries after no more time than it has already waited, so it gets the lock during the pause.
const REST_MIN: Duration = Duration::from_millis(20);
const REST_MAX: Duration = Duration::from_secs(1);

/// A node that has not renewed its lease for this long counts as not running.
const NODE_ALIVE_MS: u64 = 60_000;

pub(super) struct Work<'a> {
    pub(super) database: &'a Database,
    pub(super) link: Link,
    pub(super) status: &'a Status,
    pub(super) position: Position,
    pub(super) shortcuts: Shortcuts,
    turn: Turn,
    /// Whether a running node has been seen since this process began to migrate.
    has_company: bool,
    rest_due: Duration,
}

/// Whether a migration may run a statement directly instead of in batches where that blocks nobody, as on an empty table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shortcuts {
    Take,
    /// Always run statements as on a large table. This is for tests.
    Avoid,
}

/// One transaction of a migration.
pub(super) struct Change<'a> {
    pub(super) sql: &'a str,
    /// The tables that the transaction locks against writers, on PostgreSQL.
    pub(super) tables: &'a [&'a str],
    /// An SQL condition. The transaction fails unless it holds.
    pub(super) condition: &'a str,
    /// PostgreSQL's `statement_timeout`.
    pub(super) within: &'a str,
}

impl<'a> Change<'a> {
    pub(super) fn of(sql: &'a str) -> Self {
        Self {
            sql,
            tables: &[],
            condition: "true",
            within: "10s",
        }
    }

    pub(super) fn locking(self, tables: &'a [&'a str]) -> Self {
        Self { tables, ..self }
    }

    pub(super) fn provided(self, condition: &'a str) -> Self {
        Self { condition, ..self }
    }
}

impl<'a> Work<'a> {
    pub(super) fn new(
        database: &'a Database,
        link: Link,
        status: &'a Status,
        (turn, position): (Turn, Position),
        shortcuts: Shortcuts,
    ) -> Self {
        Self {
            database,
            link,
            status,
            position,
            shortcuts,
            turn,
            has_company: shortcuts == Shortcuts::Avoid,
            rest_due: Duration::ZERO,
        }
    }

    /// Whether a node may be working on the database.
    pub(super) async fn has_company(&mut self) -> Result<bool, StoreError> {
        let alive = format!("select 1 from nodes, clock where renewed_at > now_ms - {NODE_ALIVE_MS}");
        self.has_company = self.has_company || self.link.finds(&alive).await?;
        Ok(self.has_company)
    }

    /// Commits the last transaction of a step.
    pub(super) async fn finish(&mut self, change: Change<'_>) -> Result<(), StoreError> {
        self.commit(change, self.position.next_step()).await.map(drop)
    }

    /// Commits a change together with the position after it, and returns how long that took. Waits for its locks however long it takes.
    pub(super) async fn commit(&mut self, change: Change<'_>, next: Position) -> Result<Duration, StoreError> {
        let (mut pause, mut progress) = (RETRY_AFTER, None);
        let took = loop {
            let error = match self.attempt(&change, &next).await {
                Ok(took) => break took,
                Err(error) => error,
            };
            if !matches!(
                error,
                StoreError::Unavailable {
                    cause: Outage::Late { .. }
                }
            ) {
                // It fails if no transaction was begun, or if the connection is lost.
                let _ = self.link.rows("rollback").await;
            }
            if !is_contention(&error) {
                return Err(error);
            }
            let obstacle = self.obstacle(change.tables).await?;
            let before = self.status.note(obstacle);
            if progress.is_none() {
                self.status.log();
                progress = Some(before);
            }
            tokio::time::sleep(pause).await;
            pause = (pause * 2).min(RETRY_AFTER_MAX);
        };
        self.position = next;
        if let Some(progress) = progress {
            self.status.note(progress);
        }
        self.rest_due += took;
        if self.rest_due >= REST_MIN {
            let rest = std::mem::take(&mut self.rest_due).min(REST_MAX);
            if self.has_company {
                tokio::time::sleep(rest).await;
            }
        }
        // SQLite's thread may have answered every statement before it was awaited. A run can be ended after each batch.
        tokio::task::yield_now().await;
        Ok(took)
    }

    async fn attempt(&mut self, change: &Change<'_>, next: &Position) -> Result<Duration, StoreError> {
        let mut begin = String::new();
        if self.link.is_sqlite() {
            self.link.rows("begin immediate").await?;
        } else {
            begin += "begin isolation level read committed; set local statement_timeout = '10s';";
            if !change.tables.is_empty() {
                // No writer queues behind this lock, so it can wait for the second after which PostgreSQL cancels an autovacuum.
                let tables = change.tables.join(", ");
                begin += &format!("set local lock_timeout = '1500ms'; lock {tables} in share update exclusive mode;");
            }
            begin += "set local lock_timeout = '200ms'; select 1 from meta for update;";
            begin += &format!("set local statement_timeout = '{}';", change.within);
        }
        // One message, so PostgreSQL holds no lock while it waits for this process.
        let advance = self.turn.advance(&self.position, next, change.condition);
        let began = Instant::now();
        self.link
            .rows(&format!("{begin} {advance}; {}; commit", change.sql))
            .await?;
        Ok(began.elapsed())
    }

    /// Describes what a blocked transaction is waiting for, for progress reports.
    async fn obstacle(&mut self, tables: &[&str]) -> Result<String, StoreError> {
        if self.link.is_sqlite() {
            return Ok("waiting for another process that writes to the file".into());
        }
        let names: Vec<String> = tables
            .iter()
            .map(|table| format!("to_regclass({})", literal(table)))
            .collect();
        let oldest = format!(
            "select 'waiting for a lock on ' || relation::regclass || ', which process ' || pid || ' of PostgreSQL holds'
                 || coalesce(' (' || nullif(application_name, '') || ')', '') as text
             from pg_locks join pg_stat_activity using (pid)
             where granted and datname = current_database() and relation = any (array[{}]::oid[]) order by xact_start limit 1",
            names.join(", ")
        );
        let found = self.link.texts(&oldest).await?.pop();
        Ok(found.unwrap_or_else(|| "waiting for another transaction".into()))
    }
}

/// The number of rows in a migration's batch. It adapts to the time that the last batch took.
pub(super) struct BatchSize {
    pub(super) rows: u64,
    rows_max: u64,
}

impl BatchSize {
    pub(super) fn up_to(rows_max: u64) -> Self {
        Self {
            rows: BATCH_ROWS_FIRST,
            rows_max,
        }
    }

    pub(super) fn follow(&mut self, took: Duration) {
        // Where the round trip or the commit alone takes that long, smaller batches would gain nothing.
        let is_slow = took > BATCH_TIME * 5;
        let rows_min = if is_slow {
            1
        } else {
            BATCH_ROWS_FIRST.min(self.rows * 2)
        };
        let fitting = self.rows as f64 * BATCH_TIME.div_duration_f64(took).min(2.0);
        self.rows = (fitting as u64).clamp(rows_min, self.rows_max);
    }
}

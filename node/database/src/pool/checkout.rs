//! One use of a connection: a lone statement, or a transaction. It may be dropped at any point; `recovery.rs` takes over then.

use std::sync::Arc;
use std::time::Instant;

use futures_util::TryStreamExt;
use rookery_base::share::Place;
use sqlx::postgres::{PgArguments, PgRow};
use sqlx::{Arguments, AssertSqlSafe, Either, Execute, Executor, PgConnection, Postgres, Row};

use super::recovery::{self, Committing};
use super::{Pool, Sessions, Slot, timeouts};
use crate::StoreError;
use crate::error::class::{self, Class};
use crate::gate::{Counting, MARK_BEHIND, instance};
use crate::timing::progress;
use crate::turns::Turns;

/// The SQL that begins a transaction behind a pooler. It asks which server it reached, as a pooler can switch them on an open connection.
const BEGIN_POOLED: &str = concat!(
    "begin isolation level read committed; ",
    timeouts!("set local", "2s", "3s"),
    "select ",
    instance!(),
    ", pg_backend_pid()"
);

/// The rows that a query returned, and the number of rows that its statements changed.
type Answer = (Vec<PgRow>, u64);

/// Whether a connection is checked out for a single statement or for a transaction.
#[derive(Debug, Clone, Copy)]
pub(super) enum Scope {
    Statement,
    Transaction,
}

pub(crate) struct Checkout {
    /// The pool slot that is checked out. `None` only during drop.
    slot: Option<Slot>,
    /// Whether a response is still outstanding or a transaction is open.
    is_unfinished: bool,
    scope: Scope,
    committing: Option<Committing>,
    place: Option<Place>,
}

impl Checkout {
    pub(crate) async fn begin(pool: &Arc<Pool>, turns: &Turns) -> Result<Self, StoreError> {
        let begin = match pool.sessions {
            Sessions::Dedicated => "begin",
            Sessions::Pooled => BEGIN_POOLED,
        };
        loop {
            let (mut checkout, rows) = Self::first(pool, turns, Scope::Transaction, || sqlx::raw_sql(begin)).await?;
            if let (Some(row), Some(open)) = (rows.first(), &mut checkout.slot().open) {
                open.round = pool.gate.reach(row.try_get(0)?);
                open.process = row.try_get(1)?;
            }
            if pool.gate.admits() {
                return Ok(checkout);
            }
        }
    }

    /// Runs a reading statement by itself, on a dedicated session.
    pub(crate) async fn read(
        pool: &Arc<Pool>,
        turns: &Turns,
        sql: &'static str,
        args: PgArguments,
    ) -> Result<Vec<PgRow>, StoreError> {
        let (checkout, rows) =
            Self::first(pool, turns, Scope::Statement, || sqlx::query_with(sql, args.clone())).await?;
        checkout.finish();
        Ok(rows)
    }

    /// Runs a writing statement by itself, on a dedicated session.
    pub(crate) async fn write(
        pool: &Arc<Pool>,
        turns: &Turns,
        (sql, counting): (&'static str, Counting),
        mut args: PgArguments,
    ) -> Result<Vec<PgRow>, StoreError> {
        let (mut checkout, _) = Self::take(pool, turns, Scope::Statement).await?;
        checkout.prepare_to_commit().await?;
        let number = checkout.slot().number;
        let counted = (counting == Counting::Counted).then(|| pool.gate.counted_statement(number, sql, args.len()));
        let rows = match counted.flatten() {
            Some((sql, count)) => {
                args.add(count as i64).map_err(sqlx::Error::Encode)?;
                let (rows, _) = checkout.send(sqlx::query_with(AssertSqlSafe(sql), args)).await?;
                if let Some(row) = rows.first() {
                    pool.gate.count(number, row.try_get::<i64, _>("raised")? as u64);
                }
                rows
            }
            None => checkout.statement(sql, args).await?.0,
        };
        checkout.finish();
        Ok(rows)
    }

    pub(crate) async fn statement(&mut self, sql: &'static str, args: PgArguments) -> Result<Answer, StoreError> {
        // A statement that is not persistent is prepared without a name.
        let is_persistent = self.slot().pool.sessions == Sessions::Dedicated;
        self.send(sqlx::query_with(sql, args).persistent(is_persistent)).await
    }

    pub(crate) async fn script(&mut self, sql: &'static str) -> Result<Vec<PgRow>, StoreError> {
        Ok(self.send(sqlx::raw_sql(sql)).await?.0)
    }

    pub(crate) async fn commit(mut self) -> Result<(), StoreError> {
        self.prepare_to_commit().await?;
        let Slot { pool, number, .. } = self.slot();
        let sql = pool.gate.counted_commit(*number).unwrap_or_else(|| "commit".into());
        let (rows, _) = self.send(sqlx::raw_sql(AssertSqlSafe(sql))).await?;
        if let Some(commits) = rows.first().map_or(Ok(None::<i64>), |row| row.try_get(0))? {
            let Slot { pool, number, .. } = self.slot();
            pool.gate.count(*number, commits as u64);
        }
        self.finish();
        Ok(())
    }

    pub(crate) async fn rollback(mut self) {
        if self.script("rollback").await.is_ok() {
            self.finish();
        }
    }

    pub(crate) fn connection(&mut self) -> &mut PgConnection {
        let open = self.slot().open.as_mut();
        &mut open.expect("a transaction ends with its first failure").connection
    }

    pub(super) fn of(slot: Slot) -> Self {
        Self {
            slot: Some(slot),
            is_unfinished: false,
            scope: Scope::Transaction,
            committing: None,
            place: None,
        }
    }

    pub(super) fn finish(mut self) {
        self.is_unfinished = false;
    }

    /// Checks out a connection, after waiting at the failover gate and in the fair queue. Also returns whether it was already open.
    async fn take(pool: &Arc<Pool>, turns: &Turns, scope: Scope) -> Result<(Self, bool), StoreError> {
        loop {
            // Nobody waits at the gate with a connection, which the inspection may need.
            pool.gate.pass().await?;
            let mut place = turns.take().await?;
            let (slot, was_open) = pool.take_open().await?;
            if pool.gate.admits() {
                place.start_charging();
                let mut checkout = Self::of(slot);
                (checkout.place, checkout.scope) = (Some(place), scope);
                return Ok((checkout, was_open));
            }
        }
    }

    /// Checks out a connection and sends a first query, which must have no side effects. If the server has closed that connection
    /// meanwhile, it retries on another. This saves the round trip of a ping.
    async fn first<Q>(
        pool: &Arc<Pool>,
        turns: &Turns,
        scope: Scope,
        query: impl Fn() -> Q,
    ) -> Result<(Self, Vec<PgRow>), StoreError>
    where
        Q: Execute<'static, Postgres> + 'static,
    {
        let mut spare = pool.size;
        loop {
            let (mut checkout, was_open) = Self::take(pool, turns, scope).await?;
            match checkout.send(query()).await {
                Err(_) if was_open && spare > 0 && checkout.slot().open.is_none() => spare -= 1,
                answer => return Ok((checkout, answer?.0)),
            }
        }
    }

    async fn prepare_to_commit(&mut self) -> Result<(), StoreError> {
        let Slot { pool, open, .. } = self.slot();
        let permit = recovery::right_to_commit(pool).await?;
        if !pool.gate.admits() || open.as_ref().is_some_and(|open| open.round != pool.gate.round()) {
            return Err(StoreError::away("has changed during a transaction"));
        }
        let process = open.as_ref().map(|open| open.process);
        self.committing = process.map(|process| Committing {
            process,
            _right: permit,
        });
        Ok(())
    }

    async fn send(&mut self, query: impl Execute<'static, Postgres> + 'static) -> Result<Answer, StoreError> {
        self.is_unfinished = true;
        let Slot { pool, open, .. } = self.slot();
        let open = open
            .as_mut()
            .ok_or_else(|| StoreError::away("has closed the connection"))?;
        open.used = Instant::now();
        let (mut parts, mut answer) = (open.connection.fetch_many(query), Answer::default());
        let error = loop {
            match parts.try_next().await {
                Ok(Some(Either::Left(done))) => answer.1 += done.rows_affected(),
                Ok(Some(Either::Right(row))) => answer.0.push(row),
                Ok(None) => {
                    pool.note_answer(open.used.elapsed());
                    progress();
                    return Ok(answer);
                }
                Err(error) => break error,
            }
        };
        drop(parts);
        Err(self.failed(error))
    }

    fn failed(&mut self, error: sqlx::Error) -> StoreError {
        let code = error.as_database_error().and_then(|error| error.code());
        let (code, error) = (code.map(String::from), StoreError::from(error));
        let Slot { pool, open, .. } = self.slot();
        match code.as_deref() {
            Some(MARK_BEHIND) => pool.gate.doubt(),
            // A table is missing, as while a dump is restored.
            Some("42P01") => pool.gate.ring(),
            // The server lacks space or memory, and a new connection would only cost more.
            Some("53100" | "53200") => {}
            // It is broken, or its server takes no writes any more. A new one may reach a better server.
            _ if error.is_unavailable() && !error.is_about_request() => {
                *open = None;
                pool.gate.ring();
            }
            _ => {}
        }
        // The errors of poolers and proxies, of class 08 or without a meaning, do not say that the server has ended the commit.
        let is_of_server = |code: String| !code.starts_with("08") && class::of_postgres(&code) != Class::Unexplained;
        if code.is_some_and(is_of_server) {
            self.committing = None;
        }
        error
    }

    fn slot(&mut self) -> &mut Slot {
        self.slot.as_mut().expect("held until dropped")
    }
}

impl Drop for Checkout {
    fn drop(&mut self) {
        if let Some(slot) = self.slot.take().filter(|_| self.is_unfinished) {
            recovery::begin(slot, self.scope, self.committing.take());
        }
    }
}

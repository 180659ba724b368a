//! The layer between our statements and the two databases: a statement in both dialects, arguments, rows, and a
//! transaction that is safe to drop at any point.
//!
//! The statements themselves are in the files of their subjects. Both databases accept `$1`, so one text often serves
//! both. A transaction that is dropped half way is rolled back before anybody else gets its connection.

use std::sync::Arc;
use std::time::Duration;

use rookery_base::share::{Lane, Place, in_lane};
use rookery_boxed::boxed;
use serde::{Deserialize, Serialize, Serializer};
use sqlx::postgres::{PgArguments, PgRow};
use sqlx::sqlite::{SqliteArguments, SqliteRow};
use sqlx::{Arguments, Connection as _, Decode, Postgres, Row as _, Sqlite, SqliteConnection, SqlitePool, Type};
use tokio::sync::{Mutex, OwnedMutexGuard, Semaphore, SemaphorePermit};

use super::StoreError;
use super::gate::{Counting, Gate};
use super::job_bell::{JobBell, JobHub};
use super::pool::{Checkout, Pool, Sessions, timeouts};
use super::turns::{SqliteTurns, Turns};

/// An open database.
pub enum Database {
    /// A SQLite file. All writes use one connection, so that this process's writers wait in our fair queue and not in SQLite's busy
    /// handler, which sleeps. Readers never wait for that connection.
    Sqlite {
        write: Arc<Mutex<SqliteConnection>>,
        read: SqlitePool,
        turns: SqliteTurns,
        jobs: Arc<JobHub>,
    },
    Postgres(Server),
}

/// A PostgreSQL server, or a pooler in front of one.
pub struct Server {
    pub(crate) pool: Arc<Pool>,
    /// Limits how many connections may transfer a whole WebAssembly component at a time.
    pub large: Semaphore,
    pub turns: Turns,
    pub jobs: Arc<JobHub>,
}

/// Runs the database requests that the node's lease needs, with top priority. A flood of others must not make them wait for a connection.
pub async fn urgently<T>(work: impl Future<Output = T>) -> T {
    in_lane(Lane::Lease, work).await
}

/// Longer timeouts for statements that transfer a whole WebAssembly component. The server counts the time to send a result as part of the
/// statement, and the time to receive a statement as idle.
const LONG_TIMEOUTS: Sql = Sql {
    sqlite: "select 1",
    postgres: timeouts!("set local", "30s", "30s"),
};

const NORMAL_TIMEOUTS: Sql = Sql {
    sqlite: "select 1",
    postgres: timeouts!("set local", "2s", "3s"),
};

/// One statement in both dialects.
#[derive(Clone, Copy)]
pub struct Sql {
    pub sqlite: &'static str,
    pub postgres: &'static str,
}

impl Sql {
    /// A statement that is the same in both dialects.
    pub const fn both(text: &'static str) -> Self {
        Self {
            sqlite: text,
            postgres: text,
        }
    }
}

/// A bound argument. Null values keep their type, because PostgreSQL needs it.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Arg {
    Int(Option<i64>),
    Text(Option<String>),
    Blob(Option<Vec<u8>>),
}

impl Arg {
    /// Encodes `items` as one JSON array argument, for a statement that handles many rows.
    pub fn list(items: impl IntoIterator<Item: Serialize>) -> Self {
        let mut text = serde_json::Serializer::new(Vec::new());
        text.collect_seq(items).expect("plain values");
        String::from_utf8(text.into_inner()).expect("JSON is UTF-8").into()
    }
}

macro_rules! arg_from {
    ($($type:ty => |$value:ident| $arg:expr;)*) => {
        $(impl From<$type> for Arg {
            fn from($value: $type) -> Self {
                $arg
            }
        })*
    };
}

arg_from! {
    i64 => |value| Self::Int(Some(value));
    // Our unsigned numbers stay below 2^63 (generations are milliseconds, epochs are counters). A seed is stored by its bits.
    u64 => |value| Self::Int(Some(value as i64));
    u32 => |value| Self::Int(Some(value.into()));
    Option<i64> => |value| Self::Int(value);
    Option<u64> => |value| Self::Int(value.map(|value| value as i64));
    String => |value| Self::Text(Some(value));
    &str => |value| Self::Text(Some(value.to_owned()));
    Option<String> => |value| Self::Text(value);
    Option<&str> => |value| Self::Text(value.map(str::to_owned));
    Vec<u8> => |value| Self::Blob(Some(value));
    Option<Vec<u8>> => |value| Self::Blob(value);
}

/// The arguments of a statement, each converted by its `From`.
#[macro_export]
macro_rules! args {
    ($($value:expr),* $(,)?) => { vec![$($crate::sql::Arg::from($value)),*] };
}
pub use args;

/// One row of a result.
pub enum Row {
    Sqlite(SqliteRow),
    Postgres(PgRow),
}

impl Row {
    /// The value of a column. It is a bug or a damaged database if the column is missing or of another type.
    pub fn get<T>(&self, column: &str) -> Result<T, StoreError>
    where
        T: for<'r> Decode<'r, Sqlite> + Type<Sqlite> + for<'r> Decode<'r, Postgres> + Type<Postgres>,
    {
        match self {
            Self::Sqlite(row) => row.try_get(column),
            Self::Postgres(row) => row.try_get(column),
        }
        .map_err(StoreError::from)
    }

    /// A text column, parsed as one of our types.
    pub fn parse<T: std::str::FromStr>(&self, column: &'static str) -> Result<T, StoreError> {
        self.get::<String>(column)?
            .parse()
            .map_err(|_| StoreError::Damaged { column })
    }

    /// A text column that may be null, parsed as one of our types.
    pub fn parse_opt<T: std::str::FromStr>(&self, column: &'static str) -> Result<Option<T>, StoreError> {
        match self.get::<Option<String>>(column)? {
            None => Ok(None),
            Some(text) => text.parse().map(Some).map_err(|_| StoreError::Damaged { column }),
        }
    }

    /// Reads an integer column as an unsigned number.
    pub fn unsigned(&self, column: &str) -> Result<u64, StoreError> {
        Ok(self.get::<i64>(column)? as u64)
    }

    /// Reads a nullable integer column as an unsigned number.
    pub fn unsigned_opt(&self, column: &str) -> Result<Option<u64>, StoreError> {
        Ok(self.get::<Option<i64>>(column)?.map(|number| number as u64))
    }
}

fn sqlite_arguments(args: Vec<Arg>) -> Result<SqliteArguments, StoreError> {
    let mut bound = SqliteArguments::default();
    for arg in args {
        match arg {
            Arg::Int(value) => bound.add(value),
            Arg::Text(value) => bound.add(value),
            Arg::Blob(value) => bound.add(value),
        }
        .map_err(sqlx::Error::Encode)?;
    }
    Ok(bound)
}

fn postgres_arguments(args: Vec<Arg>) -> Result<PgArguments, StoreError> {
    let mut bound = PgArguments::default();
    for arg in args {
        match arg {
            Arg::Int(value) => bound.add(value),
            Arg::Text(value) => bound.add(value),
            Arg::Blob(value) => bound.add(value),
        }
        .map_err(sqlx::Error::Encode)?;
    }
    Ok(bound)
}

/// SQLite's writing connection. It is rolled back if it is dropped within a transaction.
struct Writer {
    guard: Option<OwnedMutexGuard<SqliteConnection>>,
    open: bool,
    place: Place,
}

impl Writer {
    fn connection(&mut self) -> &mut SqliteConnection {
        self.guard.as_mut().expect("held until dropped")
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        let Some(mut guard) = self.guard.take().filter(|_| self.open) else {
            return;
        };
        // The next writer waits for the guard, and so for the rollback. Without a runtime the process is ending, and
        // SQLite rolls back by itself.
        if let Ok(runtime) = tokio::runtime::Handle::try_current() {
            runtime.spawn(async move {
                if let Err(error) = sqlx::raw_sql("rollback").execute(&mut *guard).await {
                    // If the commit had succeeded after all, there is nothing to roll back.
                    tracing::debug!(%error, "rollback of a dropped transaction");
                }
            });
        }
    }
}

enum Exchange {
    Sqlite(Writer),
    Postgres(Checkout),
}

/// A writing transaction. Dropping it without [`commit`](Self::commit) rolls it back.
pub struct Transaction(Exchange, JobBell);

/// The connection of a transaction.
pub enum RawConnection<'a> {
    Sqlite(&'a mut SqliteConnection),
    Postgres(&'a mut sqlx::PgConnection),
}

#[boxed]
impl Transaction {
    pub fn bell(&mut self) -> &mut JobBell {
        &mut self.1
    }

    /// The connection, for statements whose text is made at run time. They must not be prepared under a name: there may be a pooler.
    pub fn connection(&mut self) -> RawConnection<'_> {
        match &mut self.0 {
            Exchange::Sqlite(writer) => RawConnection::Sqlite(writer.connection()),
            Exchange::Postgres(checkout) => RawConnection::Postgres(checkout.connection()),
        }
    }

    /// Runs a statement and returns its rows.
    pub async fn rows(&mut self, sql: &Sql, args: Vec<Arg>) -> Result<Vec<Row>, StoreError> {
        match &mut self.0 {
            Exchange::Sqlite(writer) => {
                let query = sqlx::query_with(sql.sqlite, sqlite_arguments(args)?);
                let rows = query.fetch_all(writer.connection()).await?;
                Ok(rows.into_iter().map(Row::Sqlite).collect())
            }
            Exchange::Postgres(checkout) => {
                let (rows, _) = checkout.statement(sql.postgres, postgres_arguments(args)?).await?;
                Ok(rows.into_iter().map(Row::Postgres).collect())
            }
        }
    }

    /// Runs a statement and returns how many rows it has changed.
    pub async fn change(&mut self, sql: &Sql, args: Vec<Arg>) -> Result<u64, StoreError> {
        Ok(match &mut self.0 {
            Exchange::Sqlite(writer) => {
                let query = sqlx::query_with(sql.sqlite, sqlite_arguments(args)?);
                query.execute(writer.connection()).await?.rows_affected()
            }
            Exchange::Postgres(checkout) => checkout.statement(sql.postgres, postgres_arguments(args)?).await?.1,
        })
    }

    /// Runs a statement and returns its first row.
    pub async fn row(&mut self, sql: &Sql, args: Vec<Arg>) -> Result<Option<Row>, StoreError> {
        Ok(self.rows(sql, args).await?.into_iter().next())
    }

    /// Runs several statements without arguments in this transaction.
    pub async fn script(&mut self, sql: &Sql) -> Result<(), StoreError> {
        match &mut self.0 {
            Exchange::Sqlite(writer) => sqlx::raw_sql(sql.sqlite)
                .execute(writer.connection())
                .await
                .map(|_| ())?,
            Exchange::Postgres(checkout) => _ = checkout.script(sql.postgres).await?,
        }
        Ok(())
    }

    /// Runs a statement that transfers a whole component. Only this statement gets the long timeouts, so that a process
    /// that is paused later in its transaction blocks others no longer than usual.
    pub async fn large_rows(&mut self, sql: &Sql, args: Vec<Arg>) -> Result<Vec<Row>, StoreError> {
        self.script(&LONG_TIMEOUTS).await?;
        let rows = self.rows(sql, args).await?;
        self.script(&NORMAL_TIMEOUTS).await?;
        Ok(rows)
    }

    /// Commits the transaction. If this fails, it is unknown whether the writes happened.
    pub async fn commit(self) -> Result<(), StoreError> {
        match self.0 {
            Exchange::Sqlite(mut writer) => {
                sqlx::raw_sql("commit").execute(writer.connection()).await?;
                writer.open = false;
                Ok(())
            }
            Exchange::Postgres(checkout) => checkout.commit().await,
        }
    }

    /// Rolls the transaction back, and waits until its locks are released.
    pub async fn rollback(self) {
        match self.0 {
            Exchange::Sqlite(mut writer) => {
                writer.open = sqlx::raw_sql("rollback").execute(writer.connection()).await.is_err();
            }
            Exchange::Postgres(checkout) => checkout.rollback().await,
        }
    }
}

#[boxed]
impl Database {
    pub fn jobs(&self) -> &Arc<JobHub> {
        match self {
            Self::Sqlite { jobs, .. } | Self::Postgres(Server { jobs, .. }) => jobs,
        }
    }

    /// The time of a round trip to the database.
    pub fn distance(&self) -> Duration {
        match self {
            Self::Sqlite { .. } => Duration::ZERO,
            Self::Postgres(server) => server.pool.distance(),
        }
    }

    /// The gate that blocks statements during a failover. `None` for SQLite, which has no failover.
    pub fn gate(&self) -> Option<&Gate> {
        match self {
            Self::Sqlite { .. } => None,
            Self::Postgres(server) => Some(&server.pool.gate),
        }
    }

    /// The host of PostgreSQL that serves now.
    pub fn host(&self) -> Option<String> {
        match self {
            Self::Sqlite { .. } => None,
            Self::Postgres(server) => Some(server.pool.hosts.place(server.pool.hosts.current())),
        }
    }

    /// Begins a writing transaction. On SQLite it has the write lock from the start.
    pub async fn begin(&self) -> Result<Transaction, StoreError> {
        match self {
            Self::Sqlite { write, turns, .. } => {
                let place = turns.write.take().await?;
                let guard = write.clone().lock_owned().await;
                let mut writer = Writer {
                    guard: Some(guard),
                    open: true,
                    place,
                };
                if let Err(error) = sqlx::raw_sql("begin immediate").execute(writer.connection()).await {
                    writer.open = false;
                    return Err(error.into());
                }
                writer.place.start_charging();
                Ok(Transaction(Exchange::Sqlite(writer), JobBell::new(self.jobs())))
            }
            Self::Postgres(server) => {
                let checkout = Checkout::begin(&server.pool, &server.turns).await?;
                Ok(Transaction(Exchange::Postgres(checkout), JobBell::new(self.jobs())))
            }
        }
    }

    /// Runs one reading statement outside of a transaction.
    pub async fn rows(&self, sql: &Sql, args: Vec<Arg>) -> Result<Vec<Row>, StoreError> {
        match self {
            Self::Sqlite { read, turns, .. } => {
                let mut place = turns.read.take().await?;
                place.start_charging();
                let query = sqlx::query_with(sql.sqlite, sqlite_arguments(args)?);
                let rows = query.fetch_all(read).await?;
                Ok(rows.into_iter().map(Row::Sqlite).collect())
            }
            Self::Postgres(server) if server.pool.sessions == Sessions::Pooled => {
                let mut transaction = self.begin().await?;
                let rows = transaction.rows(sql, args).await;
                transaction.rollback().await;
                rows
            }
            Self::Postgres(Server { pool, turns, .. }) => {
                let rows = Checkout::read(pool, turns, sql.postgres, postgres_arguments(args)?).await?;
                Ok(rows.into_iter().map(Row::Postgres).collect())
            }
        }
    }

    /// Runs one writing statement, if possible without `begin` and `commit`. It then holds no lock during a network round trip.
    pub async fn write_alone(&self, sql: &Sql, args: Vec<Arg>, counting: Counting) -> Result<Vec<Row>, StoreError> {
        match self {
            Self::Postgres(Server { pool, turns, .. }) if pool.sessions == Sessions::Dedicated => {
                let rows = Checkout::write(pool, turns, (sql.postgres, counting), postgres_arguments(args)?).await?;
                Ok(rows.into_iter().map(Row::Postgres).collect())
            }
            Self::Postgres(_) | Self::Sqlite { .. } => {
                transact(self, async |transaction| transaction.rows(sql, args).await).await
            }
        }
    }

    /// Waits until another connection may transfer a whole component. On SQLite components are read from the disk and nobody waits.
    pub async fn large_permit(&self) -> Option<SemaphorePermit<'_>> {
        match self {
            Self::Sqlite { .. } => None,
            Self::Postgres(server) => server.large.acquire().await.ok(),
        }
    }

    /// Runs one reading statement whose result contains a whole component.
    pub async fn large_rows(&self, sql: &Sql, args: Vec<Arg>) -> Result<Vec<Row>, StoreError> {
        match self {
            // A transaction would block the only writer.
            Self::Sqlite { .. } => self.rows(sql, args).await,
            Self::Postgres(_) => transact(self, async |transaction| transaction.large_rows(sql, args).await).await,
        }
    }

    /// Closes the pool. SQLite's write connection stays open until the `Database` is dropped, except on platforms where an open file keeps
    /// its folder from being removed.
    pub async fn close(&self) {
        match self {
            Self::Sqlite { read, write, .. } => {
                read.close().await;
                if !rookery_platform::paths::can_remove_open_files()
                    && let Ok(mut writer) = write.try_lock()
                    && let Ok(empty) = SqliteConnection::connect("sqlite::memory:").await
                {
                    let _ = std::mem::replace(&mut *writer, empty).close().await;
                }
            }
            Self::Postgres(server) => server.pool.close().await,
        }
    }
}

/// Runs `work` in a transaction: everything or nothing is written.
pub async fn transact<T, F>(database: &Database, work: F) -> Result<T, StoreError>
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
            transaction.rollback().await;
            Err(error)
        }
    }
}

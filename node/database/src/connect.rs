//! Opens a database by its URL. SQLite is here, PostgreSQL in `connect/postgres.rs`.
//!
//! The settings ensure that a paused process does not block others for long: PostgreSQL ends its statements and
//! transactions, and on SQLite a writer waits at most five seconds for another process.

mod advice;
mod postgres;
mod visit;

use std::fs::{File, OpenOptions, TryLockError};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use rookery_boxed::boxed;
use rookery_config::PostgresHosts;
use rookery_platform::ownership;
use sqlx::sqlite::{SqliteConnectOptions, SqliteJournalMode, SqlitePoolOptions, SqliteSynchronous};
use sqlx::{ConnectOptions, Connection};
use tokio::sync::Mutex;
use tokio::time::Instant;

pub(crate) use self::advice::may_pass;
pub(crate) use self::postgres::target::Target;
pub use self::postgres::{TOO_FEW_CONNECTIONS, TOO_FEW_CONNECTIONS_REMEDY};
pub use self::visit::{ServerFacts, Visit};
use super::error::{Outage, StoreError};
use super::sql::Database;
use super::turns::SqliteTurns;
use super::{Observe, migrate};

/// How long a SQLite writer waits for another process.
const BUSY_TIMEOUT: Duration = Duration::from_secs(5);

/// The number of read connections to a SQLite file. Each is a thread. Four of them serve players.
const SQLITE_READERS: u32 = 6;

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

/// What opening a database does to its tables.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Schema {
    /// Creates the tables in an empty database. An older schema is left for [`migrate::run`] to upgrade.
    Create,
    Leave,
}

/// The database that a URL names: a SQLite file or PostgreSQL hosts.
enum Place {
    Sqlite(PathBuf),
    Postgres { targets: Vec<Target>, needs_writes: bool },
}

impl Place {
    fn of(url: &str) -> Result<Self, StoreError> {
        // The URL is not repeated in an error, as it may contain a password.
        let fault = |problem: &str| StoreError::Url {
            problem: problem.into(),
        };
        let (scheme, rest) = url.split_once("://").unwrap_or_default();
        match scheme.to_ascii_lowercase().as_str() {
            "sqlite" if rest.is_empty() || rest.contains('?') || rest == ":memory:" => Err(fault(
                "sqlite:// takes the path of a file and nothing else, as in sqlite://rookery-data/rookery.db",
            )),
            "sqlite" => Ok(Self::Sqlite(rookery_platform::paths::of_url(rest).into())),
            "postgres" | "postgresql" => {
                let PostgresHosts { urls, needs_writes } = PostgresHosts::of(url).map_err(|problem| fault(&problem))?;
                let targets = urls
                    .iter()
                    .map(|host| Target::of_url(host, url))
                    .collect::<Result<_, _>>()?;
                Ok(Self::Postgres { targets, needs_writes })
            }
            _ => Err(fault("must begin with sqlite:// or postgres://")),
        }
    }
}

/// Checks a URL and the files that it names, without connecting.
pub fn check_url(url: &str) -> Result<(), StoreError> {
    Place::of(url).map(drop)
}

/// Opens the database. While it cannot be reached, this is retried until `reach_within` has passed.
#[boxed]
pub async fn open(url: &str, options: &StoreOptions, schema: Schema) -> Result<Database, StoreError> {
    let until = Instant::now() + options.reach_within;
    match Place::of(url)? {
        Place::Sqlite(path) => open_sqlite(path, schema, until).await,
        Place::Postgres { targets, needs_writes } => {
            postgres::open(targets, needs_writes, options, schema, until).await
        }
    }
}

fn sqlite_unreachable(path: &Path, cause: Outage) -> StoreError {
    StoreError::Unreachable {
        place: path.display().to_string(),
        remedy: "the file and its directory must be on a local disk and writable, and no process may hold them",
        cause,
    }
}

async fn open_sqlite(path: PathBuf, schema: Schema, until: Instant) -> Result<Database, StoreError> {
    let unreachable = |cause| sqlite_unreachable(&path, cause);

    // The lock is held until the file is in WAL mode and has tables. Neither SQLite (for the mode) nor sqlx (for
    // migrations) handles several processes that start at once.
    let lock = lock_file(&path, until).await.map_err(unreachable)?;
    if let Err(error) = keep_private(&path) {
        tracing::warn!(path = %path.display(), %error, "cannot close the database to other users");
    }
    let opening = async {
        let options = SqliteConnectOptions::new()
            .filename(&path)
            .create_if_missing(true)
            .foreign_keys(true)
            .busy_timeout(BUSY_TIMEOUT)
            .journal_mode(SqliteJournalMode::Wal)
            // With `Normal`, a power cut takes back commits that were confirmed.
            .synchronous(SqliteSynchronous::Full)
            .disable_statement_logging();
        // The journal of a statement that changes many rows would go to a file. Groups of writes change the same pages of indexes again
        // and again: these stay in the cache (8 MiB), and are copied from the log once for every 16 MiB.
        let writing = options
            .clone()
            .pragma("temp_store", "memory")
            .pragma("cache_size", "-8192")
            .pragma("wal_autocheckpoint", "4096");
        let write = sqlx::SqliteConnection::connect_with(&writing).await?;
        let read = SqlitePoolOptions::new()
            .max_connections(SQLITE_READERS)
            .acquire_timeout(BUSY_TIMEOUT)
            .test_before_acquire(false)
            .idle_timeout(None)
            .max_lifetime(None)
            .connect_with(options.pragma("query_only", "on"))
            .await?;
        let database = Database::Sqlite {
            write: Arc::new(Mutex::new(write)),
            read,
            turns: SqliteTurns::new(SQLITE_READERS),
            jobs: Arc::default(),
        };
        if schema == Schema::Create {
            migrate::create(&database).await?;
        }
        Ok(database)
    };
    let opened = match tokio::time::timeout_at(until, opening).await {
        Ok(opened) => opened,
        Err(_) => Err(StoreError::late("open", BUSY_TIMEOUT)),
    };
    drop(lock);
    opened.map_err(|error| match error {
        StoreError::Unavailable { cause } => unreachable(cause),
        error => error,
    })
}

/// Creates the database as a private file, or closes an existing one to other users. SQLite gives a new log the database's mode.
fn keep_private(database: &Path) -> io::Result<()> {
    if !database.exists() && ownership::create_private(database).is_err() {
        // SQLite meets the same obstacle, and reports it.
        return Ok(());
    }
    let real = database.canonicalize()?.into_os_string();
    for ending in ["", "-wal", "-shm"] {
        let mut file = real.clone();
        file.push(ending);
        ownership::make_private(file.as_ref())?;
    }
    ownership::make_private(&database.with_extension("lock"))
}

/// Locks the lock file beside the database. The lock belongs to the file handle, so it is released when the process dies.
async fn lock_file(database: &Path, until: Instant) -> Result<File, Outage> {
    let path = database.with_extension("lock");
    let fault = |error: io::Error| Outage::File {
        path: path.display().to_string(),
        cause: Arc::new(error),
    };
    if let Some(directory) = database.parent().filter(|directory| !directory.as_os_str().is_empty()) {
        ownership::create_private_directory(directory).map_err(fault)?;
    }
    let file = OpenOptions::new()
        .create(true)
        .truncate(false)
        .write(true)
        .open(&path)
        .map_err(fault)?;
    loop {
        match file.try_lock() {
            Ok(()) => return Ok(file),
            Err(TryLockError::WouldBlock) if Instant::now() < until => {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
            Err(TryLockError::WouldBlock) => return Err(Outage::Locked(path.display().to_string())),
            Err(TryLockError::Error(error)) => return Err(fault(error)),
        }
    }
}

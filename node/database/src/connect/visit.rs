//! Looks at a database without changing it, for `rookery doctor`. No table is migrated, and no file or folder is created.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use futures_util::future::join_all;
use rookery_boxed::boxed;
use sqlx::sqlite::SqliteConnectOptions;
use sqlx::{ConnectOptions, Connection, PgConnection};

use super::advice::advice;
use super::{Place, Target, postgres, sqlite_unreachable};
use crate::error::{Outage, StoreError};
use crate::gate::Gate;
use crate::migrate;
use crate::pool::Sessions;
use crate::pool::hosts::Hosts;
use crate::sql::{Row, Sql};

/// The query for a PostgreSQL server's facts and connection limits. `most` is the lowest limit of the server, the database and the role.
/// `free` is what is left of it, not counting this connection.
const SERVER: &str = "
    with limits (most, used) as (
        select current_setting('max_connections')::bigint - current_setting('superuser_reserved_connections')::bigint,
               (select sum(numbackends)::bigint from pg_stat_database where datname is not null)
        union all select datconnlimit, (select count(*) from pg_stat_activity where datname = current_database())
                  from pg_database where datname = current_database() and datconnlimit >= 0
        union all select rolconnlimit, (select count(*) from pg_stat_activity where usename = session_user)
                  from pg_roles where rolname = session_user and rolconnlimit >= 0 and not rolsuper)
    select min(most) as most, greatest(min(most - used) + 1, 0) as free,
           current_setting('transaction_read_only') = 'off' as is_writable,
           coalesce(has_schema_privilege(current_schema(), 'create'), false) as may_create
    from limits";

const NOW: &str = "select (extract(epoch from clock_timestamp()) * 1000)::bigint as now_ms";

/// How many times the server's clock is read. The reading with the fastest answer is used.
const READINGS: usize = 3;

/// How long the hosts of a list get for their TLS handshakes. It must leave time for the other checks.
const EACH_HOST_WITHIN: Duration = Duration::from_millis(1_500);

/// A read-only look at a database, for `rookery doctor`.
pub struct Visit(Visited);

enum Visited {
    Sqlite(PathBuf),
    Postgres(Hosts, PgConnection),
}

/// Information about a PostgreSQL server, for `rookery doctor`.
#[derive(Debug, Clone, Copy)]
pub struct ServerFacts {
    pub is_writable: bool,
    /// Whether this user may create tables.
    pub may_create: bool,
    /// The time of a round trip.
    pub distance: Duration,
    /// How far the server's clock is ahead of this machine's.
    pub clock_ahead_ms: i64,
    pub connections_max: u64,
    pub connections_free: u64,
}

#[boxed]
impl Visit {
    /// Makes one attempt to connect. It fails with the same errors as a starting node would.
    pub async fn open(url: &str, within: Duration) -> Result<Self, StoreError> {
        let (targets, needs_writes) = match Place::of(url)? {
            Place::Sqlite(path) => return Ok(Self(Visited::Sqlite(path))),
            Place::Postgres { targets, needs_writes } => (targets, needs_writes),
        };
        if targets.len() > 1 {
            join_all(targets.iter().map(check_verified))
                .await
                .into_iter()
                .collect::<Result<(), _>>()?;
        }
        let (place, hosts) = (postgres::place_of(&targets), Hosts::new(targets, needs_writes));
        let gate = Gate::default();
        let reached = tokio::time::timeout(within, hosts.reach(Sessions::Pooled, &gate, Duration::ZERO)).await;
        let cause = match reached.unwrap_or_else(|_| Err(StoreError::late("connecting", within))) {
            Ok(reached) => return Ok(Self(Visited::Postgres(hosts, reached.connection))),
            Err(StoreError::Unavailable { cause }) => cause,
            Err(StoreError::Statement { cause }) => Outage::Database(cause),
            Err(error) => return Err(error),
        };
        let remedy = advice(&cause).remedy;
        Err(StoreError::Unreachable { place, remedy, cause })
    }

    /// The path of the SQLite file, or the PostgreSQL host that answered.
    pub fn place(&self) -> String {
        match &self.0 {
            Visited::Sqlite(path) => path.display().to_string(),
            Visited::Postgres(hosts, _) => hosts.serving().place(),
        }
    }

    /// The path of the SQLite file. `None` for PostgreSQL.
    pub fn file(&self) -> Option<&Path> {
        match &self.0 {
            Visited::Sqlite(path) => Some(path),
            Visited::Postgres(..) => None,
        }
    }

    /// The number of migrations that the database has. Refuses one that needs a newer build.
    pub async fn migrations(&mut self) -> Result<usize, StoreError> {
        migrate::version_seen_by(self).await
    }

    /// Runs a reading statement without arguments. A file that does not exist has no rows.
    pub async fn rows(&mut self, sql: &Sql) -> Result<Vec<Row>, StoreError> {
        match &mut self.0 {
            Visited::Sqlite(path) if matches!(path.try_exists(), Ok(false)) => Ok(Vec::new()),
            Visited::Sqlite(path) => read_file(path, sql.sqlite).await.map_err(|error| match error.into() {
                StoreError::Unavailable { cause } => sqlite_unreachable(path, cause),
                error => error,
            }),
            Visited::Postgres(_, connection) => {
                let rows = sqlx::raw_sql(sql.postgres).fetch_all(connection).await?;
                Ok(rows.into_iter().map(Row::Postgres).collect())
            }
        }
    }

    /// Queries information about the PostgreSQL server. `None` for SQLite.
    pub async fn server(&mut self) -> Result<Option<ServerFacts>, StoreError> {
        let Visited::Postgres(_, connection) = &mut self.0 else {
            return Ok(None);
        };
        let mut fastest = (Duration::MAX, 0);
        for _ in 0..READINGS {
            let asked = Instant::now();
            let theirs_ms: i64 = Row::Postgres(sqlx::raw_sql(NOW).fetch_one(&mut *connection).await?).get("now_ms")?;
            let (took, now) = (asked.elapsed(), SystemTime::now().duration_since(UNIX_EPOCH));
            let ours_ms = now.unwrap_or_default().saturating_sub(took / 2).as_millis() as i64;
            fastest = fastest.min((took, theirs_ms - ours_ms));
        }
        let row = Row::Postgres(sqlx::raw_sql(SERVER).fetch_one(connection).await?);
        Ok(Some(ServerFacts {
            is_writable: row.get("is_writable")?,
            may_create: row.get("may_create")?,
            distance: fastest.0,
            clock_ahead_ms: fastest.1,
            connections_max: row.unsigned("most")?,
            connections_free: row.unsigned("free")?,
        }))
    }

    /// Whether a pooler lends sessions for single transactions. That takes up to thirty round trips.
    pub async fn is_pooled(&mut self) -> Result<bool, StoreError> {
        let Visited::Postgres(hosts, _) = &self.0 else {
            return Ok(false);
        };
        let (sessions, _) = postgres::pooler::detect(hosts.serving().connect().await?, hosts.serving()).await?;
        Ok(sessions == Sessions::Pooled)
    }

    /// Closes the connection cleanly, so that the server does not log a broken connection.
    pub async fn close(self) {
        if let Visited::Postgres(_, connection) = self.0 {
            let _ = connection.close().await;
        }
    }
}

/// Fails if a host of a list would be refused for its TLS. A node meets that refusal only when it needs the host, as in a failover.
async fn check_verified(target: &Target) -> Result<(), StoreError> {
    match tokio::time::timeout(EACH_HOST_WITHIN, target.connect()).await {
        Ok(Ok(connection)) => drop(connection.close().await),
        Ok(Err(StoreError::Unavailable {
            cause: cause @ Outage::Unverified(_),
        })) => {
            let (place, remedy) = (target.place(), advice(&cause).remedy);
            return Err(StoreError::Unreachable { place, remedy, cause });
        }
        Ok(Err(_)) | Err(_) => {}
    }
    Ok(())
}

/// Runs a query on a SQLite file without creating its write-ahead log, which even a reader normally does. If there is no log, no process
/// has the file open, and it is opened as immutable.
async fn read_file(path: &Path, sql: &'static str) -> sqlx::Result<Vec<Row>> {
    let mut log = path.canonicalize()?.into_os_string();
    log.push("-wal");
    let options = SqliteConnectOptions::new().filename(path).read_only(true);
    let options = options.immutable(!Path::new(&log).exists());
    let mut connection = options.disable_statement_logging().connect().await?;
    let rows = sqlx::raw_sql(sql).fetch_all(&mut connection).await;
    connection.close().await?;
    Ok(rows?.into_iter().map(Row::Sqlite).collect())
}

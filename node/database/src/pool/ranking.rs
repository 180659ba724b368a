//! Ranks the hosts of `store.url` that accept writes. A primary that has been replaced keeps working as before, so only a comparison with
//! the other hosts can reveal that.
//!
//! This only steers the pool. The failover gate decides whether a node may write to the server that it reaches, as after any failover.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use rookery_boxed::boxed;
use rookery_protocol::peer::failover::Primary;
use sqlx::{PgConnection, Row};
use tokio::time::timeout;

use super::hosts::{Hosts, Reached, SILENT_FOR, introduction};
use super::{Pool, Sessions};
use crate::StoreError;
use crate::gate::instance;
use crate::sql::{Database, Server};
use crate::timing::progress;

/// The query for a server's system identifier and current timeline. It reads the timeline from the WAL position, because that of the last
/// checkpoint would lag behind a promotion. Some managed servers refuse these functions.
pub const TIMELINE: &str =
    "select system_identifier, left(pg_walfile_name(pg_current_wal_lsn()), 8) as timeline from pg_control_system()";

const CHOSEN: &str = "select max(chosen_at) from lineage";

const UNDEFINED_TABLE: &str = "42P01";

/// How often progress is reported while waiting for an unresponsive host. Without that, a short `store.wait` would fail the node's start.
const PROGRESS_EVERY: Duration = Duration::from_millis(100);

/// Whether the primary `one` outranks `other`. An operator's latest choice wins, or else the later timeline of the same database system.
pub fn outranks(one: &Primary, other: &Primary) -> bool {
    match one.timeline.zip(other.timeline) {
        _ if one.chosen_at_ms != other.chosen_at_ms => one.chosen_at_ms > other.chosen_at_ms,
        Some((one, other)) => one.0 == other.0 && one.1 > other.1,
        None => false,
    }
}

/// Watches one host while the pool uses another, on a connection of its own.
pub struct HostWatch {
    pool: Arc<Pool>,
    host: usize,
    connection: Option<PgConnection>,
}

#[boxed]
impl HostWatch {
    /// Creates a watcher for each PostgreSQL host, if there are several.
    pub fn all_of(database: &Database) -> Vec<Self> {
        let Database::Postgres(Server { pool, .. }) = database else {
            return Vec::new();
        };
        let watch = |host| Self {
            pool: Arc::clone(pool),
            host,
            connection: None,
        };
        let count = pool.hosts.count();
        (0..count).filter(|_| count > 1).map(watch).collect()
    }

    pub fn place(&self) -> String {
        self.pool.hosts.place(self.host)
    }

    /// Returns the watched host's server if it accepts writes and is not the one that the pool uses.
    pub async fn other_primary(&mut self) -> Result<Option<Primary>, StoreError> {
        let (pool, kept) = (&self.pool, self.connection.take());
        if pool.hosts.current() == self.host {
            return Ok(None);
        }
        let asking = async {
            let mut connection = match kept {
                Some(connection) => connection,
                None => pool.hosts.ask(self.host, pool.sessions).await?.connection,
            };
            let row = sqlx::raw_sql(introduction!()).fetch_one(&mut connection).await?;
            let (instance, is_writable): (i64, bool) = (row.try_get(0)?, row.try_get(1)?);
            let primary = match is_writable && instance != pool.gate.instance() {
                true => Some(describe(&mut connection, instance).await?),
                false => None,
            };
            self.connection = Some(connection);
            Ok(primary)
        };
        let answer = timeout(SILENT_FOR, asking).await;
        answer.map_err(|_| StoreError::late("connecting", SILENT_FOR))?
    }

    /// Closes the pool's connections, and has the next ones go to this host's primary.
    pub fn switch_to(&mut self, primary: &Primary) {
        self.connection = None;
        self.pool.hosts.set_current(self.host);
        self.pool.gate.prefer(primary.instance);
    }
}

/// Compares the first host that has answered with the others. Returns the best, and the instances that it outranks.
pub(crate) async fn best_host(hosts: &Hosts, mut best: Reached) -> Result<(Reached, Vec<i64>), StoreError> {
    let (first, first_instance) = (best.host, best.instance);
    let ask = |host| timeout(SILENT_FOR, hosts.ask(host, Sessions::Pooled));
    let mut asking = pin!(join_all((0..hosts.count()).filter(|host| *host != first).map(ask)));
    let answers = loop {
        match timeout(PROGRESS_EVERY, &mut asking).await {
            Ok(answers) => break answers,
            Err(_) => progress(),
        }
    };
    let others = answers.into_iter().flatten().flatten();
    let mut replaced = Vec::new();
    for mut other in others.filter(|other| other.is_writable && other.instance != first_instance) {
        let Ok(Ok(rival)) = timeout(SILENT_FOR, describe(&mut other.connection, other.instance)).await else {
            continue;
        };
        let own = describe(&mut best.connection, best.instance).await?;
        if outranks(&rival, &own) {
            replaced.push(std::mem::replace(&mut best, other).instance);
        } else if outranks(&own, &rival) {
            replaced.push(rival.instance);
        }
    }
    hosts.set_current(best.host);
    Ok((best, replaced))
}

/// Queries a primary's timeline, and when an operator last chose it. A database that is not migrated yet counts as never chosen.
async fn describe(connection: &mut PgConnection, instance: i64) -> Result<Primary, StoreError> {
    let chosen: Option<i64> = match sqlx::raw_sql(CHOSEN).fetch_one(&mut *connection).await {
        Err(sqlx::Error::Database(error)) if error.code().as_deref() == Some(UNDEFINED_TABLE) => None,
        answer => answer?.try_get(0)?,
    };
    let timeline = sqlx::raw_sql(TIMELINE).fetch_one(connection).await;
    let timeline = match timeline.map_err(StoreError::from) {
        Err(error) if error.is_objection() => None,
        answer => Some(answer?),
    };
    Ok(Primary {
        instance,
        timeline: timeline.and_then(|row| {
            Some((
                row.try_get(0).ok()?,
                u32::from_str_radix(row.try_get(1).ok()?, 16).ok()?,
            ))
        }),
        chosen_at_ms: chosen.unwrap_or(0) as u64,
    })
}

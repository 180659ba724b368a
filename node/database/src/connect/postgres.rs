//! Opens PostgreSQL: reads `store.url`, negotiates TLS, finds out whether there is a pooler, and creates the connection pool.
//!
//! Error messages, and whether a retry may help, are in `connect/advice.rs`. The start-up packet contains nothing that
//! poolers refuse; settings are sent once the connection is open.

mod addresses;
pub(super) mod pooler;
mod public;
pub(super) mod target;

use std::time::Duration;

use rookery_base::standstill;
use tokio::sync::Semaphore;
use tokio::time::Instant;

use self::target::Target;
use super::Schema;
use super::advice::{Advice, advice};
use crate::error::{Outage, StoreError};
use crate::gate::Gate;
use crate::pool::hosts::Hosts;
use crate::pool::{Pool, Sessions, ranking};
use crate::sql::{Database, Server, Sql, args};
use crate::timing::while_progressing;
use crate::turns::Turns;
use crate::{StoreOptions, migrate};

/// The initial delay between attempts to connect. It is short because most databases that do not answer are about to start.
const RETRY_EVERY: Duration = Duration::from_millis(250);
const RETRY_EVERY_MAX: Duration = Duration::from_secs(2);

/// The timeout of the first attempt to connect and create the tables, as an answer can be lost. It then doubles, for a slow database.
const FIRST_ATTEMPT_WITHIN: Duration = Duration::from_secs(15);

/// The timeout of each attempt to connect. Creating the tables may take all of the remaining time.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(8);

/// How often a node logs that it is still waiting for its database.
const LOG_EVERY: Duration = Duration::from_secs(15);

/// When the cluster's connections are estimated, a node counts as running if it renewed its lease within this time.
const NODE_ALIVE_MS: i64 = 30_000;

/// At most one in this many connections may be transferring a whole WebAssembly component at a time.
const LARGE_SHARE: u32 = 4;

pub const TOO_FEW_CONNECTIONS: &str = "the nodes may want more connections than the database gives";
pub const TOO_FEW_CONNECTIONS_REMEDY: &str =
    "lower store.connections, raise max_connections, or put a pooler in between";

/// Opens the database. Retries until `until` as long as waiting may help.
pub(super) async fn open(
    targets: Vec<Target>,
    needs_writes: bool,
    options: &StoreOptions,
    schema: Schema,
    mut until: Instant,
) -> Result<Database, StoreError> {
    let place = place_of(&targets);
    let (mut pause, mut logged, mut last) = (RETRY_EVERY, None::<Instant>, None);
    let mut within = FIRST_ATTEMPT_WITHIN;
    loop {
        let deadline = until.min(Instant::now() + within);
        let attempt = Box::pin(attempt(Hosts::new(targets.clone(), needs_writes), options, schema));
        let attempt = while_progressing(deadline.saturating_duration_since(Instant::now()), attempt);
        let (attempted, stood_still) = standstill::during(attempt).await;
        until += stood_still;
        let cause = match attempted {
            Some(Ok(database)) => return Ok(database),
            Some(Err(StoreError::Unavailable { cause })) => cause,
            Some(Err(StoreError::Statement { cause })) => Outage::Database(cause),
            Some(Err(error)) => return Err(error),
            None if deadline < until => {
                let deadline = within;
                within *= 2;
                Outage::Late {
                    operation: "migrating",
                    deadline,
                }
            }
            None => last.take().unwrap_or(Outage::Late {
                operation: "connecting",
                deadline: options.reach_within,
            }),
        };
        let Advice { remedy, retry_helps } = advice(&cause);
        if !retry_helps || Instant::now() + pause >= until {
            return Err(StoreError::Unreachable { place, remedy, cause });
        }
        if logged.is_none_or(|logged| logged.elapsed() >= LOG_EVERY) {
            logged = Some(Instant::now());
            let left_s = until.saturating_duration_since(Instant::now()).as_secs();
            let error = &cause as &dyn std::error::Error;
            tracing::warn!(%place, error, remedy, left_s, "waiting for the database");
        }
        until += standstill::during(tokio::time::sleep(pause)).await.1;
        pause = (pause * 2).min(RETRY_EVERY_MAX);
        last = Some(cause);
    }
}

pub(super) fn place_of(targets: &[Target]) -> String {
    Vec::from_iter(targets.iter().map(Target::place)).join(", ")
}

async fn attempt(hosts: Hosts, options: &StoreOptions, schema: Schema) -> Result<Database, StoreError> {
    // Nothing may be set in a session before it is known to be ours.
    let gate = Gate::default();
    let first = tokio::time::timeout(CONNECT_TIMEOUT, hosts.reach(Sessions::Pooled, &gate, Duration::ZERO)).await;
    let first = first.map_err(|_| StoreError::late("connecting", CONNECT_TIMEOUT))??;
    let (best, replaced) = ranking::best_host(&hosts, first).await?;
    let (sessions, distance) = pooler::detect(best.connection, hosts.serving()).await?;
    if sessions == Sessions::Pooled {
        tracing::info!("the database is behind a pooler that lends sessions for single transactions");
    }
    let pool = Pool::new(hosts, sessions, options.connections as usize, distance);
    replaced.into_iter().for_each(|instance| pool.gate.shun(instance));
    let database = Database::Postgres(Server {
        pool,
        large: Semaphore::new((options.connections / LARGE_SHARE).max(1) as usize),
        turns: Turns::new(options.connections),
        jobs: Default::default(),
    });
    if schema == Schema::Leave {
        return Ok(database);
    }
    migrate::create(&database).await?;
    if sessions == Sessions::Dedicated {
        warn_of_too_few_connections(&database, options.connections).await;
    }
    Ok(database)
}

/// Warns if all nodes together may need more connections than the server allows. The node starts anyway, because
/// connections are opened only when they are needed.
async fn warn_of_too_few_connections(database: &Database, connections: u32) {
    const COUNT: Sql = Sql {
        sqlite: "select 0 as most, 0 as nodes",
        postgres: "select current_setting('max_connections')::bigint
                          - current_setting('superuser_reserved_connections')::bigint as most,
                          (select count(*) from nodes where renewed_at > (select now_ms from clock) - $1) as nodes",
    };
    let Ok(rows) = database.rows(&COUNT, args![NODE_ALIVE_MS]).await else {
        return;
    };
    let count = |column| rows.first().and_then(|row| row.unsigned(column).ok()).unwrap_or(0);
    // This node is not counted yet, or is counted by its previous life.
    let (most, nodes) = (count("most"), count("nodes").max(1));
    let wanted = nodes * u64::from(connections);
    if wanted > most {
        tracing::warn!(
            most,
            nodes,
            wanted,
            "{TOO_FEW_CONNECTIONS}: {TOO_FEW_CONNECTIONS_REMEDY}"
        );
    }
}

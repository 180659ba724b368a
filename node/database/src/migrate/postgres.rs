//! Builds and drops indexes on PostgreSQL without keeping writers out.
//!
//! `create index concurrently` runs outside of a transaction, so the catalogue says how far it is. The server goes on building for a
//! process that was killed, and its successor waits for that. A build that failed leaves an invalid index, which is dropped and built again.

use std::time::Duration;

use tokio::time::Instant;

use super::link::literal;
use super::status::Status;
use super::step::Index;
use super::work::{Change, Shortcuts, Work};
use crate::sql::{Database, Sql, args};
use crate::{StoreError, deadline, timed};

/// The query that describes the process which is building an index on a table, or holds the same lock on it. Autovacuum is left out: it has
/// no user, and yields its lock.
const BUILDER: Sql = Sql::both(
    "select case
         when p.phase is null then 'waiting for process ' || l.pid || ' of PostgreSQL, which works on ' || $1
         when p.current_locker_pid <> 0 then 'waiting for the transaction of process ' || p.current_locker_pid || ' of PostgreSQL'
         when p.tuples_total > 0 then p.phase || ', ' || 100 * p.tuples_done / p.tuples_total || ' %'
         when p.blocks_total > 0 then p.phase || ', ' || 100 * p.blocks_done / p.blocks_total || ' %'
         else p.phase end as doing
     from pg_locks l join pg_stat_activity a on a.pid = l.pid left join pg_stat_progress_create_index p on p.pid = l.pid
     where l.relation = to_regclass($1) and l.mode = 'ShareUpdateExclusiveLock' and a.datname = current_database()
         and a.usesysid is not null
     order by p.phase is null, l.granted desc limit 1",
);

const LOOK_EVERY: Duration = Duration::from_millis(500);

/// If no server process has been seen building the index for this long, the statement or its answer counts as lost.
const LOST_AFTER: Duration = Duration::from_secs(30);

pub(super) async fn create_index(work: &mut Work<'_>, sql: &str, index: &Index<'_>) -> Result<(), StoreError> {
    let Index { name, table, .. } = *index;
    let tables = [table];
    let size = format!("pg_relation_size({})", literal(table));
    let (built, valid) = (entry(index), format!("{} and indisvalid", entry(index)));
    if work.shortcuts == Shortcuts::Take && !work.link.finds(&built).await? && work.link.number(&size).await? == 0 {
        return work.finish(Change::of(sql).locking(&tables)).await;
    }
    work.status.begin(format!("building the index {name}"));
    while !work.link.finds(&valid).await? {
        if let Some(doing) = builder(work.database, table).await? {
            work.status.note(doing);
            tokio::time::sleep(LOOK_EVERY).await;
            continue;
        }
        drop_invalid(work, index).await?;
        if work.link.finds(&valid).await? {
            break;
        }
        let concurrently = format!("{} concurrently {name} on {table} {}", index.head, index.definition);
        let built = tokio::select! {
            built = work.link.rows_however_long(&concurrently) => built,
            lost = watch(work.database, table, work.status) => return Err(lost),
        };
        if let Err(error) = built {
            if error.is_lasting() {
                // Nodes would go on keeping it up, and a unique one would refuse their rows.
                drop_invalid(work, index).await?;
            }
            return Err(error);
        }
    }
    work.finish(Change::of("").provided(&format!("exists ({valid})"))).await
}

pub(super) async fn drop_index(work: &mut Work<'_>, sql: &str, name: &str) -> Result<(), StoreError> {
    let name = literal(name);
    let table = format!("select indrelid::regclass::text as text from pg_index where indexrelid = to_regclass({name})");
    let table = work.link.texts(&table).await?.pop();
    work.finish(Change::of(sql).locking(table.as_deref().as_slice())).await
}

/// A query for the index in the catalogue.
fn entry(index: &Index<'_>) -> String {
    let (name, table) = (literal(index.name), literal(index.table));
    format!("select 1 from pg_index where indexrelid = to_regclass({name}) and indrelid = to_regclass({table})")
}

async fn drop_invalid(work: &mut Work<'_>, index: &Index<'_>) -> Result<(), StoreError> {
    if work.link.finds(&format!("{} and not indisvalid", entry(index))).await? {
        let (sql, tables) = (format!("drop index {}", index.name), [index.table]);
        work.commit(Change::of(&sql).locking(&tables), work.position.clone())
            .await?;
    }
    Ok(())
}

async fn builder(database: &Database, table: &str) -> Result<Option<String>, StoreError> {
    let rows = database.rows(&BUILDER, args![table]);
    let rows = timed(None, "migrating", deadline(database), rows).await?;
    rows.first().map(|row| row.get("doing")).transpose()
}

/// Keeps reporting the progress of an index build. Returns an error once no build has been seen for `LOST_AFTER`.
async fn watch(database: &Database, table: &str, status: &Status) -> StoreError {
    let mut seen = Instant::now();
    while seen.elapsed() < LOST_AFTER {
        tokio::time::sleep(LOOK_EVERY).await;
        if let Ok(Some(doing)) = builder(database, table).await {
            status.note(doing);
            seen = Instant::now();
        }
    }
    StoreError::late("an answer about the index", LOST_AFTER)
}

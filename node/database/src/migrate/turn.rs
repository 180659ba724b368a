//! Tracks which process may migrate (has the turn) and how far the migration has come. Both are in the single row of the table `migrating`,
//! which exists only during a migration.
//!
//! The holder increments `renewal` as a heartbeat, and another process takes over when it stops changing. Every transaction of a migration
//! fails unless its process is the holder, so a process that was merely slow repeats nothing. Nothing depends on a session, which a pooler
//! would not keep. No lock is held between transactions, because older nodes take the lock of `meta` when they start.

use std::time::Duration;

use super::link::literal;
use super::outdated::{self, OutdatedNode};
use super::status::Status;
use super::{HAS_TABLE, Migration, has_table, read_meta};
use crate::sql::{Arg, Database, Sql, args, transact};
use crate::{StoreError, deadline, timed};

const TABLE: &str = "migrating";

const CREATE: Sql = Sql::both(
    "create table migrating (
        one       integer primary key,
        holder    bigint not null,
        renewal   bigint not null,
        doing     text not null,
        version   bigint not null,
        step      bigint not null,
        mark      text not null,
        rows_done bigint not null
    );
    insert into migrating values (1, 0, 0, '', 0, 0, '', 0)",
);

const READ: Sql = Sql::both("select holder, renewal, doing, version, step, mark, rows_done from migrating");

const TAKE: Sql =
    Sql::both("update migrating set holder = $1, renewal = $1, version = $2, step = $3, mark = $4, rows_done = $5");

const RENEW: Sql = Sql::both("update migrating set renewal = renewal + 1, doing = $2 where holder = $1");

const RELEASE: Sql = Sql::both("update migrating set holder = 0 where holder = $1");

const RAISE_MIN_BUILD: Sql = Sql::both("update meta set min_build = $1");

const UNFINISHED: Sql = Sql::both("select 1 from migrating, meta where version = schema_version");

const RENEW_EVERY: Duration = Duration::from_secs(1);

/// How far a migration has come.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Position {
    /// The number of migrations that are complete.
    pub(super) version: usize,
    /// The number of the next migration's statements that are complete.
    pub(super) step: usize,
    /// The resume point within the next statement, in a format that depends on the statement. Empty at its start.
    pub(super) mark: String,
    pub(super) rows_done: u64,
}

impl Position {
    pub(super) fn next_step(&self) -> Self {
        Self {
            version: self.version,
            step: self.step + 1,
            ..Self::default()
        }
    }

    pub(super) fn marked(&self, mark: &str) -> Self {
        Self {
            mark: mark.into(),
            ..self.clone()
        }
    }
}

/// A lease on the right to migrate. Each claim gets a new number, which acts as a fencing token.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Turn(u64);

/// What a process has observed that lets it claim the right to migrate even when that right is not simply free.
#[derive(Debug, Default)]
pub(super) struct Claimant {
    /// The migration lease that this process held before, which it may take again.
    pub(super) own: Option<Turn>,
    /// The current holder's heartbeat count, if it has not changed for long enough that this process may take over.
    pub(super) silent: Option<u64>,
    /// The outdated nodes whose lease rows have been unchanged for long enough that they count as stopped.
    pub(super) stopped: Vec<OutdatedNode>,
}

pub(super) enum Claim {
    NothingPending,
    Mine(Turn, Position),
    Theirs {
        renewal: u64,
        doing: String,
    },
    /// The migration was not started, because these nodes of a release that is too old may be running.
    Outdated(Vec<OutdatedNode>),
}

pub(super) async fn claim(
    database: &Database,
    migrations: &[Migration],
    build: u64,
    claimant: &Claimant,
) -> Result<Claim, StoreError> {
    let claiming = transact(database, async |transaction| {
        let meta = read_meta(transaction, build).await?;
        let version = meta.version;
        let pending = migrations.iter().skip(version);
        let Some(min_build) = pending.map(|migration| migration.min_build).max() else {
            return Ok(Claim::NothingPending);
        };
        if min_build > meta.min_build {
            let nodes = outdated::read(transaction).await?;
            if !nodes.iter().all(|node| claimant.stopped.contains(node)) {
                return Ok(Claim::Outdated(nodes));
            }
            // Before the first step, so that no outdated node starts during a long migration.
            transaction.change(&RAISE_MIN_BUILD, args![min_build]).await?;
        }
        if transaction.row(&HAS_TABLE, args![TABLE]).await?.is_none() {
            transaction.script(&CREATE).await?;
        }
        let row = transaction.row(&READ, args![]).await?;
        let row = row.ok_or(StoreError::Damaged { column: "holder" })?;
        let (holder, renewal) = (row.unsigned("holder")?, row.unsigned("renewal")?);
        if holder != 0 && claimant.own != Some(Turn(holder)) && claimant.silent != Some(renewal) {
            let doing = row.get("doing")?;
            return Ok(Claim::Theirs { renewal, doing });
        }
        let mut position = Position {
            version,
            ..Position::default()
        };
        // An older release applies whole migrations, and knows nothing of this row.
        if row.unsigned("version")? == version as u64 {
            position.step = row.unsigned("step")? as usize;
            (position.mark, position.rows_done) = (row.get("mark")?, row.unsigned("rows_done")?);
        }
        let (step, mark) = (position.step as u64, position.mark.as_str());
        let taken = args![renewal + 1, version as u64, step, mark, position.rows_done];
        transaction.change(&TAKE, taken).await?;
        Ok(Claim::Mine(Turn(renewal + 1), position))
    });
    timed(None, "migrating", deadline(database), claiming).await
}

/// Whether a migration has begun and not ended.
pub(crate) async fn is_unfinished(database: &Database) -> Result<bool, StoreError> {
    Ok(has_table(database, TABLE).await? && !database.rows(&UNFINISHED, args![]).await?.is_empty())
}

impl Turn {
    /// Returns the statement with which a transaction advances the migration from one position to another. It fails, by writing a null into
    /// `holder`, if another process has taken over, if an older release has migrated meanwhile, or if `condition` does not hold.
    pub(super) fn advance(self, from: &Position, to: &Position, condition: &str) -> String {
        format!(
            "update migrating set renewal = renewal + 1, version = {}, step = {}, mark = {}, rows_done = {},
                 holder = case when holder = {} and (select schema_version from meta) = {} and {condition} then holder end",
            to.version,
            to.step,
            literal(&to.mark),
            to.rows_done,
            self.0,
            from.version,
        )
    }

    /// Keeps renewing the right to migrate, and returns when another process has taken it over.
    pub(super) async fn keep(self, database: &Database, status: &Status) {
        loop {
            tokio::time::sleep(RENEW_EVERY).await;
            let doing = status.doing().unwrap_or_default();
            // The migration's own statements show whether the database is away.
            if matches!(change(database, &RENEW, args![self.0, doing]).await, Ok(0)) {
                return;
            }
        }
    }

    pub(super) async fn release(self, database: &Database) {
        // If this fails, the next process waits until the turn has been silent.
        let _ = change(database, &RELEASE, args![self.0]).await;
    }
}

async fn change(database: &Database, sql: &Sql, args: Vec<Arg>) -> Result<u64, StoreError> {
    let changing = transact(database, async |transaction| transaction.change(sql, args).await);
    timed(None, "migrating", deadline(database), changing).await
}

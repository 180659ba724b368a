//! Applies migrations to a database that is in use: waits until no other process is migrating, runs the steps, and retries after a failure.
//!
//! There is no limit to how long that takes. Only an unreachable database, or a step that keeps failing, ends it early. It does not begin
//! while nodes that are too old are running.

use std::time::Duration;

use rookery_boxed::boxed;
use tokio::time::Instant;

use super::link::{Link, is_cancelled, is_contention, refusal};
use super::outdated::{RenewalWatch, listed};
use super::status::Status;
use super::step::{Kind, Step, steps};
use super::turn::{Claim, Claimant, Position, claim};
use super::work::{Change, Shortcuts, Work};
use super::{BUILD, MIGRATIONS, Migration, backfill, postgres, sqlite};
use crate::StoreError;
use crate::sql::Database;

/// How long to wait before trying again to become the process that migrates.
const ASK_EVERY: Duration = Duration::from_millis(250);

/// How often a migration step may fail at the same position before the migration is given up.
const ATTEMPTS_MAX: u32 = 3;

/// Runs the pending migrations on a database that is in use.
pub struct Runner<'a> {
    pub migrations: &'a [Migration],
    pub build: u64,
    pub status: &'a Status,
    /// How long the database may be unreachable before the migration fails.
    pub reach_within: Duration,
    /// How long the process that is currently migrating may show no sign of life before this one takes over.
    pub silence: Duration,
    pub shortcuts: Shortcuts,
}

#[boxed]
impl<'a> Runner<'a> {
    /// Returns the runner of this build's migrations.
    pub fn new(status: &'a Status, reach_within: Duration) -> Self {
        Self {
            migrations: MIGRATIONS,
            build: BUILD,
            status,
            reach_within,
            silence: Duration::from_secs(5),
            shortcuts: Shortcuts::Take,
        }
    }

    /// Returns when no migration is pending, whichever process has applied them. The database must already have the first migration.
    pub async fn run(&self, database: &Database) -> Result<(), StoreError> {
        let mut claimant = Claimant::default();
        let ended = tokio::select! {
            ended = self.persist(database, &mut claimant) => ended,
            never = self.status.keep_logging() => match never {},
        };
        // A refusal to begin says all that there is to say.
        if let Err(error) = &ended
            && !matches!(error, StoreError::OutdatedNodes { .. })
        {
            if let Some(turn) = claimant.own {
                turn.release(database).await;
            }
            let remedy = match is_cancelled(error) {
                true => {
                    "behind a pooler, lift the user's statement_timeout, or run `rookery store migrate` without the pooler"
                }
                false => "remove the cause, and start again",
            };
            let (doing, error) = (self.status.doing(), error as &dyn std::error::Error);
            tracing::error!(doing, error, remedy, "the migration has stopped; what is done is kept");
        }
        ended
    }

    async fn persist(&self, database: &Database, claimant: &mut Claimant) -> Result<(), StoreError> {
        let mut away_since = None;
        // The other process's count of renewals and since when it has been that; where this one has failed, and how often.
        let (mut heard, mut failed) = (None::<(u64, Instant)>, (Position::default(), 0));
        let (mut watch, began) = (RenewalWatch::default(), Instant::now());
        loop {
            let silent = heard.filter(|(_, since)| since.elapsed() >= self.silence);
            claimant.silent = silent.map(|(renewal, _)| renewal);
            let outage = match claim(database, self.migrations, self.build, claimant).await {
                Ok(Claim::NothingPending) => return Ok(()),
                Ok(Claim::Outdated(nodes)) => {
                    self.status
                        .wait("waiting to see whether older nodes still run", listed(&nodes));
                    if watch.have_stopped(&nodes, began.elapsed().as_millis() as u64)? {
                        claimant.stopped = nodes;
                    }
                    None
                }
                Ok(Claim::Theirs { renewal, doing }) => {
                    self.status.wait("waiting for another process that migrates", doing);
                    heard = heard
                        .filter(|heard| heard.0 == renewal)
                        .or(Some((renewal, Instant::now())));
                    None
                }
                Ok(Claim::Mine(turn, position)) => {
                    claimant.own = Some(turn);
                    match Link::open(database).await {
                        Ok(link) => {
                            let mut work = Work::new(database, link, self.status, (turn, position), self.shortcuts);
                            tokio::select! {
                                done = self.apply(&mut work) => match done {
                                    Ok(()) => return Ok(()),
                                    Err(error) => count_failure(&mut failed, work.position, error)?,
                                },
                                () = turn.keep(database, self.status) => {}
                            }
                            None
                        }
                        Err(error) => Some(error),
                    }
                }
                Err(error) if is_contention(&error) => {
                    self.status.wait(
                        "waiting for another process that has locked the database",
                        String::new(),
                    );
                    None
                }
                Err(error) => Some(error),
            };
            match outage {
                None => away_since = None,
                Some(error) => {
                    let since = *away_since.get_or_insert_with(|| {
                        tracing::warn!(error = &error as &dyn std::error::Error, "waiting for the database");
                        Instant::now()
                    });
                    if !error.is_unavailable() || since.elapsed() >= self.reach_within {
                        return Err(error);
                    }
                }
            }
            tokio::time::sleep(ASK_EVERY.min(self.silence)).await;
        }
    }

    async fn apply(&self, work: &mut Work<'_>) -> Result<(), StoreError> {
        let (from, to) = (work.position.version, self.migrations.len());
        tracing::info!(from, to, "migrating the database");
        for (migration, number) in self.migrations.iter().zip(1..).skip(from) {
            let script = match work.link.is_sqlite() {
                true => migration.sql.sqlite,
                false => migration.sql.postgres,
            };
            let steps = steps(script).map_err(|error| refusal(error.to_string()))?;
            work.has_company().await?;
            while let Some(step) = steps.get(work.position.step) {
                self.status.begin_step(number, to);
                run_step(work, step).await?;
            }
            let mut record = format!("update meta set schema_version = {number}");
            if number == to {
                record += "; drop table migrating";
            }
            let next = Position {
                version: number,
                ..Position::default()
            };
            work.commit(Change::of(&record), next).await?;
        }
        tracing::info!(from, to, "database migrated");
        Ok(())
    }
}

async fn run_step(work: &mut Work<'_>, Step { sql, kind }: &Step<'_>) -> Result<(), StoreError> {
    let is_sqlite = work.link.is_sqlite();
    match kind {
        Kind::Brief { tables } => work.finish(Change::of(sql).locking(tables)).await,
        Kind::AddColumn { table } if is_sqlite => sqlite::add_column(work, sql, table).await,
        Kind::AddColumn { table } => work.finish(Change::of(sql).locking(&[*table])).await,
        Kind::CreateIndex(index) if is_sqlite => sqlite::create_index(work, sql, index).await,
        Kind::CreateIndex(index) => postgres::create_index(work, sql, index).await,
        Kind::DropIndex { name } if is_sqlite => sqlite::drop_index(work, sql, name).await,
        Kind::DropIndex { name } => postgres::drop_index(work, sql, name).await,
        Kind::Backfill(backfill) => backfill::run(work, backfill).await,
    }
}

/// Counts a failed attempt at this position of a migration. Returns the error if no attempts are left.
fn count_failure(failed: &mut (Position, u32), position: Position, error: StoreError) -> Result<(), StoreError> {
    let attempts = if failed.0 == position { failed.1 + 1 } else { 1 };
    *failed = (position, attempts);
    if attempts >= ATTEMPTS_MAX {
        return Err(error);
    }
    let error = &error as &dyn std::error::Error;
    tracing::warn!(error, "a step of the migration has failed, and is tried again");
    Ok(())
}

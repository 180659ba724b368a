//! Commits: operations on values, counters, scores, relations, inboxes and jobs that take effect together or not at all, and once for
//! each key.
//!
//! Any number of commits share one transaction with a fixed number of statements, and come out as if they were applied one after the
//! other. Each subject locks its rows, works the operations out in memory, and writes what the accepted commits have left. Locks are taken
//! in one order, and sorted within each subject, so two transactions never deadlock: matches, keys, values, counters, scores, relations,
//! channels, jobs.
//!
//! Invariants: a refused commit changes nothing and leaves its keys free. An attempt that was given up may still commit, but it holds its
//! keys until then, so the repeat waits for it and gets its answer. Operations on an erased player succeed and leave nothing, so that
//! the others of a commit still get theirs.

mod commit;
pub(super) mod counters;
mod draft;
pub(super) mod jobs;
mod keys;
mod news;
pub mod op;
pub(super) mod relations;
pub(super) mod scores;
mod values;

use std::collections::BTreeSet;

use rookery_protocol::MatchId;
use serde_json::Value;

pub use self::commit::{Commit, CommitKey, Committed, Op, Receipt, Seen};
use self::counters::Counters;
use self::jobs::Jobs;
use self::keys::Keys;
pub use self::news::News;
pub use self::op::{Json, Rejection};
use self::relations::Relations;
use self::scores::Scores;
use self::values::Values;
use super::batch::Write;
use super::matches::{self, Cas, Finish};
use super::sql::{Arg, Sql, Transaction};
use super::tombstones::Excluded;
use super::{Store, StoreError};

/// Commits that are queued together, with the end of their match if they are its last.
#[derive(Debug)]
pub(super) struct CommitWrite {
    pub(super) end: Option<Box<Finish>>,
    pub(super) commits: Vec<Commit>,
}

/// The answer to a [`CommitWrite`]. It has no commits if the match's end was written before, or is not this owner's to write.
pub(super) type CommitAnswer = (Option<Cas>, Vec<Committed>);

/// Locks and returns the matches that are live under these epochs, each `[match, epoch]`.
const LIVE: Sql = Sql {
    sqlite: "select m.id from json_each($1) as r cross join matches m on m.id = r.value ->> 0
             where m.epoch = r.value ->> 1 and +m.ended_at is null",
    postgres: "select m.id from (select v from jsonb_array_elements($1::jsonb) as a (v) order by v ->> 0) as r,
                   lateral (select id, epoch, ended_at from matches where id = r.v ->> 0 for update) as m
               where m.epoch = (r.v ->> 1)::bigint and m.ended_at is null",
};

impl Store {
    /// Applies a commit, in one transaction with others that wait. After an outage it may have happened: a repeat with one of its keys
    /// finds out.
    pub async fn commit(&self, commit: Commit) -> Result<Committed, StoreError> {
        let (end, commits) = (None, vec![commit]);
        let (_, mut committed) = self.submit_commits(CommitWrite { end, commits }).await?;
        committed.pop().ok_or(StoreError::Damaged { column: "answer" })
    }

    /// Ends a match as [`Store::finish_match`] does, and applies its last commits in the same transaction. A refused commit does not keep
    /// the match from ending. Only the call that ends the match applies the commits and returns their outcomes. May be repeated.
    pub async fn finish_match_with(
        &self,
        finish: Finish,
        commits: Vec<Commit>,
    ) -> Result<(Cas, Vec<Committed>), StoreError> {
        if commits.is_empty() {
            return Ok((self.finish_match(finish).await?, Vec::new()));
        }
        let end = Some(Box::new(finish));
        let (ended, committed) = self.submit_commits(CommitWrite { end, commits }).await?;
        Ok((ended.ok_or(StoreError::Damaged { column: "status" })?, committed))
    }

    async fn submit_commits(&self, write: CommitWrite) -> Result<CommitAnswer, StoreError> {
        self.submit("commit", |reply| Write::Commits(Box::new(write), reply))
            .await
    }
}

/// Applies the group's commits and ends.
pub(super) async fn write(
    transaction: &mut Transaction,
    writes: &[Box<CommitWrite>],
    news: &mut News,
) -> Result<Vec<CommitAnswer>, StoreError> {
    let ends: Vec<Box<Finish>> = writes.iter().filter_map(|write| write.end.clone()).collect();
    let mut live: BTreeSet<MatchId> = BTreeSet::new();
    if !ends.is_empty() {
        let asked = Arg::list(ends.iter().map(|end| (end.id, end.epoch)));
        live.extend(matches::ids(&transaction.rows(&LIVE, vec![asked]).await?)?);
    }
    let counted = |write: &CommitWrite| match &write.end {
        Some(end) if !live.contains(&end.id) => 0,
        Some(_) | None => write.commits.len(),
    };
    let commits: Vec<&Commit> = writes
        .iter()
        .flat_map(|write| &write.commits[..counted(write)])
        .collect();
    let mut committed = apply(transaction, &commits, news).await?.into_iter();
    let mut ended = Vec::new().into_iter();
    if !ends.is_empty() {
        ended = matches::finish(transaction, &ends).await?.into_iter();
    }
    let mut answers = Vec::new();
    for write in writes {
        let end = write.end.as_ref().and_then(|_| ended.next());
        answers.push((end, committed.by_ref().take(counted(write)).collect()));
    }
    Ok(answers)
}

/// Applies commits in their order, and returns the outcome of each.
pub(super) async fn apply(
    transaction: &mut Transaction,
    commits: &[&Commit],
    news: &mut News,
) -> Result<Vec<Committed>, StoreError> {
    let mut keys = Keys::lock(transaction, commits).await?;
    let new: Vec<&Commit> = commits
        .iter()
        .copied()
        .filter(|commit| keys.receipt(commit).is_none())
        .collect();
    let owners = new.iter().flat_map(|commit| commit.owners()).collect();
    let erased = Excluded::erased(transaction, owners).await?;
    let mut subjects = Subjects {
        values: Values::lock(transaction, &new).await?,
        counters: Counters::lock(transaction, &new).await?,
        scores: Scores::lock(transaction, &new).await?,
        relations: Relations::lock(transaction, &new).await?,
        jobs: Jobs::default(),
    };
    let mut outcomes = Vec::new();
    for commit in commits {
        if let Some(receipt) = keys.receipt(commit) {
            outcomes.push(Committed::Repeat(receipt.clone()));
            continue;
        }
        if commit.player.is_some_and(|player| erased.has_player(player)) {
            outcomes.push(Committed::Refused(Rejection::new("erased", "the player is erased")));
            continue;
        }
        outcomes.push(match subjects.try_commit(commit) {
            Ok(results) => {
                subjects.keep(commit);
                keys.take(commit, &results);
                Committed::Applied(results)
            }
            Err(refused) => {
                subjects.undo();
                refused
            }
        });
    }
    keys.write(transaction).await?;
    subjects.values.write(transaction, &erased).await?;
    subjects.counters.write(transaction, &erased).await?;
    subjects.scores.write(transaction, &erased, news).await?;
    subjects.relations.write(transaction, news).await?;
    subjects.jobs.write(transaction).await?;
    Ok(outcomes)
}

/// The locked rows, as the commits so far have left them. Jobs refuse nothing, so they only hear of accepted commits.
struct Subjects {
    values: Values,
    counters: Counters,
    scores: Scores,
    relations: Relations,
    jobs: Jobs,
}

impl Subjects {
    /// Returns the result of each operation. [`Self::keep`] or [`Self::undo`] must follow.
    fn try_commit(&mut self, commit: &Commit) -> Result<Vec<Value>, Committed> {
        let holds = |seen: &&Seen| match seen {
            Seen::Value { key, version } => self.values.version(key) == version.as_deref(),
            Seen::Counter(seen) => self.counters.holds(commit, seen),
            Seen::Score(seen) => self.scores.holds(commit, seen),
        };
        let stale = commit.seen.iter().enumerate().filter(|(_, seen)| !holds(seen));
        let stale: Vec<usize> = stale.map(|(index, _)| index).collect();
        if !stale.is_empty() {
            return Err(Committed::Stale(stale));
        }
        let mut results = Vec::new();
        for (index, op) in commit.ops.iter().enumerate() {
            let result = match op {
                Op::Value(change) => self.values.apply(change),
                Op::Add(add) => self.counters.apply(commit, add),
                Op::Submit(submit) => self.scores.apply(commit, submit),
                Op::Relate(relate) => self.relations.apply(commit, relate),
                Op::Notify(notify) => Ok(self.relations.notify(commit, notify)),
                Op::Enqueue(_) => Ok(Value::Object(Default::default())),
            };
            results.push(result.map_err(|rejection| Committed::Refused(rejection.at(index)))?);
        }
        Ok(results)
    }

    fn keep(&mut self, commit: &Commit) {
        self.values.keep();
        self.counters.keep();
        self.scores.keep();
        self.relations.keep();
        self.jobs.add(commit);
    }

    fn undo(&mut self) {
        self.values.undo();
        self.counters.undo();
        self.scores.undo();
        self.relations.undo();
    }
}

//! Applies commits. A commit is a set of operations on values, counters, scores, relations, inboxes and jobs that takes effect atomically,
//! and at most once per idempotency key.
//!
//! Any number of commits share one transaction with a fixed number of statements, and one more for each list that a function has read. They come out as if they were applied one after the other.
//! The transaction locks their rows, lets `rookery_rules` evaluate the operations in memory, and writes the results of the accepted
//! commits. Locks are taken in one order, and sorted within each subject, so two transactions never deadlock: matches, scopes of lists, keys, accounts of
//! receipts, values, counters, scores, relations, channels, jobs.
//!
//! Invariants: a refused commit changes nothing and leaves its keys free. An attempt that was given up may still commit, but it holds its
//! keys until then, so the retry waits for it and gets its answer. Operations on an erased player succeed and leave nothing, so that the
//! commit still applies to its other players.

pub(super) mod counters;
pub(super) mod jobs;
mod keys;
mod lists;
mod locks;
mod news;
mod receipts;
pub(super) mod scores;

/// Reads and checks the fields of operations and requests, in the format of docs/reference/backend-requests.md.
pub mod op {
    pub use rookery_rules::op::{Json, Rejection, WHOLE_MAX, check_text, op_of, player, read};
}

use std::collections::BTreeSet;

use rookery_boxed::boxed;
use rookery_protocol::MatchId;
use rookery_rules::commit::ReceiptLimit;
pub use rookery_rules::commit::{Commit, CommitKey, Committed, Op, Receipt, Seen};
pub use rookery_rules::op::{Json, Rejection};
use rookery_rules::subjects::Subjects;
use serde::{Deserialize, Serialize};

use self::jobs::Jobs;
use self::keys::Keys;
pub use self::locks::CommitLocks;
pub use self::news::News;
use super::effects::values;
use super::grouped::{Key, Kind, Rank};
use super::matches::{self, Cas, Finish};
use super::relations::draft::SocialDraft;
use super::sql::{Arg, Sql, Transaction, args};
use super::tombstones::Excluded;
use super::values::new_version;
use super::{Store, StoreError};

/// Commits that are queued as one write. If they are a match's final commits, the write also ends the match.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct CommitWrite {
    pub(super) end: Option<Box<Finish>>,
    pub(super) commits: Vec<Commit>,
    /// The error of a final commit of the match that was malformed and could not be parsed.
    pub(super) unread: Option<String>,
}

/// The result of a [`CommitWrite`]. The list of outcomes is empty if the match had already ended, or the writer no longer owns it.
pub(super) type CommitAnswer = (Option<Cas>, Vec<Committed>);

/// Locks the given matches, and returns those that have not ended and still have the given epoch. Each input row is `[match, epoch]`.
const LIVE: Sql = Sql {
    sqlite: "select m.id from json_each($1) as r cross join matches m on m.id = r.value ->> 0
             where m.epoch = r.value ->> 1 and +m.ended_at is null",
    postgres: "select m.id from (select v from jsonb_array_elements($1::jsonb) as a (v) order by v ->> 0) as r,
                   lateral (select id, epoch, ended_at from matches where id = r.v ->> 0 for update) as m
               where m.epoch = (r.v ->> 1)::bigint and m.ended_at is null",
};

/// Marks a match whose last commit was refused with this error. It is rare, so each match has a statement of its own.
const MARK_REFUSED: Sql = Sql::both("update matches set commit_refused = $2 where id = $1");

const GROUPED: Kind<Box<CommitWrite>, CommitAnswer> = Kind {
    operation: "commit",
    rank: Rank::Commits,
    key: |write| write.end.as_ref().map(|end| Key::Match(end.id)),
    apply: |transaction, writes, news| Box::pin(write(transaction, writes, news)),
};

#[boxed]
impl Store {
    /// Applies a commit, in one transaction with other queued commits. After an outage error it may or may not have been applied. A retry
    /// with one of its idempotency keys finds out.
    pub async fn commit(&self, commit: Commit) -> Result<Committed, StoreError> {
        let (end, commits, unread) = (None, vec![commit], None);
        let (_, mut committed) = self.submit_commits(CommitWrite { end, commits, unread }).await?;
        committed.pop().ok_or(StoreError::Damaged { column: "answer" })
    }

    /// Ends a match as [`Store::finish_match`] does, and applies its last commits in the same transaction. A refused commit does not keep
    /// the match from ending, and marks its row. `unread` is the error of a further last commit, which was malformed. Only the call that
    /// ends the match applies the commits and returns their outcomes. May be repeated.
    pub async fn finish_match_marking(
        &self,
        finish: Finish,
        commits: Vec<Commit>,
        unread: Option<String>,
    ) -> Result<(Cas, Vec<Committed>), StoreError> {
        let (id, end) = (finish.id, Some(Box::new(finish)));
        let write = CommitWrite { end, commits, unread };
        let kept = self
            .inner
            .enrolled
            .get()
            .map(|_| rookery_protocol::peer::encode(&write));
        let (ended, committed) = self.submit_commits(write).await?;
        if let (Some(Cas::Done), Some(kept)) = (&ended, kept) {
            self.with_held(|held| held.end(rookery_base::clock::boot_ms(), id, kept));
        }
        Ok((ended.ok_or(StoreError::Damaged { column: "status" })?, committed))
    }

    #[near]
    pub(super) async fn submit_commits(&self, write: CommitWrite) -> Result<CommitAnswer, StoreError> {
        match write.end {
            Some(end) if write.commits.is_empty() && write.unread.is_none() => {
                Ok((Some(self.submit_finish(*end).await?), Vec::new()))
            }
            Some(_) | None => self.submit(&GROUPED, Box::new(write)).await,
        }
    }
}

/// Applies a batch of queued commits, and ends the matches whose final commits are among them.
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
    let mut answers: Vec<CommitAnswer> = Vec::new();
    for write in writes {
        let own: Vec<Committed> = committed.by_ref().take(counted(write)).collect();
        let refused = own.iter().find_map(|committed| match committed {
            Committed::Refused(why) => Some(&why.error),
            Committed::Applied(_) | Committed::Repeat(_) | Committed::Stale(_) => None,
        });
        if let Some(end) = write.end.as_ref().filter(|end| live.contains(&end.id))
            && let Some(error) = refused.or(write.unread.as_ref())
        {
            let args = args![end.id.to_string(), error.as_str()];
            transaction.change(&MARK_REFUSED, args).await?;
        }
        answers.push((None, own));
    }
    if !ends.is_empty() {
        let mut ended = matches::finish(transaction, &ends).await?.into_iter();
        for (write, (end, _)) in writes.iter().zip(&mut answers) {
            *end = write.end.as_ref().and_then(|_| ended.next());
        }
    }
    Ok(answers)
}

/// Applies commits in their order, and returns the outcome of each.
#[boxed]
pub async fn apply(
    transaction: &mut Transaction,
    commits: &[&Commit],
    news: &mut News,
) -> Result<Vec<Committed>, StoreError> {
    lock_for(Purpose::Apply, transaction, commits, news).await
}

/// Why the rows of commits are locked.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    Apply,
    /// Only locks the rows, and changes nothing.
    Hold,
}

async fn lock_for(
    purpose: Purpose,
    transaction: &mut Transaction,
    commits: &[&Commit],
    news: &mut News,
) -> Result<Vec<Committed>, StoreError> {
    let commits = Vec::from_iter(commits.iter().map(|commit| commit.with_group_ids(rand::random)));
    let commits: Vec<&Commit> = commits.iter().map(AsRef::as_ref).collect();
    let (mut subjects, mut jobs) = (Subjects::default(), Jobs::default());
    lists::lock(transaction, &commits).await?;
    let keys = Keys::lock(transaction, &commits, &mut subjects).await?;
    let mut new = commits.clone();
    new.retain(|commit| !subjects.knows(commit));
    let owners = new.iter().flat_map(|commit| commit.owners()).collect();
    let erased = Excluded::erased(transaction, owners).await?;
    let full = receipts::charge(transaction, &new, &keys, &erased).await?;

    let (mut value_keys, mut changes, mut notified) = (Vec::new(), Vec::new(), Vec::new());
    for op in new.iter().flat_map(|commit| &commit.ops) {
        match op {
            Op::Value(change) => value_keys.push(change.key.columns()),
            Op::Relate(change) => changes.push(change),
            Op::Notify(notify) => notified.push(notify.player),
            Op::Add(_) | Op::Submit(_) | Op::Enqueue(_) => {}
        }
    }
    for seen in new.iter().flat_map(|commit| &commit.seen) {
        if let Seen::Value { key, .. } = seen {
            value_keys.push(key.columns());
        }
    }
    subjects.values = values::lock(transaction, value_keys).await?.into();
    subjects.counters = counters::lock(transaction, &new).await?;
    let mut stored_scores;
    (subjects.scores, stored_scores) = scores::lock(transaction, &new).await?;
    let mut relations = SocialDraft::lock(transaction, &changes, &notified).await?;
    subjects.social = std::mem::take(&mut relations.social);
    if purpose == Purpose::Apply {
        lists::load(transaction, &new, (&mut subjects, &mut stored_scores)).await?;
    }

    let mut outcomes = Vec::new();
    for commit in commits.into_iter().filter(|_| purpose == Purpose::Apply) {
        if commit.player.is_some_and(|player| erased.has_player(player)) && !subjects.knows(commit) {
            outcomes.push(Committed::Refused(Rejection::new("erased", "the player is erased")));
            continue;
        }
        if full.refuses(commit) && !subjects.knows(commit) {
            let why = Rejection::new(ReceiptLimit::REACHED, "the player has too many receipts");
            outcomes.push(Committed::Refused(why));
            continue;
        }
        let committed = subjects.commit(commit, new_version);
        if let Committed::Applied(_) = committed {
            jobs.add(commit);
        }
        outcomes.push(committed);
    }

    keys.write(transaction, &subjects).await?;
    values::write(transaction, subjects.values.rows(), &erased).await?;
    counters::write(transaction, subjects.counters, &erased).await?;
    scores::write(transaction, (subjects.scores, stored_scores), &erased, news).await?;
    relations.social = subjects.social;
    news.social = relations.write(transaction).await?;
    news.notifications = relations.social.notifications.len() as u64;
    jobs.write(transaction).await?;
    Ok(outcomes)
}

//! Applies matches' effects to the database: writes of values, chat lines and commits. Each is applied once, under the epoch under
//! which the match produced it. A retry gets the answer of the first attempt. No effect is applied once its match's end is written.
//!
//! Any number of effects of any matches share one transaction with a fixed number of statements, and come out as if they
//! were applied one after the other. A transaction locks the matches' rows, then values, then channels, each in the order
//! of their keys, so two of them never deadlock. An attempt that was given up may still commit: it holds the ids that it
//! has marked, so the retry waits for it. Commits lock values too, so a transaction has either commits or other effects.
//!
//! The match's owner, not this module, decides when to retry an effect and knows which ids can still be retried.

mod id;
pub(super) mod values;

use std::collections::BTreeMap;

use rookery_boxed::boxed;
use serde::{Deserialize, Serialize};

pub use self::id::{EffectId, Fenced};
use super::chat::{self, Line, WrittenLine};
use super::commits::{self, Commit, Committed, News};
use super::sql::{Arg, Database, Sql, Transaction, args};
use super::values::{ValueChange, WriteOutcome};
use super::{Store, StoreError};

/// An effect to be applied.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct EffectWrite {
    pub id: EffectId,
    /// The epoch under which the writer owns the match.
    pub epoch: u64,
    pub change: Change,
}

/// What an effect changes.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Change {
    Value(ValueChange),
    Line(Line),
    Commit(Box<Commit>),
}

/// The result of applying a [`Change`]. Each variant corresponds to the change variant of the same name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Changed {
    Value(WriteOutcome),
    Line(WrittenLine),
    Commit(Committed),
}

/// Marks effects as applied, and returns those that are not fenced off by their epoch. A new effect is returned without an answer, and a
/// retried one with its first answer. Each input row is `[match, incarnation, event, index, epoch]`. The matches' epochs stay locked until
/// the transaction ends.
const MARK: Sql = Sql {
    sqlite: "insert into applied_effects (match_id, incarnation, event, idx, applied_at)
             select m.id, r.value ->> 1, r.value ->> 2, r.value ->> 3, (select now_ms from clock)
             from json_each($1) as r cross join matches m on m.id = r.value ->> 0
             where m.epoch = r.value ->> 4 and +m.ended_at is null
             on conflict (match_id, incarnation, event, idx) do update set answer = applied_effects.answer
             returning match_id, incarnation, event, idx, answer",
    postgres: "insert into applied_effects (match_id, incarnation, event, idx, applied_at)
               select m.id, (r.v ->> 1)::bigint, (r.v ->> 2)::bigint, (r.v ->> 3)::bigint, (select now_ms from clock)
               from (select v from jsonb_array_elements($1::jsonb) as a (v) order by v ->> 0) as r,
                   lateral (select id, epoch, ended_at from matches where id = r.v ->> 0 for share) as m
               where m.epoch = (r.v ->> 4)::bigint and m.ended_at is null
               on conflict (match_id, incarnation, event, idx) do update set answer = applied_effects.answer
               returning match_id, incarnation, event, idx, answer",
};

/// Stores the answers of applied effects. Each input row is `[match, incarnation, event, index, answer]`. The rows already exist, but an
/// upsert always finds them by the index, whereas an update may use a plan from when the table was empty.
const ANSWER: Sql = Sql {
    sqlite: "insert into applied_effects (match_id, incarnation, event, idx, answer, applied_at)
             select r.value ->> 0, r.value ->> 1, r.value ->> 2, r.value ->> 3, r.value ->> 4, 0
             from json_each($1) as r where true
             on conflict (match_id, incarnation, event, idx) do update set answer = excluded.answer",
    postgres: "insert into applied_effects (match_id, incarnation, event, idx, answer, applied_at)
               select r.v ->> 0, (r.v ->> 1)::bigint, (r.v ->> 2)::bigint, (r.v ->> 3)::bigint, r.v ->> 4, 0
               from jsonb_array_elements($1::jsonb) as r (v)
               on conflict (match_id, incarnation, event, idx) do update set answer = excluded.answer",
};

const KNOWN: Sql =
    Sql::both("select idx from applied_effects where match_id = $1 and incarnation = $2 and event = $3 and idx = $4");

/// Deletes at most $2 records of a match's applied effects before a given one. Each input row is `[match, incarnation, event, index]`.
const FORGET: Sql = Sql {
    sqlite: "delete from applied_effects where (match_id, incarnation, event, idx) in (
                 select e.match_id, e.incarnation, e.event, e.idx
                 from json_each($1) as r cross join applied_effects e on e.match_id = r.value ->> 0
                 where (e.incarnation, e.event, e.idx) < (r.value ->> 1, r.value ->> 2, r.value ->> 3) limit $2)",
    postgres: "delete from applied_effects where ctid = any (array(
                   select e.ctid from jsonb_array_elements($1::jsonb) as r (v), lateral (
                       select ctid from applied_effects
                       where match_id = r.v ->> 0 and (incarnation, event, idx)
                           < ((r.v ->> 1)::bigint, (r.v ->> 2)::bigint, (r.v ->> 3)::bigint)
                       order by incarnation, event, idx limit $2) as e
                   limit $2))",
};

#[boxed]
impl Store {
    /// Applies effects in their order, in one transaction, and returns the answer to each. An effect that is fenced, or
    /// whose condition is not met, does not affect the others. No id may occur twice. Safe to retry.
    #[near]
    pub async fn apply_effects(&self, effects: &[EffectWrite]) -> Result<Vec<Result<Changed, Fenced>>, StoreError> {
        let database = &*self.inner.database;
        let mut news = News::default();
        let applied = self.write("apply_effects", async |transaction| {
            apply(database, transaction, effects, &mut news).await
        });
        let answers = applied.await?;
        news.send(&self.inner.news);
        Ok(answers)
    }

    /// Whether an effect was applied before, so that [`Store::apply_effects`] would only return its first answer.
    pub async fn knows_effect(&self, id: EffectId) -> Result<bool, StoreError> {
        let args = args![id.match_id.to_string(), id.incarnation, id.event, u64::from(id.index)];
        Ok(!self.read("read_receipt", &KNOWN, args).await?.is_empty())
    }

    /// Applies one effect.
    pub(super) async fn apply_effect(
        &self,
        (id, epoch): (EffectId, u64),
        change: Change,
    ) -> Result<Result<Changed, Fenced>, StoreError> {
        let mut answers = self.apply_effects(&[EffectWrite { id, epoch, change }]).await?;
        answers.pop().ok_or(StoreError::Damaged { column: "answer" })
    }

    /// For each id in `before`, deletes the records of that match's earlier effects, which can no longer be retried. Deletes at most
    /// `limit` rows, and returns how many.
    #[near]
    pub async fn forget_effects(&self, before: &[EffectId], limit: u32) -> Result<u64, StoreError> {
        let rows = Arg::list(
            before
                .iter()
                .map(|id| (id.match_id, id.incarnation, id.event, id.index)),
        );
        self.write("forget_effects", async |transaction| {
            transaction.change(&FORGET, vec![rows, limit.into()]).await
        })
        .await
    }
}

async fn apply(
    database: &Database,
    transaction: &mut Transaction,
    effects: &[EffectWrite],
    news: &mut News,
) -> Result<Vec<Result<Changed, Fenced>>, StoreError> {
    let marked = mark(transaction, effects).await?;
    let (mut changes, mut lines, mut new_commits) = (Vec::new(), Vec::new(), Vec::new());
    let is_new = |effect: &&EffectWrite| marked.get(&effect.id) == Some(&None);
    for effect in effects.iter().filter(is_new) {
        match &effect.change {
            Change::Value(change) => changes.push(change),
            Change::Line(line) => lines.push(line),
            Change::Commit(commit) => new_commits.push(&**commit),
        }
    }
    let mut outcomes = values::apply(database, transaction, &changes).await?.into_iter();
    let mut committed = commits::apply(transaction, &new_commits, news).await?.into_iter();
    let mut written = chat::append(transaction, &lines).await?.into_iter();

    let (mut answers, mut kept) = (Vec::new(), Vec::new());
    for EffectWrite { id, change, .. } in effects {
        let changed = match (marked.get(id), change) {
            (None, _) => {
                answers.push(Err(Fenced));
                continue;
            }
            (Some(Some(first)), _) => Changed::decode(change, first),
            (Some(None), Change::Value(_)) => outcomes.next().map(Changed::Value),
            (Some(None), Change::Line(_)) => written.next().map(Changed::Line),
            (Some(None), Change::Commit(_)) => committed.next().map(Changed::Commit),
        };
        let changed = changed.ok_or(StoreError::Damaged { column: "answer" })?;
        if marked[id].is_none() {
            kept.push((id.match_id, id.incarnation, id.event, id.index, changed.encode()));
        }
        answers.push(Ok(changed));
    }
    if !kept.is_empty() {
        transaction.change(&ANSWER, vec![Arg::list(kept)]).await?;
    }
    Ok(answers)
}

/// Returns the effects that are not fenced, with their first answer if they were applied before.
async fn mark(
    transaction: &mut Transaction,
    effects: &[EffectWrite],
) -> Result<BTreeMap<EffectId, Option<String>>, StoreError> {
    let row = |EffectWrite { id, epoch, .. }: &EffectWrite| (id.match_id, id.incarnation, id.event, id.index, *epoch);
    let mut marked = BTreeMap::new();
    for row in transaction
        .rows(&MARK, vec![Arg::list(effects.iter().map(row))])
        .await?
    {
        let id = EffectId {
            match_id: row.parse("match_id")?,
            incarnation: row.unsigned("incarnation")?,
            event: row.unsigned("event")?,
            index: row.unsigned("idx")? as u32,
        };
        marked.insert(id, row.get("answer")?);
    }
    Ok(marked)
}

impl Changed {
    /// Serializes the result for the `answer` column. Nodes of other Rookery releases read this text when they retry an effect.
    fn encode(&self) -> String {
        let text = match self {
            Self::Value(outcome) => serde_json::to_string(outcome),
            Self::Line(line) => serde_json::to_string(&(line.number, line.at_ms)),
            Self::Commit(committed) => serde_json::to_string(committed),
        };
        text.expect("an answer is plain data")
    }

    fn decode(change: &Change, text: &str) -> Option<Self> {
        match change {
            Change::Value(_) => serde_json::from_str(text).ok().map(Self::Value),
            Change::Commit(_) => serde_json::from_str(text).ok().map(Self::Commit),
            Change::Line(_) => {
                let (number, at_ms) = serde_json::from_str(text).ok()?;
                Some(Self::Line(WrittenLine {
                    number,
                    at_ms,
                    is_repeat: true,
                }))
            }
        }
    }
}

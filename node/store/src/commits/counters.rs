//! Counters in commits. Each change leaves a line in the ledger, in the same transaction.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Value, json};

use super::draft::Draft;
use super::op::{self, NAME_BYTES_MAX, WHOLE_MAX};
use super::{Commit, Op, Rejection, Seen};
use crate::StoreError;
use crate::sql::{Arg, Sql, Transaction};
use crate::tombstones::Excluded;

const REASON_BYTES_MAX: usize = 256;

/// Locks counters in the order of the rows, each `[namespace, owner, name]`. An absent one gets a row without lines, which the
/// transaction changes or deletes.
const LOCK: Sql = Sql {
    sqlite: "insert into counters (namespace, owner, name, value, lines)
             select r.value ->> 0, r.value ->> 1, r.value ->> 2, 0, 0 from jsonb_each($1) as r where true
             on conflict (namespace, owner, name) do update set lines = counters.lines
             returning namespace, owner, name, value, lines",
    postgres: "insert into counters (namespace, owner, name, value, lines)
               select r.v ->> 0, r.v ->> 1, r.v ->> 2, 0, 0
               from jsonb_array_elements($1::jsonb) with ordinality as r (v, no) order by no
               on conflict (namespace, owner, name) do update set lines = counters.lines
               returning namespace, owner, name, value, lines",
};

/// Writes counters, each `[namespace, owner, name, value, lines]`, and their lines, each `[[namespace, owner, name], number, amount, value,
/// reason, source, author]`, in one round trip.
const WRITE: Sql = Sql {
    sqlite: "insert into counters (namespace, owner, name, value, lines)
             select r.value ->> 0, r.value ->> 1, r.value ->> 2, r.value ->> 3, r.value ->> 4 from jsonb_each($1) as r where true
             on conflict (namespace, owner, name) do update set value = excluded.value, lines = excluded.lines;
             insert into ledger (namespace, owner, name, number, amount, value, reason, source, author, at)
             select r.value ->> '$[0][0]', r.value ->> '$[0][1]', r.value ->> '$[0][2]', r.value ->> 1, r.value ->> 2,
                 r.value ->> 3, r.value ->> 4, r.value ->> 5, r.value ->> 6, (select now_ms from clock)
             from jsonb_each($2) as r",
    postgres: "with changed as (
                   insert into counters (namespace, owner, name, value, lines)
                   select r.v ->> 0, r.v ->> 1, r.v ->> 2, (r.v ->> 3)::bigint, (r.v ->> 4)::bigint
                   from jsonb_array_elements($1::jsonb) as r (v)
                   on conflict (namespace, owner, name) do update set value = excluded.value, lines = excluded.lines)
               insert into ledger (namespace, owner, name, number, amount, value, reason, source, author, at)
               select r.v -> 0 ->> 0, r.v -> 0 ->> 1, r.v -> 0 ->> 2, (r.v ->> 1)::bigint, (r.v ->> 2)::bigint,
                   (r.v ->> 3)::bigint, r.v ->> 4, r.v ->> 5, r.v ->> 6, (select now_ms from clock)
               from jsonb_array_elements($2::jsonb) as r (v)",
};

/// Each row `[namespace, owner, name]`.
const DELETE: Sql = Sql {
    sqlite: "delete from counters where (namespace, owner, name) in (
                 select value ->> 0, value ->> 1, value ->> 2 from json_each($1))",
    postgres: "delete from counters where ctid = any (array(
                   select c.ctid from jsonb_array_elements($1::jsonb) as r (v), lateral (
                       select ctid from counters
                       where namespace = r.v ->> 0 and owner = r.v ->> 1 and name = r.v ->> 2 limit 1) as c))",
};

/// The operation `add`.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Add {
    #[serde(rename = "op")]
    _op: IgnoredAny,
    pub(super) owner: Option<String>,
    name: String,
    amount: i64,
    floor: Option<i64>,
    ceiling: Option<i64>,
    reason: Option<String>,
}

/// A counter as a function has read it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SeenCounter {
    /// Empty for the namespace's own.
    pub owner: String,
    pub name: String,
    pub value: i64,
}

/// A namespace, an owner and a name.
type Name = [String; 3];

/// A line of the ledger, as [`WRITE`] takes it.
type Line = (Name, u64, i64, i64, Option<String>, String, Option<String>);

#[derive(Debug, Clone, Copy, Default)]
struct Counter {
    value: i64,
    lines: u64,
    is_changed: bool,
    /// Whether it had a row before it was locked.
    is_stored: bool,
}

/// The locked counters of a transaction.
pub(super) struct Counters {
    draft: Draft<Name, Counter>,
    lines: Vec<Line>,
    /// How many of the lines are those of accepted commits.
    kept: usize,
}

impl Add {
    pub(super) fn read(json: &str) -> Result<Self, Rejection> {
        let add: Self = op::read(json)?;
        check_counter(add.owner.as_deref(), Some(&add.name))?;
        op::check_whole("an amount", add.amount)?;
        op::check_text(
            "a reason",
            add.reason.as_deref().unwrap_or_default(),
            0..=REASON_BYTES_MAX,
        )?;
        Ok(add)
    }

    fn name_in(&self, commit: &Commit) -> Name {
        [
            commit.namespace.clone(),
            self.owner.clone().unwrap_or_default(),
            self.name.clone(),
        ]
    }
}

impl SeenCounter {
    fn name_in(&self, commit: &Commit) -> Name {
        [commit.namespace.clone(), self.owner.clone(), self.name.clone()]
    }
}

/// Checks the owner and the name of a counter.
///
/// # Errors
/// `invalid`.
pub fn check_counter(owner: Option<&str>, name: Option<&str>) -> Result<(), Rejection> {
    op::check_text("an owner", owner.unwrap_or_default(), 0..=NAME_BYTES_MAX)?;
    name.map_or(Ok(()), |name| {
        op::check_text("a counter's name", name, 1..=NAME_BYTES_MAX)
    })
}

impl Counters {
    pub(super) async fn lock(transaction: &mut Transaction, commits: &[&Commit]) -> Result<Self, StoreError> {
        let mut counters: BTreeMap<Name, Counter> = BTreeMap::new();
        for commit in commits {
            for op in &commit.ops {
                if let Op::Add(add) = op {
                    counters.entry(add.name_in(commit)).or_default();
                }
            }
            for seen in &commit.seen {
                if let Seen::Counter(seen) = seen {
                    counters.entry(seen.name_in(commit)).or_default();
                }
            }
        }
        if !counters.is_empty() {
            for row in transaction.rows(&LOCK, vec![Arg::list(counters.keys())]).await? {
                let counter = counters.get_mut(&[row.get("namespace")?, row.get("owner")?, row.get("name")?]);
                let counter = counter.ok_or(StoreError::Damaged { column: "name" })?;
                (counter.value, counter.lines) = (row.get("value")?, row.unsigned("lines")?);
                counter.is_stored = counter.lines > 0;
            }
        }
        Ok(Self {
            draft: counters.into(),
            lines: Vec::new(),
            kept: 0,
        })
    }

    pub(super) fn holds(&self, commit: &Commit, seen: &SeenCounter) -> bool {
        self.draft.rows()[&seen.name_in(commit)].value == seen.value
    }

    pub(super) fn apply(&mut self, commit: &Commit, add: &Add) -> Result<Value, Rejection> {
        let name = add.name_in(commit);
        let Counter {
            value: was,
            lines,
            is_stored,
            ..
        } = self.draft.rows()[&name];
        let (value, amount) = (was + add.amount, add.amount);
        let floor = add.floor.unwrap_or(0).max(-WHOLE_MAX);
        let ceiling = add.ceiling.unwrap_or(WHOLE_MAX).min(WHOLE_MAX);
        if amount < 0 && value < floor {
            return Err(Rejection::new(
                "floor",
                format_args!("{} would fall below {floor}", add.name),
            ));
        }
        if amount > 0 && value > ceiling {
            return Err(Rejection::new(
                "ceiling",
                format_args!("{} would rise above {ceiling}", add.name),
            ));
        }
        if amount != 0 {
            let (lines, is_changed) = (lines + 1, true);
            self.draft.set(
                name.clone(),
                Counter {
                    value,
                    lines,
                    is_changed,
                    is_stored,
                },
            );
            let (reason, source) = (add.reason.clone(), commit.source.clone());
            let author = commit.player.map(|player| player.to_string());
            let author = author.filter(|author| reason.is_some() && *author != name[1]);
            self.lines.push((name, lines, amount, value, reason, source, author));
        }
        Ok(json!({ "value": value }))
    }

    pub(super) fn keep(&mut self) {
        self.draft.keep();
        self.kept = self.lines.len();
    }

    pub(super) fn undo(&mut self) {
        self.draft.undo();
        self.lines.truncate(self.kept);
    }

    pub(super) async fn write(mut self, transaction: &mut Transaction, erased: &Excluded) -> Result<(), StoreError> {
        self.lines.retain(|([_, owner, _], ..)| !erased.has(owner));
        let (mut changed, mut absent) = (Vec::new(), Vec::new());
        for (name @ [namespace, owner, counter_name], counter) in self.draft.rows() {
            if counter.is_changed && !erased.has(owner) {
                changed.push((namespace, owner, counter_name, counter.value, counter.lines));
            } else if !counter.is_stored {
                absent.push(name);
            }
        }
        if !changed.is_empty() {
            transaction
                .change(&WRITE, vec![Arg::list(changed), Arg::list(&self.lines)])
                .await?;
        }
        if !absent.is_empty() {
            transaction.change(&DELETE, vec![Arg::list(absent)]).await?;
        }
        Ok(())
    }
}

//! Counters in commits: the operation `add`, its floor and its ceiling. Each change leaves a line in the ledger.

use std::collections::BTreeMap;

use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::commit::{Commit, Op, Seen};
use crate::draft::Draft;
use crate::op::{self, NAME_BYTES_MAX, Rejection, WHOLE_MAX};

const REASON_BYTES_MAX: usize = 256;

/// A commit's `add` operation, which adds an amount to a counter.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Add {
    #[serde(rename = "op", default, skip_serializing)]
    _op: IgnoredAny,
    pub(crate) owner: Option<String>,
    name: String,
    amount: i64,
    floor: Option<i64>,
    ceiling: Option<i64>,
    reason: Option<String>,
}

/// A counter as a function has read it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SeenCounter {
    /// The counter's owner. Empty for a counter of the namespace itself.
    pub owner: String,
    pub name: String,
    pub value: i64,
}

/// The full name of a counter: its namespace, its owner and its name.
pub type Name = [String; 3];

/// A line of the ledger: its counter, its number, the amount, the value after it, the reason, the source, and the reason's author.
pub type Line = (Name, u64, i64, i64, Option<String>, String, Option<String>);

/// A counter, as the commits so far have left it.
#[derive(Debug, Clone, Copy, Default)]
pub struct Counter {
    pub value: i64,
    pub lines: u64,
    pub is_changed: bool,
    /// Whether the counter had a row in the database before it was locked.
    pub is_stored: bool,
}

/// Counters, with the lines that commits have added to their ledger.
#[derive(Debug, Default)]
pub struct Counters {
    pub draft: Draft<Name, Counter>,
    pub lines: Vec<Line>,
    /// How many of the ledger lines belong to accepted commits. Any further ones belong to the current commit, and can still be undone.
    kept: usize,
}

impl Add {
    pub(crate) fn read(json: &str) -> Result<Self, Rejection> {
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

impl From<BTreeMap<Name, Counter>> for Counters {
    fn from(rows: BTreeMap<Name, Counter>) -> Self {
        let (draft, lines) = (rows.into(), Vec::new());
        Self { draft, lines, kept: 0 }
    }
}

impl Counters {
    /// The counters that these commits change or depend on, each as if it were absent.
    pub fn named_by(commits: &[&Commit]) -> BTreeMap<Name, Counter> {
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
        counters
    }

    pub(crate) fn get(&self, name: &Name) -> Counter {
        self.draft.rows().get(name).copied().unwrap_or_default()
    }

    pub(crate) fn holds(&self, commit: &Commit, seen: &SeenCounter) -> bool {
        self.get(&seen.name_in(commit)).value == seen.value
    }

    pub(crate) fn apply(&mut self, commit: &Commit, add: &Add) -> Result<Value, Rejection> {
        let name = add.name_in(commit);
        let mut counter = self.get(&name);
        let (value, amount) = (counter.value + add.amount, add.amount);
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
            (counter.value, counter.lines, counter.is_changed) = (value, counter.lines + 1, true);
            self.draft.set(name.clone(), counter);
            let (reason, source) = (add.reason.clone(), commit.source.clone());
            let author = commit.player.map(|player| player.to_string());
            let author = author.filter(|author| reason.is_some() && *author != name[1]);
            self.lines
                .push((name, counter.lines, amount, value, reason, source, author));
        }
        Ok(json!({ "value": value }))
    }

    pub(crate) fn keep(&mut self) {
        self.draft.keep();
        self.kept = self.lines.len();
    }

    pub(crate) fn undo(&mut self) {
        self.draft.undo();
        self.lines.truncate(self.kept);
    }
}

//! A commit and its outcome, as data.

use std::fmt;

use rookery_protocol::{MatchId, PlayerId};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_json::value::RawValue;

use super::counters::{Add, SeenCounter};
use super::jobs::Enqueue;
use super::op::{self, Rejection};
use super::scores::Submit;
use super::{relations, values};
use crate::boards::SeenScore;
use crate::inboxes::Notify;
use crate::relations::{Relate, SocialLimits};
use crate::values::{ValueChange, ValueKey};

/// The most operations of one commit. Other commits of the node wait while they are written.
const OPS_MAX: usize = 1_000;

/// The longest key that an author or a player may choose.
const KEY_BYTES_MAX: usize = 256;

/// Operations that take effect together or not at all.
#[derive(Debug, Clone)]
pub struct Commit {
    pub namespace: String,
    /// The module that has made it.
    pub module: String,
    /// Who has made it, for the ledger: `match:ID`, `function:MODULE.NAME` or `operator`.
    pub source: String,
    /// The player whose call has made it. Their erasure removes its answer, its jobs, and the texts that it has left for others.
    pub player: Option<PlayerId>,
    /// The Unix time of the event or call that has made it.
    pub at_ms: u64,
    /// If any of these was used before, the commit is a repeat.
    pub keys: Vec<CommitKey>,
    /// The commit is stale unless all these still hold.
    pub seen: Vec<Seen>,
    pub ops: Vec<Op>,
    /// The answer that repeats get. None for the results of the operations.
    pub receipt: Option<Receipt>,
    /// The limits of its operations `relate` and `notify`. A node sets them from its configuration.
    pub social: SocialLimits,
}

/// A key under which a commit counts once, in its namespace.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommitKey {
    pub key: String,
    pub keep_ms: u64,
}

/// Something that a function has read.
#[derive(Debug, Clone, PartialEq)]
pub enum Seen {
    /// The version is none if the value was absent.
    Value {
        key: ValueKey,
        version: Option<String>,
    },
    Counter(SeenCounter),
    Score(SeenScore),
}

/// The first answer under a key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Receipt {
    /// Of the operations of a match's commit.
    Results(Vec<Value>),
    /// A function's answer, as JSON text.
    Data(String),
    /// A function's reason.
    Refused(String),
}

/// The outcome of a commit. Only an applied one has changed anything.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Committed {
    /// The result of each operation.
    Applied(Vec<Value>),
    Repeat(Receipt),
    /// The places in [`Commit::seen`] of what has changed.
    Stale(Vec<usize>),
    Refused(Rejection),
}

/// One operation of a commit.
#[derive(Debug, Clone)]
pub enum Op {
    Value(ValueChange),
    Add(Add),
    Submit(Submit),
    Relate(Relate),
    Notify(Notify),
    Enqueue(Enqueue),
}

impl Op {
    /// Reads the operations of a commit in this namespace.
    ///
    /// # Errors
    /// `invalid`, with the index of the operation.
    pub fn read_all(namespace: &str, ops: &[&RawValue]) -> Result<Vec<Self>, Rejection> {
        if ops.len() > OPS_MAX {
            let message = format!("a commit has at most {OPS_MAX} operations, not {}", ops.len());
            return Err(Rejection::invalid(message));
        }
        let one = |(index, op): (usize, &&RawValue)| Self::read(namespace, op.get()).map_err(|why| why.at(index));
        ops.iter().enumerate().map(one).collect()
    }

    fn read(namespace: &str, json: &str) -> Result<Self, Rejection> {
        Ok(match &*op::op_of(json)? {
            "put" => Self::Value(values::read_put(namespace, json)?),
            "delete" => Self::Value(values::read_delete(namespace, json)?),
            "add" => Self::Add(Add::read(json)?),
            "submit" => Self::Submit(Submit::read(json)?),
            "relate" => Self::Relate(relations::read_relate(json)?),
            "notify" => Self::Notify(relations::read_notify(json)?),
            kind @ ("job" | "webhook" | "signal") => Self::Enqueue(Enqueue::read(kind, json)?),
            other => return Err(Rejection::invalid(format!("there is no operation {other:.64?}"))),
        })
    }
}

impl CommitKey {
    /// A key that somebody has chosen, within the scope in which it counts.
    ///
    /// # Errors
    /// The key is empty, too long, or has control characters.
    pub fn chosen(scope: impl fmt::Display, key: &str, keep_ms: u64) -> Result<Self, Rejection> {
        op::check_text("a key", key, 1..=KEY_BYTES_MAX)?;
        let key = format!("{scope}/{key}");
        Ok(Self { key, keep_ms })
    }

    /// A key that counts in the whole namespace.
    ///
    /// # Errors
    /// As [`CommitKey::chosen`].
    pub fn once(key: &str, keep_ms: u64) -> Result<Self, Rejection> {
        Self::chosen("once", key, keep_ms)
    }
}

impl Commit {
    /// A commit without keys, conditions or operations.
    pub fn new(namespace: &str, module: &str, source: String, at_ms: u64) -> Self {
        Self {
            namespace: namespace.to_owned(),
            module: module.to_owned(),
            source,
            player: None,
            at_ms,
            keys: Vec::new(),
            seen: Vec::new(),
            ops: Vec::new(),
            receipt: None,
            social: SocialLimits::default(),
        }
    }

    /// The owners of the values, counters and scores that it writes, and its player.
    pub(super) fn owners(&self) -> impl Iterator<Item = String> {
        let owners = self.ops.iter().filter_map(|op| match op {
            Op::Value(change) => Some(change.key.owner_text()),
            Op::Add(add) => add.owner.clone(),
            Op::Submit(submit) => Some(submit.owner.clone()),
            Op::Relate(_) | Op::Notify(_) | Op::Enqueue(_) => None,
        });
        owners.chain(self.player.map(|player| player.to_string()))
    }

    /// Completes the commit with the keys and operations of a match's request `commit`.
    ///
    /// # Errors
    /// `invalid`.
    pub fn of_match(mut self, match_id: MatchId, request: &str, keep_ms: u64) -> Result<Self, Rejection> {
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        struct Asked<'a> {
            #[serde(rename = "op")]
            _op: IgnoredAny,
            key: String,
            once: Option<String>,
            #[serde(borrow)]
            ops: Vec<&'a RawValue>,
        }
        let Asked { key, once, ops, .. } = op::read(request)?;
        let scope = format_args!("match/{match_id}");
        self.keys.push(CommitKey::chosen(scope, &key, keep_ms)?);
        self.keys
            .extend(once.map(|once| CommitKey::once(&once, keep_ms)).transpose()?);
        self.ops = Op::read_all(&self.namespace, &ops)?;
        Ok(self)
    }
}

//! Defines a commit and its outcome as data, and builds one from a match's request or a function call's end. `subjects` applies it.

use std::borrow::Cow;
use std::fmt;

use rookery_protocol::{GroupId, MatchId, PlayerId};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use serde_json::{Value, json};

use crate::boards::SeenScore;
use crate::counters::{Add, SeenCounter};
use crate::jobs::Enqueue;
use crate::keys::Calling;
pub use crate::keys::CommitKey;
use crate::lists::SeenList;
use crate::notifications::{Notify, read_notify};
use crate::op::{self, ReadPlayer, Rejection};
use crate::relations::op::{NO_ID, read_relate};
use crate::relations::{Relate, SocialLimits};
use crate::scores::Submit;
use crate::values::{self, ValueChange, ValueKey};

/// The most operations of one commit. Other commits of the node wait while they are written.
const OPS_MAX: usize = 1_000;

/// The maximum number of values, counters and scores that one commit may depend on. All of them are locked.
const SEEN_MAX: usize = 5_000;

/// The maximum size of a function's answer. Like a refusal's reason (`REASON_CHARS_MAX`), it is stored with the call's key, and must fit
/// into a session's outbox.
const ANSWER_BYTES_MAX: usize = 256 << 10;
const REASON_CHARS_MAX: usize = 1_000;

/// Operations that take effect together or not at all.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Commit {
    pub namespace: String,
    /// The module that made the commit.
    pub module: String,
    /// Who made the commit, as recorded in the counters' ledger: `match:ID`, `function:MODULE.NAME` or `operator`.
    pub source: String,
    /// The player whose call made the commit. Erasing them removes its answer, its jobs, and the texts that it left for other players.
    pub player: Option<PlayerId>,
    /// The Unix time, in milliseconds, of the event or call that made the commit.
    pub at_ms: u64,
    /// The commit's idempotency keys. If any of them was used before, the commit is a repeat and is not applied again.
    pub keys: Vec<CommitKey>,
    /// What the function read before it made the commit. The commit is stale, and is not applied, if any of it has changed.
    pub seen: Vec<Seen>,
    pub ops: Vec<Op>,
    /// The answer that is stored for repeats of this commit. `None` means that they get the results of the operations.
    pub receipt: Option<Receipt>,
    /// The limits for the commit's `relate` and `notify` operations. A node sets them from its configuration.
    pub social: SocialLimits,
    /// The player's storage limit for receipts, if the commit's keys count against it. A node sets it for players' own calls.
    pub receipt_limit: Option<ReceiptLimit>,
}

/// How much the receipts of one player's calls may take.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReceiptLimit {
    pub bytes: u64,
    /// How long the key of a player's call is kept.
    pub keep_ms: u64,
}

impl ReceiptLimit {
    /// The error code of a commit that is refused because its player has reached the storage limit for receipts.
    pub const REACHED: &str = "receipts";
}

/// Something that a function has read.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Seen {
    /// A stored value that was read, with its version. The version is `None` if the value was absent.
    Value {
        key: ValueKey,
        version: Option<String>,
    },
    Counter(SeenCounter),
    Score(SeenScore),
    List(SeenList),
    Content(SeenContent),
}

/// An item of shared content as a function has read it. Nodes read content from memory, so they check it there, just before the commit.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SeenContent {
    pub collection: String,
    pub key: String,
    /// `None` if the item was absent.
    pub version: Option<String>,
}

/// The stored answer of the first call or commit with an idempotency key, which retries get too.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Receipt {
    /// The results of the operations of a match's commit.
    Results(Vec<Value>),
    /// A function's answer, as JSON text.
    Data(String),
    /// The reason with which a function refused the call.
    Refused(String),
}

/// The outcome of a commit. Only an applied one has changed anything.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Committed {
    /// The commit was applied. Holds the result of each operation.
    Applied(Vec<Value>),
    Repeat(Receipt),
    /// The commit was not applied, because data that it had read has changed. Holds the indices of those entries in [`Commit::seen`].
    Stale(Vec<usize>),
    Refused(Rejection),
}

/// One operation of a commit.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Op {
    Value(ValueChange),
    Add(Add),
    Submit(Submit),
    Relate(Relate),
    Notify(Notify),
    Enqueue(Enqueue),
}

/// Why the end of a function's run makes no commit.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BadEnd {
    #[error("its commit was refused, {0}")]
    Malformed(Rejection),
    #[error("its answer has {0} bytes, and the most is {ANSWER_BYTES_MAX}")]
    LongAnswer(usize),
    #[error("a function that commits reads at most {SEEN_MAX} values, counters and scores")]
    ManyReads,
}

impl Committed {
    /// The result of a match's request `commit`, as JSON.
    pub fn answer(self) -> Result<String, Rejection> {
        let result = |results: &[Value], repeat| json!({ "results": results, "repeat": repeat }).to_string();
        match self {
            Self::Applied(results) => Ok(result(&results, false)),
            Self::Repeat(Receipt::Results(results)) => Ok(result(&results, true)),
            Self::Repeat(Receipt::Data(_) | Receipt::Refused(_)) => Ok(result(&[], true)),
            Self::Refused(rejection) => Err(rejection),
            Self::Stale(_) => unreachable!("a match's commit depends on no reads"),
        }
    }
}

impl Op {
    /// The owner of the value, counter or score that this operation writes.
    pub fn owner(&self) -> Option<String> {
        match self {
            Self::Value(change) => Some(change.key.owner_text()),
            Self::Add(add) => add.owner.clone(),
            Self::Submit(submit) => Some(submit.owner.clone()),
            Self::Relate(_) | Self::Notify(_) | Self::Enqueue(_) => None,
        }
    }

    /// The players whom this operation concerns.
    pub fn players(&self) -> Vec<PlayerId> {
        match self {
            Self::Relate(relate) => relate.players().collect(),
            Self::Notify(notify) => vec![notify.player],
            _ => Vec::from_iter(self.owner().and_then(|owner| owner.parse().ok())),
        }
    }

    /// Reads the operations of a commit in this namespace.
    ///
    /// # Errors
    /// `invalid`, with the index of the operation.
    pub fn read_all(namespace: &str, ops: &[&RawValue]) -> Result<Vec<Self>, Rejection> {
        Self::read_each(namespace, ops, &mut op::player)
    }

    fn read_each(namespace: &str, ops: &[&RawValue], players: ReadPlayer) -> Result<Vec<Self>, Rejection> {
        if ops.len() > OPS_MAX {
            let message = format!("a commit has at most {OPS_MAX} operations, not {}", ops.len());
            return Err(Rejection::invalid(message));
        }
        let one =
            |(index, op): (usize, &&RawValue)| Self::read(namespace, op.get(), players).map_err(|why| why.at(index));
        ops.iter().enumerate().map(one).collect()
    }

    fn read(namespace: &str, json: &str, players: ReadPlayer) -> Result<Self, Rejection> {
        Ok(match &*op::op_of(json)? {
            "put" => Self::Value(values::read_put(namespace, json, players)?),
            "delete" => Self::Value(values::read_delete(namespace, json, players)?),
            "add" => Self::Add(Add::read(json)?),
            "submit" => Self::Submit(Submit::read(json)?),
            "relate" => Self::Relate(read_relate(json, players)?),
            "notify" => Self::Notify(read_notify(json, players)?),
            kind @ ("job" | "webhook" | "signal") => Self::Enqueue(Enqueue::read(kind, json)?),
            other => return Err(Rejection::invalid(format!("there is no operation {other:.64?}"))),
        })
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
            receipt_limit: None,
        }
    }

    /// Whether the commit has any operations or keys to write. If it has none, what the function has read need not be validated.
    pub fn writes(&self) -> bool {
        !self.ops.is_empty() || !self.keys.is_empty()
    }

    /// The owners of the values, counters and scores that the commit writes, and the player whose call made it.
    pub fn owners(&self) -> impl Iterator<Item = String> {
        let owners = self.ops.iter().filter_map(Op::owner);
        owners.chain(self.player.map(|player| player.to_string()))
    }

    /// Completes the commit with the keys and operations of a match's request `commit`. `serial` is a text that no other request of
    /// the match has. It stands for the key if the request has none.
    ///
    /// # Errors
    /// `invalid`.
    pub fn of_match(self, (match_id, serial): (MatchId, &str), request: &str, keep_ms: u64) -> Result<Self, Rejection> {
        self.of_request((&match_id, serial), request, keep_ms, &mut op::player)
    }

    pub(crate) fn of_request(
        mut self,
        (match_id, serial): (&dyn fmt::Display, &str),
        request: &str,
        keep_ms: u64,
        players: ReadPlayer,
    ) -> Result<Self, Rejection> {
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        struct Asked<'a> {
            #[serde(rename = "op")]
            _op: IgnoredAny,
            key: Option<String>,
            /// Published modules send it. Every key is strict.
            #[serde(rename = "strict")]
            _strict: Option<bool>,
            once: Option<String>,
            once_ms: Option<u64>,
            #[serde(borrow)]
            ops: Vec<&'a RawValue>,
        }
        let asked: Asked = op::read(request)?;
        let key = match &asked.key {
            Some(key) => CommitKey::chosen(format_args!("match/{match_id}"), key, keep_ms)?,
            // An author's key has a slash after the match's id.
            None => CommitKey::new(format!("match/{match_id}#{serial}"), keep_ms),
        };
        self.ops = Op::read_each(&self.namespace, &asked.ops, players)?;
        self.keys.push(key.for_ops(&asked.ops)?);
        let once = CommitKey::asked((asked.once, asked.once_ms), &asked.ops, keep_ms)?;
        self.keys.extend(once);
        Ok(self)
    }

    /// Completes the commit from a function's final request, `return` or `refuse`, and from what the function has read. The function's
    /// answer becomes the commit's receipt. The only key that is added is the request's `once` key, if it has one.
    pub fn of_function(
        mut self,
        request: &str,
        (calling, seen): (Calling, Vec<Seen>),
        keep_ms: u64,
        players: ReadPlayer,
    ) -> Result<Self, BadEnd> {
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        struct Over<'a> {
            op: String,
            reason: Option<String>,
            #[serde(borrow)]
            data: Option<&'a RawValue>,
            once: Option<String>,
            once_ms: Option<u64>,
            #[serde(borrow)]
            ops: Option<Vec<&'a RawValue>>,
        }
        let over: Over = op::read(request).map_err(BadEnd::Malformed)?;
        if over.op == "refuse" {
            let reason = over.reason.unwrap_or_default().chars().take(REASON_CHARS_MAX).collect();
            self.receipt = Some(Receipt::Refused(reason));
            return Ok(self);
        }
        let data = over.data.map_or("null", RawValue::get);
        if data.len() > ANSWER_BYTES_MAX {
            return Err(BadEnd::LongAnswer(data.len()));
        }
        self.receipt = Some(Receipt::Data(data.to_owned()));
        let ops = over.ops.unwrap_or_default();
        self.ops = Op::read_each(&self.namespace, &ops, players).map_err(BadEnd::Malformed)?;
        let rows = (seen.iter()).filter(|seen| !matches!(seen, Seen::List(_) | Seen::Content(_)));
        if rows.count() > SEEN_MAX && !self.ops.is_empty() {
            return Err(BadEnd::ManyReads);
        }
        let once = CommitKey::asked((over.once, over.once_ms), &ops, keep_ms).map_err(BadEnd::Malformed)?;
        self.keys.extend(once.map(|once| once.for_call(calling)));
        self.seen = seen;
        Ok(self)
    }

    /// Returns the commit with a new id assigned to each group that it creates. This must be done before the commit is applied.
    pub fn with_group_ids(&self, mut draw: impl FnMut() -> u128) -> Cow<'_, Self> {
        let mut commit = Cow::Borrowed(self);
        for (index, op) in self.ops.iter().enumerate() {
            if matches!(op, Op::Relate(Relate::Found { group, .. }) if group.id == NO_ID)
                && let Op::Relate(Relate::Found { group, .. }) = &mut commit.to_mut().ops[index]
            {
                group.id = GroupId::from_parts(self.at_ms, draw());
            }
        }
        commit
    }

    /// Whether an item of shared content that the function has read has another version by now.
    pub fn has_stale_content(&self, version: impl Fn(&str, &str) -> Option<String>) -> bool {
        let is_stale = |item: &SeenContent| version(&item.collection, &item.key) != item.version;
        (self.seen.iter()).any(|seen| matches!(seen, Seen::Content(item) if is_stale(item)))
    }

    /// Returns the commit's idempotency keys, each with the namespace.
    pub fn key_names(&self) -> impl Iterator<Item = (String, String)> {
        self.keys.iter().map(|key| (self.namespace.clone(), key.key.clone()))
    }
}

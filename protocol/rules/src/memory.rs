//! An in-memory backend of one namespace, for the mock hosts. It answers requests and applies commits like a node with the default
//! configuration, and holds the jobs and schedules. It runs no module, and its clock advances only when the caller advances it.
//!
//! Unlike a node, it accepts any name as a player, and keeps for ever all periods, notifications, and keys without a lifetime.

mod players;
mod queue;
mod reads;

use std::collections::BTreeMap;

use bytes::Bytes;
use rookery_protocol::{ErrorCode, PlayerId, SessionId};

use self::players::Players;
pub use self::queue::{Failure, Job, Queue};
use crate::answers::{Asker, Ending, Failed, Origin};
use crate::boards::{Board, Definition};
use crate::commit::{BadEnd, Commit, CommitKey, Committed, Op, Receipt, Seen};
use crate::counters::Line;
use crate::jobs::{Enqueue, JobTarget};
use crate::keys::{Calling, Used};
use crate::notifications::Notify;
use crate::op::Rejection;
use crate::subjects::Subjects;
use crate::values::{ValueChange, ValueKey, ValueRow, WriteOutcome};

const NAMESPACE: &str = "mock";

const FOR_EVER: u64 = u64::MAX;

/// How long a lasting key of `once` keeps its answer: the default of `backend.keys_for`.
const ANSWER_MS: u64 = 90 * 86_400_000;

/// The in-memory backend of one namespace, used by the mock hosts.
#[derive(Debug, Default)]
pub struct Memory {
    /// The clock, the jobs and the schedules.
    pub queue: Queue,
    /// The webhooks and signals of applied commits, in their order.
    pub sent: Vec<Enqueue>,
    subjects: Subjects,
    /// Shared content with its version, by collection and key.
    content: BTreeMap<(String, String), (Bytes, String)>,
    /// When each key of `once` expires, and whether it is then free again. Otherwise it loses only its answer.
    expiries: BTreeMap<(String, String), (u64, bool)>,
    players: Players,
    serial: u64,
    /// The number of commits that matches have requested so far.
    asked: u64,
}

/// A call of a function, as a mock describes it.
#[derive(Debug, serde::Deserialize)]
pub struct Call {
    /// The kind of caller that the function sees, such as `player`.
    pub caller: String,
    /// A text that tells the function from all others.
    pub function: String,
    /// The player's name.
    pub player: Option<String>,
    /// The argument, as JSON.
    pub data: String,
    pub key: Option<String>,
}

/// A call that has begun, with its idempotency key.
#[derive(Debug)]
pub struct CallKey {
    key: Option<CommitKey>,
    asker: Asker,
    player: Option<PlayerId>,
    calling: Calling,
}

fn name_of(key: &CommitKey) -> (String, String) {
    (NAMESPACE.to_owned(), key.key.clone())
}

impl Memory {
    /// Returns a number that was not returned before.
    pub fn serial(&mut self) -> u64 {
        next(&mut self.serial)
    }

    /// Defines a leaderboard.
    pub fn define(&mut self, name: &str, definition: Definition) {
        let (namespace, name) = (NAMESPACE.to_owned(), name.to_owned());
        let board = Board {
            namespace: namespace.clone(),
            name: name.clone(),
            definition,
            now_ms: 0,
        };
        self.subjects.scores.boards.insert((namespace, name), board);
    }

    /// Sets an item of shared content.
    pub fn set_content(&mut self, collection: String, key: String, json: String) {
        let version = self.serial().to_string();
        self.content.insert((collection, key), (json.into(), version));
    }

    /// Applies a match's `commit` request, and returns the result as JSON.
    pub fn commit(&mut self, module: &str, match_id: &str, json: &str) -> Result<String, Rejection> {
        let commit = self.new_commit(module);
        let serial = next(&mut self.asked).to_string();
        let commit = commit.of_request((&match_id, &serial), json, FOR_EVER, &mut self.players.reader())?;
        self.apply(&commit).answer()
    }

    /// Builds a function call's idempotency key, scoped to its function and its caller.
    pub fn call_key(&mut self, call: &Call) -> Result<CallKey, Rejection> {
        let asker = match &*call.caller {
            // A mock's player has one connection.
            "player" => Asker::Player(Some(Origin {
                session: SessionId::from_u128(0),
                opened_at_ms: 0,
            })),
            "operator" => Asker::Operator,
            _ => Asker::Service,
        };
        let player = call.player.as_deref().map(|name| self.players.id(name));
        let data = if call.caller == "gate" { "" } else { &call.data };
        let calling = Calling::new(&call.function, player, data);
        let scope = format!("{}/{player:?}/{}", call.caller, call.function);
        let key = call.key.as_deref().map(|key| CommitKey::chosen(scope, key, FOR_EVER));
        Ok(CallKey {
            key: key.transpose()?.map(|key| asker.bind(key, calling)),
            asker,
            player,
            calling,
        })
    }

    /// Returns the stored answer for a call's idempotency key, or `None` if the function has to run.
    ///
    /// # Errors
    /// The first call with this key failed, and that failure is final.
    pub fn receipt(&mut self, call: &CallKey) -> Result<Option<Receipt>, Rejection> {
        if let Some(key) = &call.key
            && self.first(call).is_some_and(|first| call.asker.tries_again(&first))
        {
            self.subjects.used.remove(&name_of(key));
        }
        match self.first(call) {
            Some(first) if Failed::of(&first).is_some() => Err(Rejection::new("failed", Failed::REPEATED)),
            first => Ok(first),
        }
    }

    /// Records under a call's idempotency key that the call has failed.
    pub fn fail_call(&mut self, call: &CallKey) {
        let failed = Failed {
            code: ErrorCode::FunctionFailed,
            kind: None,
            session: call.asker.session(),
            at_ms: 0,
        };
        self.keep(call, Ending::Failed(failed));
    }

    /// Parses the `return` or `refuse` request that ends a function's run into a commit for [`Memory::end_call`].
    pub fn read_end(&mut self, module: &str, call: &CallKey, json: &str, seen: Vec<Seen>) -> Result<Commit, BadEnd> {
        let mut commit = self.new_commit(module);
        commit.player = call.player;
        commit.of_function(json, (call.calling, seen), FOR_EVER, &mut self.players.reader())
    }

    /// Applies the commit that ends a function's run. Returns the call's answer and whether that answer came from this commit, or `None` if
    /// the function must run again.
    pub fn end_call(&mut self, call: &CallKey, mut commit: Commit) -> Result<Option<(Receipt, bool)>, BadEnd> {
        if let Some(first) = self.first(call) {
            return Ok(Some((first, false)));
        }
        let receipt = commit.receipt.clone().expect("the end of a run has the answer");
        if !commit.writes() {
            self.keep(call, Ending::Answered(receipt.clone()));
            return Ok(Some((receipt, true)));
        }
        if commit.has_stale_content(|collection, key| Some(self.content(collection.into(), key.into())?.1)) {
            return Ok(None);
        }
        commit.keys.splice(..0, call.key.clone());
        match self.apply(&commit) {
            Committed::Applied(_) => Ok(Some((receipt, true))),
            Committed::Repeat(first) => {
                self.keep(call, Ending::Answered(first.clone()));
                Ok(Some((first, false)))
            }
            Committed::Stale(_) => Ok(None),
            Committed::Refused(why) if why.is_authors_fault() => Err(BadEnd::Malformed(why)),
            Committed::Refused(why) => {
                self.keep(call, Ending::Rejected(why.message.clone()));
                Ok(Some((Receipt::Refused(why.message), false)))
            }
        }
    }

    /// Builds the key of a value that is accessed through the `storage` interface of match.wit.
    pub fn value_key(&mut self, owner: Option<&str>, collection: String, key: String) -> ValueKey {
        let (module, owner) = (Some(NAMESPACE.to_owned()), owner.map(|name| self.players.id(name)));
        ValueKey {
            module,
            owner,
            collection,
            key,
        }
    }

    /// Returns the value stored under `key`, if any.
    pub fn value(&self, key: &ValueKey) -> Option<ValueRow> {
        self.values(key).next().filter(|row| row.key == key.key)
    }

    /// Returns the values whose keys begin with that of `prefix`, in the order of their keys.
    pub fn values(&self, prefix: &ValueKey) -> impl Iterator<Item = ValueRow> {
        let start = prefix.columns();
        let rows = self.subjects.values.rows().range(start.clone()..);
        let rows = rows.take_while(move |(columns, _)| columns[..3] == start[..3] && columns[3].starts_with(&start[3]));
        rows.filter_map(|([.., key], row)| {
            let (key, value, version) = (key.clone(), row.written.clone()?, row.version.clone()?);
            Some(ValueRow { key, value, version })
        })
    }

    /// Writes or deletes a value outside of a commit.
    pub fn write(&mut self, change: &ValueChange) -> WriteOutcome {
        let outcome = self
            .subjects
            .values
            .change(change, || next(&mut self.serial).to_string());
        self.subjects.values.keep();
        outcome
    }

    /// Returns an item of shared content, with its version.
    pub fn content(&self, collection: String, key: String) -> Option<(Bytes, String)> {
        self.content.get(&(collection, key)).cloned()
    }

    /// Returns all changes of counters, in order.
    pub fn ledger(&self) -> &[Line] {
        &self.subjects.counters.lines
    }

    /// Returns a player's notifications, the oldest first.
    pub fn notifications(&mut self, player: &str) -> impl Iterator<Item = &Notify> {
        let player = self.players.id(player);
        let all = self.subjects.social.notifications.iter().map(|new| &new.notify);
        all.filter(move |notify| notify.player == player)
    }

    /// What a call gets whose idempotency key is known.
    fn first(&self, call: &CallKey) -> Option<Receipt> {
        let key = call.key.as_ref()?;
        let first = key.repeat(self.subjects.used.get(&name_of(key))?);
        Some(first.unwrap_or_else(|why| Receipt::Refused(why.message)))
    }

    /// Stores a call's outcome under its idempotency key, unless the key already has an answer.
    fn keep(&mut self, call: &CallKey, ending: Ending) {
        if let Some(key) = &call.key
            && let Some(receipt) = call.asker.receipt(ending, false)
        {
            self.subjects.used.entry(name_of(key)).or_insert(Used {
                receipt,
                player: call.player,
                purpose: key.purpose,
            });
        }
    }

    fn new_commit(&self, module: &str) -> Commit {
        Commit::new(NAMESPACE, module, String::new(), self.queue.now_ms())
    }

    fn apply(&mut self, commit: &Commit) -> Committed {
        let now_ms = self.queue.now_ms();
        for (name, (_, is_brief)) in self.expiries.extract_if(.., |_, (at_ms, _)| *at_ms <= now_ms) {
            if let Some(used) = self.subjects.used.remove(&name).filter(|_| !is_brief) {
                let receipt = Receipt::Data("null".into());
                self.subjects.used.insert(name, Used { receipt, ..used });
            }
        }
        self.subjects.social.graph.now_ms = now_ms;
        for board in self.subjects.scores.boards.values_mut() {
            board.now_ms = now_ms as i64;
        }
        let commit = commit.with_group_ids(|| next(&mut self.serial).into());
        let committed = self.subjects.commit(&commit, || next(&mut self.serial).to_string());
        if !matches!(committed, Committed::Applied(_)) {
            return committed;
        }
        for (name, key) in commit.key_names().zip(&commit.keys).filter(|(_, key)| key.is_once()) {
            let for_ms = if key.is_brief { key.keep_ms } else { ANSWER_MS };
            self.expiries.insert(name, (now_ms + for_ms, key.is_brief));
        }
        for op in &commit.ops {
            let Op::Enqueue(job) = op else { continue };
            match &job.target {
                JobTarget::Function { name } => self.queue.enqueue(&commit.module, name, &job.data, job.after_ms),
                JobTarget::Webhook { .. } | JobTarget::Signal { .. } => self.sent.push(job.clone()),
            }
        }
        committed
    }
}

fn next(serial: &mut u64) -> u64 {
    *serial += 1;
    *serial
}

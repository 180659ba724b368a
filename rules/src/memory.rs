//! The backend of one namespace in memory, for the mock hosts: it answers requests and applies commits as a node does with its default
//! configuration, and keeps the jobs and schedules. It runs no module, and its clock moves only when the caller says so.
//!
//! Unlike a node it takes any name for a player, and forgets no key, period or notification.

mod players;
mod queue;
mod reads;

use std::collections::BTreeMap;

use bytes::Bytes;

use self::players::Players;
pub use self::queue::{Failure, Job, Queue};
use crate::boards::{Board, Definition};
use crate::commit::{BadEnd, Commit, CommitKey, Committed, Op, Receipt, Seen};
use crate::counters::Line;
use crate::jobs::{Enqueue, JobTarget};
use crate::notifications::Notify;
use crate::op::Rejection;
use crate::subjects::Subjects;
use crate::values::{ValueChange, ValueKey, ValueRow, WriteOutcome};

const NAMESPACE: &str = "mock";

const FOR_EVER: u64 = u64::MAX;

/// One namespace.
#[derive(Debug, Default)]
pub struct Memory {
    /// The clock, the jobs and the schedules.
    pub queue: Queue,
    /// The webhooks and signals of applied commits, in their order.
    pub sent: Vec<Enqueue>,
    subjects: Subjects,
    /// Shared content with its version, by collection and key.
    content: BTreeMap<(String, String), (Bytes, String)>,
    players: Players,
    serial: u64,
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

    /// Applies a match's request `commit`, and returns the JSON of its result.
    pub fn commit(&mut self, module: &str, match_id: &str, json: &str) -> Result<String, Rejection> {
        let commit = self.new_commit(module);
        let commit = commit.of_request(&match_id, json, FOR_EVER, &mut self.players.reader())?;
        self.apply(&commit).answer()
    }

    /// Returns the key of a call, within the scope in which it counts.
    pub fn call_key(scope: &str, key: Option<&str>) -> Result<Option<CommitKey>, Rejection> {
        key.map(|key| CommitKey::chosen(scope, key, FOR_EVER)).transpose()
    }

    /// Returns the first answer under a call's key.
    pub fn receipt(&self, key: Option<&CommitKey>) -> Option<Receipt> {
        let name = (NAMESPACE.to_owned(), key?.key.clone());
        self.subjects.receipts.get(&name).cloned()
    }

    /// Reads the request `return` or `refuse` of a function's run, for [`Memory::end_call`].
    pub fn read_end(&mut self, module: &str, json: &str, seen: Vec<Seen>) -> Result<Commit, BadEnd> {
        let commit = self.new_commit(module);
        commit.of_function(json, seen, FOR_EVER, &mut self.players.reader())
    }

    /// Applies the commit of a function's run, and returns the call's answer, and whether this commit has given it.
    /// None if the function must run again.
    pub fn end_call(&mut self, key: Option<&CommitKey>, mut commit: Commit) -> Result<Option<(Receipt, bool)>, BadEnd> {
        if commit.ops.is_empty() && commit.keys.is_empty() {
            commit.seen.clear();
        }
        commit.keys.splice(..0, key.cloned());
        match self.apply(&commit) {
            Committed::Applied(_) => Ok(commit.receipt.map(|receipt| (receipt, true))),
            Committed::Repeat(first) => Ok(Some((first, false))),
            Committed::Stale(_) => Ok(None),
            Committed::Refused(why) if why.is_authors_fault() => Err(BadEnd::Malformed(why)),
            Committed::Refused(why) => Ok(Some((Receipt::Refused(why.message), false))),
        }
    }

    /// Returns the key of a value in `storage` of match.wit.
    pub fn value_key(&mut self, owner: Option<&str>, collection: String, key: String) -> ValueKey {
        let (module, owner) = (Some(NAMESPACE.to_owned()), owner.map(|name| self.players.id(name)));
        ValueKey {
            module,
            owner,
            collection,
            key,
        }
    }

    /// Returns a value.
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

    fn new_commit(&self, module: &str) -> Commit {
        Commit::new(NAMESPACE, module, String::new(), self.queue.now_ms())
    }

    fn apply(&mut self, commit: &Commit) -> Committed {
        self.subjects.social.graph.now_ms = self.queue.now_ms();
        for board in self.subjects.scores.boards.values_mut() {
            board.now_ms = self.queue.now_ms() as i64;
        }
        let commit = commit.with_group_ids(|| next(&mut self.serial).into());
        let committed = self.subjects.commit(&commit, || next(&mut self.serial).to_string());
        for op in commit.ops.iter().filter(|_| matches!(committed, Committed::Applied(_))) {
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

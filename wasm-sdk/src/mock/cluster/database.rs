//! The mock's database of one namespace: reads, and commits that are all or nothing and count once for each key. It runs no match and
//! no function.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::boards::Boards;
use super::draft::Draft;
use super::relations::Relations;
use super::wire::{self, Add, BoardRead, Op, WHOLE_MAX, Webhook, Write, check_text, invalid};
use crate::backend::{Failed, base64};
use crate::payload::Payload;
use crate::types::Entry;

const OPS_MAX: usize = 1_000;
const AFTER_MS_MAX: u64 = 400 * 86_400_000;

/// An owner, a collection and a key.
pub(super) type Place = (Option<String>, String, String);

/// A change of a counter.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct LedgerLine {
    /// The counter's owner; empty for the namespace's own.
    pub owner: String,
    /// The counter's name.
    pub name: String,
    /// The change.
    pub amount: i64,
    /// The counter after the change.
    pub value: i64,
    /// The reason that the commit gave.
    pub reason: Option<String>,
}

/// A notification that a commit has sent.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Notification {
    /// Its kind.
    pub kind: String,
    /// Its data.
    pub data: Value,
}

/// A job that waits, or has failed for good.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Job {
    /// The name of the job.
    pub name: String,
    /// Its input.
    pub data: Value,
    /// When it first was or will be due, in Unix milliseconds.
    pub due_ms: u64,
    /// How often it has been tried.
    pub attempts: u32,
    /// Why the last attempt failed.
    pub error: Option<String>,
}

/// Something that a function has read. Its commit is stale unless a new read gives the same.
pub(super) enum Seen {
    Value(Place, Option<String>),
    Counter(String, String, i64),
    /// A request and its Unix time, with the scores.
    Scores(BoardRead, u64, Vec<Option<i64>>),
}

#[derive(Default)]
pub(super) struct Database {
    pub(super) now_ms: u64,
    pub(super) values: Draft<Place, Entry>,
    pub(super) content: BTreeMap<(String, String), Entry>,
    pub(super) counters: Draft<(String, String), i64>,
    pub(super) boards: Boards,
    pub(super) relations: Relations,
    /// The first answer under each key.
    pub(super) receipts: BTreeMap<String, Value>,
    pub(super) ledger: Vec<LedgerLine>,
    pub(super) notifications: BTreeMap<String, Vec<Notification>>,
    pub(super) webhooks: Vec<Webhook>,
    /// By the time of the next attempt, and then in the order of their commits.
    pub(super) jobs: BTreeMap<(u64, u64), Job>,
    /// By the id or the name of their match.
    pub(super) signals: Vec<(String, Value)>,
    serial: u64,
}

impl Database {
    /// Returns a number that was not returned before.
    pub(super) fn serial(&mut self) -> u64 {
        self.serial += 1;
        self.serial
    }

    pub(super) fn counter(&self, owner: &str, name: &str) -> i64 {
        let counter = self.counters.get(&(owner.to_owned(), name.to_owned()));
        counter.copied().unwrap_or(0)
    }

    pub(super) fn version(&self, place: &Place) -> Option<String> {
        self.values.get(place).map(|entry| entry.version.clone())
    }

    /// Returns the values whose keys begin with the key of `place`, in key order.
    pub(super) fn scan<'a>(&'a self, place: &'a Place) -> impl Iterator<Item = &'a Entry> {
        let is_within = |other: &Place| other.0 == place.0 && other.1 == place.1 && other.2.starts_with(&place.2);
        let rows = self.values.range(place.clone()..);
        rows.take_while(move |(other, _)| is_within(other))
            .map(|(_, entry)| entry)
    }

    pub(super) fn holds(&self, seen: &Seen) -> bool {
        match seen {
            Seen::Value(place, version) => self.version(place) == *version,
            Seen::Counter(owner, name, value) => self.counter(owner, name) == *value,
            Seen::Scores(read, at_ms, scores) => self.boards.scores(read, *at_ms).as_ref() == Ok(scores),
        }
    }

    /// Returns the first answer under any of these keys.
    pub(super) fn receipt(&self, keys: &[String]) -> Option<Value> {
        keys.iter().find_map(|key| self.receipts.get(key)).cloned()
    }

    /// Applies all operations or none, and returns their results. The keys get `receipt`, or else the results.
    pub(super) fn commit(&mut self, keys: Vec<String>, ops: Vec<Op>, receipt: Option<&Value>) -> Result<Value, Failed> {
        if ops.len() > OPS_MAX {
            return Err(invalid(format!(
                "a commit has at most {OPS_MAX} operations, not {}",
                ops.len()
            )));
        }
        let lines = self.ledger.len();
        let apply = |(index, op)| {
            let index = Some(index);
            self.apply(op).map_err(|failed| Failed { index, ..failed })
        };
        let results: Result<Value, Failed> = ops.iter().enumerate().map(apply).collect();
        let is_accepted = results.is_ok();
        self.values.end(is_accepted);
        self.counters.end(is_accepted);
        self.boards.scores.end(is_accepted);
        self.relations.rows.end(is_accepted);
        self.relations.groups.end(is_accepted);
        let results = results.inspect_err(|_| self.ledger.truncate(lines))?;
        ops.into_iter().for_each(|op| self.send(op));
        for key in keys {
            self.receipts.insert(key, receipt.unwrap_or(&results).clone());
        }
        Ok(results)
    }

    fn apply(&mut self, op: &Op) -> Result<Value, Failed> {
        match op {
            Op::Put(write) => return self.put(write, Some(write.value.clone().into())),
            Op::Delete(write) => return self.put(write, None),
            Op::Add(add) => return self.add(add),
            Op::Submit(submit) => return self.boards.submit(submit, self.now_ms),
            Op::Relate(relate) => return self.relations.relate(relate, self.now_ms),
            Op::Notify { kind, data, .. } => {
                check_text("a notification's kind", kind, 1..=64)?;
                wire::check_data("a notification's data", data, 4 << 10)?;
            }
            Op::Job { after_ms: Some(ms), .. } if *ms > AFTER_MS_MAX => {
                return Err(invalid("a job is due within 400 days: give a delay, not a time"));
            }
            Op::Job { data, .. } | Op::Signal { data, .. } => wire::check_data("data", data, 64 << 10)?,
            Op::Webhook(Webhook { kind, data, .. }) => {
                check_text("a webhook's type", kind, 1..=128)?;
                wire::check_data("data", data, 64 << 10)?;
            }
        }
        Ok(json!({}))
    }

    /// Queues what an accepted commit sends.
    fn send(&mut self, op: Op) {
        match op {
            Op::Notify { player, kind, data } => {
                let inbox = self.notifications.entry(player).or_default();
                inbox.push(Notification { kind, data });
            }
            Op::Job {
                function,
                data,
                after_ms,
            } => self.enqueue(function, data, after_ms.unwrap_or(0)),
            Op::Webhook(webhook) => self.webhooks.push(webhook),
            Op::Signal { target, data } => self.signals.push((target, data)),
            Op::Put(_) | Op::Delete(_) | Op::Add(_) | Op::Submit(_) | Op::Relate(_) => {}
        }
    }

    pub(super) fn enqueue(&mut self, name: String, data: Value, after_ms: u64) {
        let job = Job {
            name,
            data,
            due_ms: self.now_ms.saturating_add(after_ms),
            attempts: 0,
            error: None,
        };
        let turn = (job.due_ms, self.serial());
        self.jobs.insert(turn, job);
    }

    fn put(&mut self, write: &Write, data: Option<Payload>) -> Result<Value, Failed> {
        let Write { collection, key, .. } = write;
        check_text("a collection", collection, 1..=512)?;
        check_text("a key", key, 1..=512)?;
        let place = (write.owner.clone(), collection.clone(), key.clone());
        if !self.is_expected(&place, write.version.as_deref()) {
            return Err(Failed::new(
                "conflict",
                format!("{collection}/{key} has another version"),
            ));
        }
        Ok(self
            .write(place, data)
            .map_or(json!({}), |version| json!({ "version": version })))
    }

    /// Returns whether a value has the expected version, where the empty one expects no value.
    pub(super) fn is_expected(&self, place: &Place, expected: Option<&str>) -> bool {
        expected.is_none_or(|expected| expected == self.version(place).unwrap_or_default())
    }

    /// Sets or deletes a value in the draft, and returns its version.
    pub(super) fn write(&mut self, place: Place, data: Option<Payload>) -> Option<String> {
        let (key, version) = (place.2.clone(), self.serial().to_string());
        self.values
            .set(place.clone(), data.map(|data| Entry { key, data, version }));
        self.version(&place)
    }

    fn add(&mut self, add: &Add) -> Result<Value, Failed> {
        let (owner, name, amount) = (add.owner.clone().unwrap_or_default(), add.name.clone(), add.amount);
        check_text("an owner", &owner, 0..=128)?;
        check_text("a counter's name", &name, 1..=128)?;
        check_text("a reason", add.reason.as_deref().unwrap_or_default(), 0..=256)?;
        wire::check_whole("an amount", amount)?;
        let value = self.counter(&owner, &name) + amount;
        let floor = add.floor.unwrap_or(0).max(-WHOLE_MAX);
        let ceiling = add.ceiling.unwrap_or(WHOLE_MAX).min(WHOLE_MAX);
        if amount < 0 && value < floor {
            return Err(Failed::new("floor", format!("{name} would fall below {floor}")));
        }
        if amount > 0 && value > ceiling {
            return Err(Failed::new("ceiling", format!("{name} would rise above {ceiling}")));
        }
        if amount != 0 {
            self.counters.set((owner.clone(), name.clone()), Some(value));
            self.ledger.push(LedgerLine {
                owner,
                name,
                amount,
                value,
                reason: add.reason.clone(),
            });
        }
        Ok(json!({ "value": value }))
    }
}

/// Returns a value as the backend answers it.
pub(super) fn found(entry: &Entry) -> Value {
    let Entry { key, data, version } = entry;
    match serde_json::from_slice::<Value>(data) {
        Ok(value) => json!({ "key": key, "value": value, "version": version }),
        Err(_) => json!({ "key": key, "base64": base64::encode(data), "version": version }),
    }
}

//! The backends in memory behind the `MockBackend`s of one run of tests. `wasm-sdk/typescript/sdk/mock-store.ts` gives the orders. The rules are
//! those of `rookery_rules`, and this file only translates.

use std::collections::{BTreeMap, BTreeSet};

use rookery_rules::boards::Definition;
use rookery_rules::commit::{BadEnd, Seen};
use rookery_rules::memory::Memory;
use rookery_rules::op::{self, Rejection};
use rookery_rules::requests::{Way, answer_json, json_of};
use rookery_rules::schedule::Schedule;
use rookery_rules::values::{Expect, ValueChange, ValueRow};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The backends by their numbers.
#[derive(Default)]
pub(super) struct MockBackends {
    memories: BTreeMap<u32, Memory>,
    /// What each run of a function has read, by its number.
    runs: BTreeMap<u32, Vec<Seen>>,
}

/// A backend, its time, the module that asks, and what it asks for.
#[derive(Deserialize)]
struct Envelope(u32, u64, String, Order);

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
enum Order {
    Board(String, Value),
    /// A schedule's name and declaration, and the module's jobs.
    Schedule(String, Schedule, BTreeSet<String>),
    Hold(Option<String>),
    /// A collection, a key and JSON.
    Content(String, String, String),
    /// A request, and the run that makes it.
    Read(String, Option<u32>),
    /// Checks a request of a public read.
    ReadOnly(String),
    /// A match and its request.
    Commit(String, String),
    Receipt(CallKey),
    Fail(CallKey),
    /// A run and its last request.
    End(u32, String, CallKey),
    Value(Place),
    Values(Place),
    /// The last field is the expected version.
    Write(Place, Option<Payload>, Option<String>),
    NextJob(u64),
    Jobs(()),
    Ledger(Option<String>),
}

/// A caller, a scope, and the key of a call within it.
type CallKey = (String, String, Option<String>);

/// An owner, a collection, and a key or how keys begin.
type Place = (Option<String>, String, String);

#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum Payload {
    Text(String),
    Bytes(Vec<u8>),
}

impl MockBackends {
    /// Carries out an order, and answers as a node answers a request.
    pub(super) fn answer(&mut self, json: &str) -> String {
        answer_json(op::read(json).and_then(|envelope| self.carry_out(envelope)))
    }

    fn carry_out(&mut self, Envelope(backend, now_ms, module, order): Envelope) -> Result<String, Rejection> {
        let memory = self.memories.entry(backend).or_default();
        memory.queue.keep_up(now_ms);
        let call_key = |(caller, scope, key): CallKey| Memory::call_key(&caller, &scope, key.as_deref());
        let mut key_of = |(owner, collection, key): Place| memory.value_key(owner.as_deref(), collection, key);
        Ok(match order {
            Order::Board(name, rules) => {
                let fault = |fault| Rejection::invalid(format_args!("the leaderboard {name:?}: {fault}"));
                memory.define(&name, Definition::declared(&rules).map_err(fault)?);
                "null".into()
            }
            Order::Schedule(name, schedule, jobs) => {
                let followed = memory.queue.follow(&module, &name, schedule, |job| jobs.contains(job));
                followed.map_err(Rejection::invalid)?;
                "null".into()
            }
            Order::Hold(job) => {
                memory.queue.hold(&module, job.as_deref());
                "null".into()
            }
            Order::Content(collection, key, json) => {
                memory.set_content(collection, key, json);
                "null".into()
            }
            Order::Read(json, Some(run)) => memory.read(&json, self.runs.entry(run).or_default())?,
            Order::Read(json, None) => memory.read(&json, &mut Vec::new())?,
            Order::ReadOnly(json) if Way::of(&json) == Way::Outside => {
                return Err(rookery_rules::read_only::rejection(&json));
            }
            Order::ReadOnly(_) => "null".into(),
            Order::Commit(match_id, json) => memory.commit(&module, &match_id, &json)?,
            Order::Receipt(key) => json_of(&memory.receipt(call_key(key)?.as_ref())?),
            Order::Fail(key) => {
                memory.fail_call(call_key(key)?.as_ref());
                "null".into()
            }
            Order::End(run, json, key) => {
                let (key, seen) = (call_key(key)?, self.runs.remove(&run).unwrap_or_default());
                let commit = memory.read_end(&module, &json, seen);
                match commit.and_then(|commit| memory.end_call(key.as_ref(), commit)) {
                    Ok(receipt) => json_of(&receipt),
                    Err(BadEnd::Malformed(why)) => return Err(why),
                    Err(why @ (BadEnd::LongAnswer(_) | BadEnd::ManyReads)) => return Err(Rejection::invalid(why)),
                }
            }
            Order::Value(place) => {
                let key = key_of(place);
                rows(memory.value(&key))
            }
            Order::Values(place) => {
                let prefix = key_of(place);
                rows(memory.values(&prefix))
            }
            Order::Write(place, payload, version) => {
                let value = payload.map(|payload| match payload {
                    Payload::Text(text) => text.into(),
                    Payload::Bytes(bytes) => bytes.into(),
                });
                let (key, expect) = (key_of(place), Expect::of(version));
                json_of(&memory.write(&ValueChange { key, value, expect }))
            }
            Order::NextJob(until_ms) => json_of(&memory.queue.next_job(until_ms)),
            Order::Jobs(()) => json_of(&Vec::from_iter(memory.queue.waiting())),
            Order::Ledger(owner) => {
                let (owner, lines) = (owner.unwrap_or_default(), memory.ledger().iter());
                let own = lines.filter(|([_, of, _], ..)| *of == owner);
                let own = own.map(|([.., name], _, amount, value, reason, ..)| json!([name, amount, value, reason]));
                own.collect::<Value>().to_string()
            }
        })
    }
}

/// The JSON of values, each `[key, payload, version]`.
fn rows(rows: impl IntoIterator<Item = ValueRow>) -> String {
    let rows = rows.into_iter().map(|ValueRow { key, value, version }| {
        let text = String::from_utf8(value.into()).map(Payload::Text);
        (
            key,
            text.unwrap_or_else(|error| Payload::Bytes(error.into_bytes())),
            version,
        )
    });
    json_of(&Vec::from_iter(rows))
}

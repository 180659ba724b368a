//! Implements the in-memory backends behind the `MockBackend`s of one test run. `wasm-sdk/typescript/sdk/mock-store.ts` sends the commands.
//! The rules are in `rookery_rules`, and this file only translates.

use std::collections::{BTreeMap, BTreeSet};

use rookery_rules::boards::Definition;
use rookery_rules::commit::{BadEnd, Seen};
use rookery_rules::memory::{Call, Memory};
use rookery_rules::op::{self, Rejection};
use rookery_rules::requests::{Way, answer_json, json_of};
use rookery_rules::schedule::Schedule;
use rookery_rules::values::{Expect, ValueChange, ValueRow};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The in-memory backends of a test run, by their numbers.
#[derive(Default)]
pub(super) struct MockBackends {
    memories: BTreeMap<u32, Memory>,
    /// What each run of a backend function has read, by the run's number.
    runs: BTreeMap<u32, Vec<Seen>>,
}

/// A command from the TypeScript mock: the backend's number, its current time in milliseconds, the calling module, and the command itself.
#[derive(Deserialize)]
struct Envelope(u32, u64, String, Order);

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
enum Order {
    Board(String, Value),
    /// Declares a schedule. Holds its name, its declaration, and the names of the module's jobs.
    Schedule(String, Schedule, BTreeSet<String>),
    Hold(Option<String>),
    /// Sets a value of shared content. Holds the collection, the key and the value as JSON.
    Content(String, String, String),
    /// Performs a read. Holds the request as JSON, and the number of the function run that makes it, if any.
    Read(String, Option<u32>),
    /// Checks that this request is allowed in a public read, which must be read-only.
    ReadOnly(String),
    /// Applies a match's commit. Holds the match's id and the request as JSON.
    Commit(String, String),
    Receipt(Call),
    Fail(Call),
    /// Ends a function's run. Holds the run's number, and its final request as JSON.
    End(u32, String, Call),
    Value(Place),
    Values(Place),
    /// Writes a stored value, or deletes it if the payload is `None`. The last field is the expected version.
    Write(Place, Option<Payload>, Option<String>),
    NextJob(u64),
    Jobs(()),
    Ledger(Option<String>),
}

/// Addresses stored values: an owner, a collection, and a key or key prefix.
type Place = (Option<String>, String, String);

#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum Payload {
    Text(String),
    Bytes(Vec<u8>),
}

impl MockBackends {
    /// Executes a command from the TypeScript mock, and answers in the format in which a node answers a request.
    pub(super) fn answer(&mut self, json: &str) -> String {
        answer_json(op::read(json).and_then(|envelope| self.carry_out(envelope)))
    }

    fn carry_out(&mut self, Envelope(backend, now_ms, module, order): Envelope) -> Result<String, Rejection> {
        let memory = self.memories.entry(backend).or_default();
        memory.queue.keep_up(now_ms);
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
            Order::Receipt(call) => {
                let key = memory.call_key(&call)?;
                json_of(&memory.receipt(&key)?)
            }
            Order::Fail(call) => {
                let key = memory.call_key(&call)?;
                memory.fail_call(&key);
                "null".into()
            }
            Order::End(run, json, call) => {
                let (key, seen) = (memory.call_key(&call)?, self.runs.remove(&run).unwrap_or_default());
                let commit = memory.read_end(&module, &key, &json, seen);
                match commit.and_then(|commit| memory.end_call(&key, commit)) {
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

/// Encodes stored values as a JSON array, each as `[key, payload, version]`.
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

//! Mocks a cluster's backend: one namespace in memory, with its modules' functions. The rules and the data come from `rookery_rules`. It
//! never calls a match; a [`Host`](super::Host) forwards its match's requests here.

mod answering;
mod records;
mod running;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::fmt;
use std::sync::{Arc, Mutex};

use rookery_rules::boards::Definition;
use rookery_rules::commit::{BadEnd, Receipt};
use rookery_rules::jobs::{Enqueue, JobTarget};
use rookery_rules::memory::{self, Failure};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::outputs::Request;
use super::recorder::EPOCH_MS;
use crate::backend::json::Object;
use crate::backend::{Backend, BoardQuery, Commit, Committed, Failed, Owner, RelationQuery, Response, Way, decode};
use crate::context::Level;

use answering::{MODULE, Services, lock};
use records::parse;
use running::Runs;

pub(super) use answering::{Outcome, SCAN_MAX};
pub use records::{CreatedMatch, Job, LedgerLine, Notification, Outbound, Webhook};
pub use running::CallError;

/// The maximum number of jobs run at one instant. Beyond it, the mock assumes that jobs are queueing each other endlessly.
const JOBS_AT_ONCE_MAX: u32 = 100_000;

type Interruption = Box<dyn FnOnce(&Cluster) + Send>;

/// The backend of a cluster, in memory and with a node's rules, for tests of functions and of matches
/// [that run on it](super::Builder::on). A clone is a handle to the same cluster.
///
/// A player is any name, which is also the player's id. The clock begins at the first second of 2024, a Monday. The
/// [module `backend`](crate::backend) has an example.
#[derive(Clone)]
pub struct Cluster(Arc<Shared>);

#[derive(Default)]
struct Shared {
    services: Services,
    modules: Mutex<Vec<Arc<Backend>>>,
    interruptions: Mutex<VecDeque<Interruption>>,
    log: Mutex<Vec<(Level, String)>>,
}

impl fmt::Debug for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cluster").finish_non_exhaustive()
    }
}

/// Setting the cluster up.
impl Cluster {
    /// Returns an empty cluster on which a module with this backend is published.
    ///
    /// # Panics
    /// When the declarations have faults.
    pub fn new(backend: Backend) -> Self {
        let cluster = Self(Arc::default());
        cluster.keep_up(EPOCH_MS);
        cluster.publish(backend);
        cluster
    }

    /// Adds a module that shares the namespace. Of two functions with one name, the later is called.
    ///
    /// # Panics
    /// As [`new`](Cluster::new).
    pub fn publish(&self, backend: Backend) {
        let (mut faults, declared) = (backend.faults(), parse(&backend.declaration(false)));
        let mut memory = self.0.services.memory();
        for (name, _) in &backend.leaderboards {
            match Definition::declared(&declared["leaderboards"][name]) {
                Ok(definition) => memory.define(name, definition),
                Err(fault) => faults.push(format!("the leaderboard {name:?}: {fault}")),
            }
        }
        for (name, _) in &backend.schedules {
            let schedule =
                Deserialize::deserialize(&declared["schedules"][name]).expect("the SDK writes what a node reads");
            // `Backend::faults` has checked the job.
            faults.extend(memory.queue.follow(MODULE, name, schedule, |_| true).err());
        }
        assert!(
            faults.is_empty(),
            "the node would refuse this module: {}",
            faults.join("; ")
        );
        lock(&self.0.modules).push(Arc::new(backend));
    }

    /// Applies a commit directly, for example to give players their starting gold in a test.
    pub fn commit(&self, commit: impl AsRef<Commit>) -> Result<Committed, Failed> {
        let key = self.0.services.memory().serial().to_string();
        let request = commit.as_ref().within(Object::op("commit").with("key", &key));
        decode(self.serve("", &request.text()))
    }

    /// Sets a value of the shared read-only content.
    pub fn set_content(&self, collection: &str, key: &str, value: Value) {
        self.0
            .services
            .memory()
            .set_content(collection.to_owned(), key.to_owned(), value.to_string());
    }

    /// Mocks an endpoint for HTTP requests. `answer` returns a response, or a code such as `timeout` or `unreachable`. Webhooks need
    /// no endpoint: they are [kept](Cluster::webhooks).
    pub fn endpoint(
        &self,
        name: &str,
        answer: impl FnMut(&Outbound) -> Result<Response, &'static str> + Send + 'static,
    ) {
        lock(&self.0.services.endpoints).insert(name.to_owned(), Arc::new(Mutex::new(answer)));
    }

    /// Runs `meanwhile` once, between the reads and the commit of the next function that commits. If it changes what the function
    /// has read, the function runs again, as on a node.
    pub fn before_commit(&self, meanwhile: impl FnOnce(&Cluster) + Send + 'static) {
        lock(&self.0.interruptions).push_back(Box::new(meanwhile));
    }
}

/// Calling functions.
impl Cluster {
    /// Calls a function as a player.
    pub fn call(&self, player: &str, name: &str, data: Value) -> Result<Value, CallError> {
        self.run(call("function", name, "player", Some(player), data))
    }

    /// Calls a function as a player, with a key. A repeat with the key changes nothing and gets the first answer, or the
    /// function's first refusal.
    pub fn call_with_key(&self, player: &str, name: &str, data: Value, key: &str) -> Result<Value, CallError> {
        let mut call = call("function", name, "player", Some(player), data);
        call["key"] = key.into();
        self.run(call)
    }

    /// Calls a function, a job or a hook as an operator. Once a job has been called this way, the clock no longer triggers its schedules.
    pub fn call_as_operator(&self, name: &str, data: Value) -> Result<Value, CallError> {
        let mut kinds = ["function", "job", "hook"].into_iter();
        let kind = kinds.find(|kind| self.module(kind, name).is_some());
        self.0.services.memory().queue.hold(MODULE, Some(name));
        let body = (kind == Some("hook")).then(|| data.to_string());
        let mut call = call(kind.ok_or(CallError::NotFound)?, name, "operator", None, data);
        call["body"] = body.into();
        self.run(call)
    }

    /// Calls a hook with the body and the headers of a request whose signature is good.
    pub fn hook(&self, name: &str, body: Value, headers: &[(&str, &str)]) -> Result<Value, CallError> {
        let text = body.to_string();
        let mut call = call("hook", name, "hook", None, body);
        call["body"] = text.into();
        call["headers"] = Value::Object(
            headers
                .iter()
                .map(|(name, value)| ((*name).into(), json!(value)))
                .collect(),
        );
        self.run(call)
    }

    /// Calls a function as a public read does, with the fields of a query. Nothing is cached.
    pub fn read(&self, name: &str, query: &[(&str, &str)]) -> Result<Value, CallError> {
        let fields = query.iter().map(|(name, value)| ((*name).into(), json!(value)));
        self.run(call("function", name, "read", None, Value::Object(fields.collect())))
    }

    /// Calls the gate `signIn`, `name`, `chat`, `ticket`, `join`, `watch` or `replay` for a player. `data` has the fields of the gate's
    /// input.
    ///
    /// `watch` and `replay` answer `true` or `{"seats": ..}`. The others answer `null`, or a replacement as `{"text": ..}`, `{"properties":
    /// ..}` or `{"data": ..}`.
    pub fn gate(&self, player: &str, name: &str, data: Value) -> Result<Value, CallError> {
        self.run(call("gate", name, "gate", Some(player), data))
    }

    /// Advances the clock, fires the schedules and runs each job at its time; `advance(0)` runs those that are due. A job that fails is
    /// tried again after 5 s, then after twice as long each time up to an hour, for a day.
    pub fn advance(&self, ms: u64) {
        let (until_ms, mut at_once) = (self.unix_ms() + ms, 0);
        loop {
            let before_ms = self.unix_ms();
            let Some(job) = self.0.services.memory().queue.next_job(until_ms) else {
                return;
            };
            at_once = if self.unix_ms() > before_ms { 0 } else { at_once + 1 };
            assert!(at_once < JOBS_AT_ONCE_MAX, "jobs queue each other without end");
            self.attempt(job);
        }
    }

    /// Runs a schedule's job now, and all jobs that are due. From then on the schedules of that job fire only by this method.
    ///
    /// # Panics
    /// When no module declares the schedule.
    pub fn fire(&self, schedule: &str) {
        let is_declared = self.0.services.memory().queue.fire(MODULE, schedule);
        assert!(is_declared, "there is no such schedule");
        self.advance(0);
    }

    /// Keeps the clock from firing the schedules that are declared so far.
    pub fn hold_schedules(&self) {
        self.0.services.memory().queue.hold(MODULE, None);
    }

    fn attempt(&self, job: memory::Job) {
        let mut call = call("job", &job.name, "job", None, parse(&job.data));
        (call["attempt"], call["due"], call["key"]) =
            (json!(job.attempts), json!(job.due_ms), json!(job.id.to_string()));
        let Err(error) = self.run(call) else { return };
        let failure = match error {
            CallError::Refused(_) => Failure::Refused,
            CallError::NotFound => Failure::NotFound,
            CallError::Failed(_) => Failure::Failed,
        };
        self.0.services.memory().queue.retry(job, failure, error.to_string());
    }

    fn module(&self, kind: &str, name: &str) -> Option<Arc<Backend>> {
        let modules = lock(&self.0.modules);
        modules.iter().rfind(|module| module.has(kind, name)).cloned()
    }

    fn run(&self, call: Value) -> Result<Value, CallError> {
        let text = |field: &str| call[field].as_str().unwrap_or_default();
        let failed = |why: BadEnd| CallError::Failed(why.to_string());
        let key = self.0.services.memory().call_key(&memory::Call {
            caller: text("caller").into(),
            function: text("name").into(),
            player: call["player"]["id"].as_str().map(Into::into),
            data: call["data"].to_string(),
            key: call["key"].as_str().map(Into::into),
        });
        let key = key.map_err(|why| failed(BadEnd::Malformed(why)))?;
        let (services, module) = (&self.0.services, self.module(text("kind"), text("name")));
        let mut runs = Runs::new(module.as_ref().ok_or(CallError::NotFound)?, services, &call);
        let mut run_until_committed = || loop {
            let first = services.memory().receipt(&key);
            if let Some(first) = first.map_err(|why| CallError::Failed(why.message))? {
                return Ok(first);
            }
            let (last, seen) = runs.run()?;
            let commit = services.memory().read_end(MODULE, &key, &last, seen).map_err(failed)?;
            if text("caller") == "read" {
                return rookery_rules::read_only::answer(commit).map_err(failed);
            }
            let interruption = lock(&self.0.interruptions).pop_front_if(|_| commit.writes());
            interruption.into_iter().for_each(|meanwhile| meanwhile(self));
            if let Some((receipt, _)) = services.memory().end_call(&key, commit).map_err(failed)? {
                return Ok(receipt);
            }
        };
        let ended: Result<Receipt, CallError> = run_until_committed();
        lock(&self.0.log).append(&mut runs.log);
        match ended.inspect_err(|_| services.memory().fail_call(&key))? {
            Receipt::Data(json) => Ok(parse(&json)),
            Receipt::Refused(reason) => Err(CallError::Refused(reason)),
            // A match has used the key of `once` first.
            Receipt::Results(_) => Ok(Value::Null),
        }
    }
}

fn call(kind: &str, name: &str, caller: &str, player: Option<&str>, data: Value) -> Value {
    let player = player.map(|player| json!({ "id": player, "name": player }));
    json!({ "kind": kind, "name": name, "caller": caller, "player": player, "data": data })
}

/// Inspecting the cluster.
impl Cluster {
    /// Returns the cluster's time in Unix milliseconds. A match's requests advance it to that match's time.
    pub fn unix_ms(&self) -> u64 {
        self.0.services.memory().queue.now_ms()
    }

    /// Returns a counter.
    pub fn counter<'o>(&self, owner: impl Into<Owner<'o>>, name: &str) -> i64 {
        self.ask(
            Object::op("counter")
                .with("owner", &owner.into())
                .with("name", name)
                .text(),
        )
    }

    /// Returns all changes of counters, in order.
    pub fn ledger(&self) -> Vec<LedgerLine> {
        let lines = self.0.services.memory().ledger().to_vec().into_iter();
        let lines = lines.map(|([_, owner, name], _, amount, value, reason, ..)| LedgerLine {
            owner,
            name,
            amount,
            value,
            reason,
        });
        lines.collect()
    }

    /// Returns a durable value.
    ///
    /// # Panics
    /// When it is not JSON.
    pub fn value<'o>(&self, owner: impl Into<Owner<'o>>, collection: &str, key: &str) -> Option<Value> {
        let mut memory = self.0.services.memory();
        let key = memory.value_key(owner.into().0, collection.to_owned(), key.to_owned());
        Some(serde_json::from_slice(&memory.value(&key)?.value).expect("the value is not JSON"))
    }

    /// Begins a request to a leaderboard, which is answered at once and panics if it fails.
    pub fn leaderboard(&self, board: &str) -> BoardQuery<&Self> {
        BoardQuery::new(self, board)
    }

    /// Begins a request for relations, which is answered at once and panics if it fails.
    pub fn relations(&self) -> RelationQuery<&Self> {
        RelationQuery::new(self)
    }

    /// Returns a player's notifications, oldest first.
    pub fn notifications(&self, player: &str) -> Vec<Notification> {
        let mut memory = self.0.services.memory();
        let notifications = memory.notifications(player).map(|notify| Notification {
            kind: notify.kind.clone(),
            data: json!(notify.data),
        });
        notifications.collect()
    }

    /// Returns all webhooks that were committed, in order.
    pub fn webhooks(&self) -> Vec<Webhook> {
        let webhook = |sent: &Enqueue| match sent.target.clone() {
            JobTarget::Webhook {
                endpoint,
                event: kind,
                path,
            } => Some(Webhook {
                endpoint,
                kind,
                data: parse(&sent.data),
                path,
            }),
            JobTarget::Function { .. } | JobTarget::Signal { .. } => None,
        };
        self.0.services.memory().sent.iter().filter_map(webhook).collect()
    }

    /// Returns the pending jobs, in the order in which they will run.
    pub fn jobs(&self) -> Vec<Job> {
        self.0.services.memory().queue.waiting().map(Job::of).collect()
    }

    /// Returns the jobs that have failed for good.
    pub fn failed_jobs(&self) -> Vec<Job> {
        self.0.services.memory().queue.failed().iter().map(Job::of).collect()
    }

    /// Returns the matches that functions have created.
    pub fn created_matches(&self) -> Vec<CreatedMatch> {
        lock(&self.0.services.created).clone()
    }

    /// Returns the signals that have not been delivered to a match yet, each with its target. A match on this cluster receives its signals
    /// in [`Host::advance`](super::Host::advance).
    pub fn signals(&self) -> Vec<(String, Value)> {
        let memory = self.0.services.memory();
        let signals = memory.sent.iter().filter(|sent| is_signal(sent));
        signals
            .map(|sent| (sent.target.name().to_owned(), parse(&sent.data)))
            .collect()
    }

    /// Returns the lines that functions have logged. For a function that was rerun, only the last run's lines are included.
    pub fn log(&self) -> Vec<(Level, String)> {
        lock(&self.0.log).clone()
    }
}

impl Way for &Cluster {
    type Answer<T> = T;

    fn ask<T: DeserializeOwned>(self, json: String) -> T {
        decode(self.serve("", &json)).unwrap_or_else(|failed| panic!("{failed}"))
    }
}

/// The methods that a mock match's `Host` calls.
impl Cluster {
    pub(super) fn new_match_id(&self) -> String {
        format!("01MOCKMATCH{}", self.0.services.memory().serial())
    }

    pub(super) fn has_gate(&self, name: &str) -> bool {
        self.module("gate", name).is_some()
    }

    pub(super) fn keep_up(&self, unix_ms: u64) {
        self.0.services.memory().queue.keep_up(unix_ms);
    }

    pub(super) fn serve(&self, match_id: &str, json: &str) -> Outcome {
        self.0.services.answer(json, match_id, &mut Vec::new())
    }

    /// Answers a request for a value or for content. A scan gets all values with its prefix.
    pub(super) fn serve_storage(&self, request: &Request) -> Option<(u32, Outcome)> {
        self.0.services.storage(request)
    }

    pub(super) fn take_signals(&self, is_own: impl Fn(&str) -> bool) -> Vec<Value> {
        let mut memory = self.0.services.memory();
        let own = memory
            .sent
            .extract_if(.., |sent| is_signal(sent) && is_own(sent.target.name()));
        own.map(|sent| parse(&sent.data)).collect()
    }
}

fn is_signal(sent: &Enqueue) -> bool {
    matches!(sent.target, JobTarget::Signal { .. })
}

//! The mock of a cluster's backend: one namespace in memory, with the functions of its modules. It calls no match; a
//! [`Host`](super::Host) brings its match's requests here.

mod answering;
mod boards;
mod database;
mod draft;
mod relations;
mod running;
mod wire;

use std::collections::VecDeque;
use std::fmt;
use std::sync::{Arc, Mutex};

use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::outputs::Request;
use super::recorder::EPOCH_MS;
use crate::backend::json::Object;
use crate::backend::{Backend, BoardQuery, Commit, Committed, Failed, Owner, RelationQuery, Response, Way, decode};
use crate::context::Level;
use crate::types::Entry;

use answering::{Services, keys, lock, outcome};
use running::{Returned, Runs};
use wire::Asked;

pub(super) use answering::{Outcome, SCAN_MAX};
pub use database::{Job, LedgerLine, Notification};
pub use running::CallError;
pub use wire::{CreatedMatch, Outbound, Webhook};

/// The defaults of a node's section `jobs`: the first pause after a failure, the longest, and how long a job is tried.
const RETRY_MS: u64 = 5_000;
const RETRY_MS_MAX: u64 = 3_600_000;
const RETRY_FOR_MS: u64 = 86_400_000;

/// How often a job is tried whose function no module has.
const ATTEMPTS_NOT_FOUND: u32 = 4;

/// More jobs than this at one instant are taken for jobs that queue each other without end.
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
    failed_jobs: Mutex<Vec<Job>>,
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
        cluster.0.services.database().now_ms = EPOCH_MS;
        cluster.publish(backend);
        cluster
    }

    /// Adds a module that shares the namespace. Of two functions with one name, the later is called.
    ///
    /// # Panics
    /// As [`new`](Cluster::new).
    pub fn publish(&self, backend: Backend) {
        let faults = backend.faults().join("; ");
        assert!(faults.is_empty(), "the node would refuse this module: {faults}");
        let boards = backend.leaderboards.iter().cloned();
        self.0.services.database().boards.declared.extend(boards);
        lock(&self.0.modules).push(Arc::new(backend));
    }

    /// Applies a commit from outside, such as the gold with which a test begins.
    pub fn commit(&self, commit: impl AsRef<Commit>) -> Result<Committed, Failed> {
        let key = self.0.services.database().serial().to_string();
        let request = commit.as_ref().within(Object::op("commit").with("key", &key));
        decode(self.serve("", &request.text()))
    }

    /// Sets a value of the shared read-only content.
    pub fn set_content(&self, collection: &str, key: &str, value: Value) {
        let mut database = self.0.services.database();
        let entry = Entry {
            key: key.to_owned(),
            data: value.into(),
            version: database.serial().to_string(),
        };
        database.content.insert((collection.to_owned(), key.to_owned()), entry);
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

    /// Calls a function, a job or a hook as an operator.
    pub fn call_as_operator(&self, name: &str, data: Value) -> Result<Value, CallError> {
        let mut kinds = ["function", "job", "hook"].into_iter();
        let kind = kinds.find(|kind| self.module(kind, name).is_some());
        self.run(call(kind.ok_or(CallError::NotFound)?, name, "operator", None, data))
    }

    /// Calls a hook with the body and the headers of a request whose signature is good.
    pub fn hook(&self, name: &str, body: Value, headers: &[(&str, &str)]) -> Result<Value, CallError> {
        let mut call = call("hook", name, "hook", None, body);
        call["headers"] = Value::Object(
            headers
                .iter()
                .map(|(name, value)| ((*name).into(), json!(value)))
                .collect(),
        );
        self.run(call)
    }

    /// Asks the gate `signIn`, `name`, `chat` or `ticket` about a player. `data` has the fields of the gate's input. The answer is
    /// `null`, or `{"text": ..}` or `{"properties": ..}` with a replacement.
    pub fn gate(&self, player: &str, name: &str, data: Value) -> Result<Value, CallError> {
        self.run(call("gate", name, "gate", Some(player), data))
    }

    /// Advances the clock, and runs each job at its time; `advance(0)` runs those that are due. A job that fails is tried again after
    /// 5 s, then after twice as long each time up to an hour, for a day. Schedules run only by [`fire`](Cluster::fire).
    pub fn advance(&self, ms: u64) {
        let (until_ms, mut at_once) = (self.unix_ms() + ms, 0);
        loop {
            let mut database = self.0.services.database();
            let Some(next) = database.jobs.first_entry().filter(|next| next.key().0 <= until_ms) else {
                break;
            };
            let ((at_ms, serial), job) = next.remove_entry();
            at_once = if at_ms > database.now_ms { 0 } else { at_once + 1 };
            database.now_ms = database.now_ms.max(at_ms);
            drop(database);
            assert!(at_once < JOBS_AT_ONCE_MAX, "jobs queue each other without end");
            self.attempt(serial, job);
        }
        self.keep_up(until_ms);
    }

    /// Runs a schedule's job now, and all jobs that are due. The mock does not read cron expressions.
    ///
    /// # Panics
    /// When no module declares the schedule.
    pub fn fire(&self, schedule: &str) {
        let modules = lock(&self.0.modules).clone();
        let mut schedules = modules.iter().rev().flat_map(|module| &module.schedules);
        let (_, found) = schedules
            .find(|(name, _)| name == schedule)
            .expect("there is no such schedule");
        let data = serde_json::from_str(&found.data).expect("a schedule's data is JSON");
        self.0.services.database().enqueue(found.job.clone(), data, 0);
        self.advance(0);
    }

    fn attempt(&self, serial: u64, mut job: Job) {
        job.attempts += 1;
        let mut call = call("job", &job.name, "job", None, job.data.clone());
        (call["attempt"], call["due"], call["key"]) =
            (json!(job.attempts), json!(job.due_ms), json!(serial.to_string()));
        let Err(error) = self.run(call) else { return };
        job.error = Some(error.to_string());
        let next_ms = self.unix_ms() + RETRY_MS_MAX.min(RETRY_MS << (job.attempts - 1).min(20));
        let is_final = match error {
            CallError::Refused(_) => true,
            CallError::NotFound => job.attempts >= ATTEMPTS_NOT_FOUND,
            CallError::Failed(_) => next_ms > job.due_ms + RETRY_FOR_MS,
        };
        if is_final {
            return lock(&self.0.failed_jobs).push(job);
        }
        self.0.services.database().jobs.insert((next_ms, serial), job);
    }

    fn module(&self, kind: &str, name: &str) -> Option<Arc<Backend>> {
        let modules = lock(&self.0.modules);
        modules.iter().rfind(|module| module.has(kind, name)).cloned()
    }

    fn run(&self, call: Value) -> Result<Value, CallError> {
        let text = |field: &str| call[field].as_str().unwrap_or_default();
        let scope = format!("{}/{}/{}", text("caller"), call["player"]["id"], text("name"));
        let keys_with = |once: Option<&str>| keys(&scope, call["key"].as_str(), once).map_err(CallError::of_commit);
        let (services, own_keys) = (&self.0.services, keys_with(None)?);
        let module = self.module(text("kind"), text("name"));
        let mut runs = Runs::new(module.as_ref().ok_or(CallError::NotFound)?, services, &call);
        let ended = loop {
            if let Some(first) = services.database().receipt(&own_keys) {
                break Ok(first);
            }
            let Returned {
                answer,
                once,
                ops,
                seen,
            } = match runs.run() {
                Ok(returned) => returned,
                Err(error) => break Err(error),
            };
            let keys = keys_with(once.as_deref())?;
            let commits = !ops.is_empty() || once.is_some();
            let interruption = lock(&self.0.interruptions).pop_front_if(|_| commits);
            interruption.into_iter().for_each(|meanwhile| meanwhile(self));
            let mut database = services.database();
            if let Some(first) = database.receipt(&keys) {
                break Ok(first);
            }
            if !commits || seen.iter().all(|seen| database.holds(seen)) {
                let committed = database.commit(keys, ops, Some(&answer));
                break committed.map(|_| answer).map_err(CallError::of_commit);
            }
        };
        lock(&self.0.log).append(&mut runs.log);
        let answer = ended?;
        match answer["refused"].as_str() {
            Some(reason) => Err(CallError::Refused(reason.to_owned())),
            // The receipt of a match that used the same `once` has no data.
            None => Ok(answer["data"].clone()),
        }
    }
}

fn call(kind: &str, name: &str, caller: &str, player: Option<&str>, data: Value) -> Value {
    let player = player.map(|player| json!({ "id": player, "name": player }));
    json!({ "kind": kind, "name": name, "caller": caller, "player": player, "data": data })
}

/// Inspecting the cluster.
impl Cluster {
    /// Returns the cluster's time in Unix milliseconds. The requests of a match move it up to that match's time.
    pub fn unix_ms(&self) -> u64 {
        self.0.services.database().now_ms
    }

    /// Returns a counter.
    pub fn counter<'o>(&self, owner: impl Into<Owner<'o>>, name: &str) -> i64 {
        let owner = owner.into().0.unwrap_or_default();
        self.0.services.database().counter(owner, name)
    }

    /// Returns all changes of counters, in order.
    pub fn ledger(&self) -> Vec<LedgerLine> {
        self.0.services.database().ledger.clone()
    }

    /// Returns a durable value.
    ///
    /// # Panics
    /// When it is not JSON.
    pub fn value<'o>(&self, owner: impl Into<Owner<'o>>, collection: &str, key: &str) -> Option<Value> {
        let place = (owner.into().0.map(str::to_owned), collection.to_owned(), key.to_owned());
        let entry = self.0.services.database().values.get(&place).cloned();
        entry.map(|entry| entry.data.json().expect("the value is not JSON"))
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
        let database = self.0.services.database();
        database.notifications.get(player).cloned().unwrap_or_default()
    }

    /// Returns all webhooks that were committed, in order.
    pub fn webhooks(&self) -> Vec<Webhook> {
        self.0.services.database().webhooks.clone()
    }

    /// Returns the jobs that wait, the next one first.
    pub fn jobs(&self) -> Vec<Job> {
        self.0.services.database().jobs.values().cloned().collect()
    }

    /// Returns the jobs that are not tried any more.
    pub fn failed_jobs(&self) -> Vec<Job> {
        lock(&self.0.failed_jobs).clone()
    }

    /// Returns the matches that functions have created.
    pub fn created_matches(&self) -> Vec<CreatedMatch> {
        lock(&self.0.services.created).clone()
    }

    /// Returns the signals that no match has got yet, each with its target. A match on this cluster gets its own in
    /// [`Host::advance`](super::Host::advance).
    pub fn signals(&self) -> Vec<(String, Value)> {
        self.0.services.database().signals.clone()
    }

    /// Returns the lines that functions have logged; of a function that ran again, those of its last run.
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

/// The side of a match's host.
impl Cluster {
    pub(super) fn new_match_id(&self) -> String {
        format!("01MOCKMATCH{}", self.0.services.database().serial())
    }

    pub(super) fn keep_up(&self, unix_ms: u64) {
        let mut database = self.0.services.database();
        database.now_ms = database.now_ms.max(unix_ms);
    }

    pub(super) fn serve(&self, match_id: &str, json: &str) -> Outcome {
        outcome(Asked::read(json).and_then(|asked| self.0.services.answer(asked, match_id, &mut Vec::new())))
    }

    /// Answers a request for a value or for content. A scan gets all values with its prefix.
    pub(super) fn serve_storage(&self, request: &Request) -> Option<(u32, Outcome)> {
        self.0.services.storage(request)
    }

    pub(super) fn take_signals(&self, is_own: impl Fn(&str) -> bool) -> Vec<Value> {
        let mut database = self.0.services.database();
        let own = database.signals.extract_if(.., |(target, _)| is_own(target));
        own.map(|(_, data)| data).collect()
    }
}

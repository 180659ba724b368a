//! Answers the requests of matches and functions from the backend in memory and its mocked endpoints.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rookery_rules::commit::Seen;
use rookery_rules::memory::Memory;
use rookery_rules::op::{self, Rejection};
use rookery_rules::requests::{Way, answer_json, json_of};
use rookery_rules::values::{Expect, ValueChange, ValueRow, WriteOutcome};
use serde::Deserialize;
use serde_json::json;

use super::records::{CreatedMatch, Outbound};
use crate::backend::Response;
use crate::mock::outputs::Request;
use crate::types::{Entry, Failure};

/// The most values that a node returns for one scan.
pub(in crate::mock) const SCAN_MAX: u32 = 1_000;

pub(in crate::mock) type Outcome = Result<Vec<Entry>, Failure>;

/// The module name under which all jobs and schedules are registered, since the modules of a mock cluster share them.
pub(super) const MODULE: &str = "";

#[derive(Deserialize)]
#[serde(tag = "op", rename_all = "snake_case")]
enum Outside {
    Http(Outbound),
    CreateMatch(CreatedMatch),
    ResetCode { player: String },
}

type Endpoint = Arc<Mutex<dyn FnMut(&Outbound) -> Result<Response, &'static str> + Send>>;

/// The mock cluster's state other than its modules, such as the in-memory backend and the mocked endpoints. No lock is held while the code
/// of a test or a module runs.
#[derive(Default)]
pub(super) struct Services {
    memory: Mutex<Memory>,
    pub(super) endpoints: Mutex<BTreeMap<String, Endpoint>>,
    pub(super) created: Mutex<Vec<CreatedMatch>>,
}

/// Locks a mutex, ignoring poisoning, since a test may have expected the panic.
pub(super) fn lock<T: ?Sized>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Services {
    pub(super) fn memory(&self) -> MutexGuard<'_, Memory> {
        lock(&self.memory)
    }

    /// Executes a backend request, and returns the outcome in the form that the guest's `answer` gets. Adds what it read to `seen`, the
    /// read set of a function's commit.
    pub(super) fn answer(&self, json: &str, match_id: &str, seen: &mut Vec<Seen>) -> Outcome {
        let answer = match Way::of(json) {
            Way::Read | Way::Over => self.memory().read(json, seen),
            Way::Commit => self.memory().commit(MODULE, match_id, json),
            Way::Outside => op::read(json).and_then(|request| match request {
                Outside::Http(request) => self.http(&request),
                Outside::CreateMatch(new) => self.create_match(new),
                Outside::ResetCode { player } => {
                    let expires_at = self.memory().queue.now_ms() + 30 * 60_000;
                    Ok(json!({"code": format!("rookery_reset_{player}"), "expires_at": expires_at}).to_string())
                }
            }),
        };
        outcome_of(answer)
    }

    fn create_match(&self, new: CreatedMatch) -> Result<String, Rejection> {
        let mut created = lock(&self.created);
        if new.name.is_some() && created.iter().any(|other| other.name == new.name) {
            return Err(Rejection::new("name.taken", "another match has this name"));
        }
        created.push(new);
        Ok(json!({ "match": format!("01MOCKCREATED{}", created.len()) }).to_string())
    }

    fn http(&self, request: &Outbound) -> Result<String, Rejection> {
        check_path(&request.path)?;
        let name = &request.endpoint;
        let endpoint = lock(&self.endpoints).get(name).cloned();
        let missing = || Rejection::new("refused", format!("there is no endpoint {name}: see Cluster::endpoint"));
        let answer = lock(&*endpoint.ok_or_else(missing)?)(request);
        let failed = |code| Rejection::new(code, "the mocked endpoint has failed");
        Ok(json_of(&answer.map_err(failed)?))
    }

    /// Answers a match's request for a value or for content. Returns `None` for other requests.
    pub(super) fn storage(&self, request: &Request) -> Option<(u32, Outcome)> {
        let mut memory = self.memory();
        Some(match request.clone() {
            Request::Read {
                request,
                owner,
                collection,
                key,
            } => {
                let key = memory.value_key(owner.as_deref(), collection, key);
                (request, entries(memory.value(&key)))
            }
            Request::Content {
                request,
                collection,
                key,
            } => {
                let item = memory.content(collection, key.clone());
                let row = item.map(|(value, version)| ValueRow { key, value, version });
                (request, entries(row))
            }
            Request::Scan {
                request,
                owner,
                collection,
                prefix,
                ..
            } => {
                let prefix = memory.value_key(owner.as_deref(), collection, prefix);
                (request, entries(memory.values(&prefix)))
            }
            Request::Write {
                request,
                owner,
                collection,
                key,
                value,
                version,
            } => {
                let change = ValueChange {
                    key: memory.value_key(owner.as_deref(), collection, key.clone()),
                    value: value.map(|value| value.to_vec().into()),
                    expect: Expect::of(version),
                };
                let data = Default::default();
                match memory.write(&change) {
                    WriteOutcome::Stored { version } => (request, Ok(vec![Entry { key, data, version }])),
                    WriteOutcome::Deleted | WriteOutcome::NotFound => (request, Ok(Vec::new())),
                    WriteOutcome::Conflict | WriteOutcome::TooMany { .. } => (request, Err(Failure::Conflict)),
                }
            }
            Request::Tell { .. }
            | Request::Transfer { .. }
            | Request::Say { .. }
            | Request::Claim { .. }
            | Request::Release { .. }
            | Request::Backfill { .. }
            | Request::EndBackfill => return None,
        })
    }
}

fn entries(rows: impl IntoIterator<Item = ValueRow>) -> Outcome {
    let entry = |ValueRow { key, value, version }| {
        let data = value.to_vec().into();
        Entry { key, data, version }
    };
    Ok(rows.into_iter().map(entry).collect())
}

/// Rejects the common ways in which a path can escape the endpoint's URL. A real node checks for more.
fn check_path(path: &str) -> Result<(), Rejection> {
    let decoded = path.to_ascii_lowercase().replace("%2e", ".");
    let before_query = decoded.split('?').next().unwrap_or_default();
    let has_dots = before_query.split('/').any(|segment| matches!(segment, "." | ".."));
    if has_dots || before_query.contains("//") || before_query.contains('\\') || path.contains('#') {
        return Err(Rejection::new("refused", "the path leaves the endpoint's URL"));
    }
    Ok(())
}

/// Converts a request's result to the outcome that the guest receives.
pub(super) fn outcome_of(answer: Result<String, Rejection>) -> Outcome {
    let (key, data, version) = (String::new(), answer_json(answer).into_bytes().into(), String::new());
    Ok(vec![Entry { key, data, version }])
}

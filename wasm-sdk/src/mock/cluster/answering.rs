//! Answers the requests of matches and functions from the mock's database and its mocked endpoints.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde_json::{Value, json};

use super::database::{Database, Seen, found};
use super::wire::{Asked, CreatedMatch, Outbound, check_path, check_text, invalid};
use crate::backend::{Failed, Response};
use crate::mock::outputs::Request;
use crate::types::{Entry, Failure};

/// The most values that a node returns for one scan.
pub(in crate::mock) const SCAN_MAX: u32 = 1_000;

pub(in crate::mock) type Outcome = Result<Vec<Entry>, Failure>;

type Endpoint = Arc<Mutex<dyn FnMut(&Outbound) -> Result<Response, &'static str> + Send>>;

/// Everything outside the modules. No lock is held while the code of a test or a module runs.
#[derive(Default)]
pub(super) struct Services {
    database: Mutex<Database>,
    pub(super) endpoints: Mutex<BTreeMap<String, Endpoint>>,
    pub(super) created: Mutex<Vec<CreatedMatch>>,
}

/// Locks also after a panic, which a test may have expected.
pub(super) fn lock<T: ?Sized>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Services {
    pub(super) fn database(&self) -> MutexGuard<'_, Database> {
        lock(&self.database)
    }

    /// Answers a request of a match, and notes in `seen` what a function's commit would depend on.
    pub(super) fn answer(&self, asked: Asked, match_id: &str, seen: &mut Vec<Seen>) -> Result<Value, Failed> {
        let mut database = self.database();
        let now_ms = database.now_ms;
        Ok(match asked {
            Asked::Get { owner, collection, key } => {
                let place = (owner, collection, key);
                seen.push(Seen::Value(place.clone(), database.version(&place)));
                json!(database.values.get(&place).map(found))
            }
            Asked::Scan {
                owner,
                collection,
                prefix,
                limit,
                cursor,
            } => {
                let (place, limit) = ((owner, collection, prefix), limit.clamp(1, SCAN_MAX) as usize);
                let mut rest = database.scan(&place).filter(|entry| Some(&entry.key) > cursor.as_ref());
                let page: Vec<&Entry> = rest.by_ref().take(limit).collect();
                for Entry { key, version, .. } in &page {
                    let place = (place.0.clone(), place.1.clone(), key.clone());
                    seen.push(Seen::Value(place, Some(version.clone())));
                }
                let cursor = rest.next().and(page.last()).map(|last| &last.key);
                json!({ "entries": page.iter().copied().map(found).collect::<Value>(), "cursor": cursor })
            }
            Asked::Content { collection, key } => json!(database.content.get(&(collection, key)).map(found)),
            Asked::Counter { owner, name } => {
                let owner = owner.unwrap_or_default();
                let value = database.counter(&owner, &name);
                seen.push(Seen::Counter(owner, name, value));
                json!(value)
            }
            Asked::Counters { owner } => {
                let owner = owner.unwrap_or_default();
                let counters = database.counters.range((owner.clone(), String::new())..);
                let own = counters.take_while(|((other, _), _)| *other == owner);
                let own: BTreeMap<&String, i64> = own.map(|((_, name), value)| (name, *value)).collect();
                seen.extend(
                    own.iter()
                        .map(|(name, value)| Seen::Counter(owner.clone(), (*name).clone(), *value)),
                );
                json!(own)
            }
            Asked::Scores(read) => {
                let scores = database.boards.scores(&read, now_ms)?;
                seen.push(Seen::Scores(read, now_ms, scores.clone()));
                json!(scores)
            }
            Asked::Leaderboard(mut read) => {
                if let (Some("friends"), Some(player)) = (read.view.as_deref(), &read.owner) {
                    read.owners = database.relations.friends(player);
                    read.owners.push(player.clone());
                }
                json!(database.boards.page(&read, now_ms)?)
            }
            Asked::Relations(read) => json!(database.relations.page(&read)?),
            Asked::Http(request) => {
                drop(database);
                json!(self.http(&request)?)
            }
            Asked::CreateMatch(new) => {
                let mut created = lock(&self.created);
                if new.name.is_some() && created.iter().any(|other| other.name == new.name) {
                    return Err(Failed::new("name.taken", "another match has this name"));
                }
                created.push(new);
                json!({ "match": format!("01MOCKCREATED{}", created.len()) })
            }
            Asked::Commit { key, once, ops } => {
                let keys = keys(&format!("match/{match_id}"), Some(&key), once.as_deref())?;
                match database.receipt(&keys) {
                    // The receipt of a function that used the same `once` has no results.
                    Some(first) => json!({ "results": first.as_array().unwrap_or(&Vec::new()), "repeat": true }),
                    None => json!({ "results": database.commit(keys, ops, None)?, "repeat": false }),
                }
            }
            Asked::Return { .. } | Asked::Refuse { .. } => return Err(invalid("only a function returns")),
        })
    }

    fn http(&self, request: &Outbound) -> Result<Response, Failed> {
        check_path(&request.path)?;
        let name = &request.endpoint;
        let endpoint = lock(&self.endpoints).get(name).cloned();
        let missing = || Failed::new("refused", format!("there is no endpoint {name}: see Cluster::endpoint"));
        let answer = lock(&*endpoint.ok_or_else(missing)?)(request);
        answer.map_err(|code| Failed::new(code, "the mocked endpoint has failed"))
    }

    /// Answers a match's request for a value or for content. Returns `None` for other requests.
    pub(super) fn storage(&self, request: &Request) -> Option<(u32, Outcome)> {
        let mut database = self.database();
        Some(match request.clone() {
            Request::Read {
                request,
                owner,
                collection,
                key,
            } => {
                let entry = database.values.get(&(owner, collection, key));
                (request, Ok(entry.cloned().into_iter().collect()))
            }
            Request::Content {
                request,
                collection,
                key,
            } => {
                let entry = database.content.get(&(collection, key));
                (request, Ok(entry.cloned().into_iter().collect()))
            }
            Request::Scan {
                request,
                owner,
                collection,
                prefix,
                ..
            } => (
                request,
                Ok(database.scan(&(owner, collection, prefix)).cloned().collect()),
            ),
            Request::Write {
                request,
                owner,
                collection,
                key,
                value,
                version,
            } => {
                let place = (owner, collection, key.clone());
                if !database.is_expected(&place, version.as_deref()) {
                    return Some((request, Err(Failure::Conflict)));
                }
                let (version, data) = (database.write(place, value), Default::default());
                database.values.end(true);
                (
                    request,
                    Ok(version
                        .map(|version| Entry { key, data, version })
                        .into_iter()
                        .collect()),
                )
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

/// Returns the keys of a commit: its own within `scope`, and the one that counts in the whole namespace.
pub(super) fn keys(scope: &str, key: Option<&str>, once: Option<&str>) -> Result<Vec<String>, Failed> {
    key.iter()
        .chain(&once)
        .try_for_each(|key| check_text("a key", key, 1..=256))?;
    let (key, once) = (
        key.map(|key| format!("{scope}/{key}")),
        once.map(|once| format!("once/{once}")),
    );
    Ok(key.into_iter().chain(once).collect())
}

/// Wraps a result as `answer` brings it.
pub(super) fn outcome(result: Result<Value, Failed>) -> Outcome {
    let json = match result {
        Ok(result) => json!({ "ok": result }),
        Err(Failed { code, message, index }) => json!({ "error": code, "message": message, "index": index }),
    };
    Ok(vec![Entry {
        key: String::new(),
        data: json.into(),
        version: String::new(),
    }])
}

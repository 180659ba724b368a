//! The context of a function, and the ways in which a function ends.

use std::collections::BTreeMap;
use std::panic::Location;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;

use super::answers::{Created, Failed, ResetCode, Response, Stored, ValuePage};
use super::base64;
use super::commit::Commit;
use super::executor::{Awaited, Pending};
use super::json::{Object, Owner};
use super::requests::{self, BoardQuery, Http, NewMatch, RelationQuery, Way};
use crate::context::{Context, Level, Random};
use crate::payload::{BadPayload, Payload};
use crate::types::Refusal;

/// Describes a function call, as the node passes it in the signal `rookery.call`.
#[derive(Deserialize)]
pub(crate) struct Invocation {
    pub(crate) kind: String,
    pub(crate) name: String,
    pub(crate) data: Option<Box<RawValue>>,
    caller: Caller,
    player: Option<Account>,
    key: Option<String>,
    attempt: Option<u32>,
    due: Option<u64>,
    headers: Option<BTreeMap<String, String>>,
    body: Option<String>,
}

/// Who has called a function.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Caller {
    /// A player, by `function.call`.
    Player,
    /// An operator.
    Operator,
    /// The job queue, which is running a job.
    Job,
    /// Inbound HTTP whose signature or token was checked.
    Hook,
    /// The node, before it admits a sign-in, a name, a chat line, a ticket or a join.
    Gate,
    /// An anonymous caller, via a public read. Committing fails the call; `http`, `create_match` and `reset_code` fail with `read_only`.
    Read,
    /// A caller that this version of the SDK does not know.
    #[serde(other)]
    Unknown,
}

/// The player who made a function call, or whom a gate is asked about.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[non_exhaustive]
pub struct Account {
    /// The player's id.
    pub id: String,
    /// The display name.
    #[serde(default)]
    pub name: String,
}

/// The error that a function returns. Nothing is committed. `?` converts a [`Refusal`], a string or a [`Failed`] into it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The function refuses, and the caller gets `function.refused` with the reason.
    #[error("{0}")]
    Refused(Refusal),
    /// The function fails as by a panic. The text is logged, a player gets `function.failed`, and a job is tried again.
    #[error("{0}")]
    Failed(String),
}

impl From<Refusal> for Error {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}

impl From<&str> for Error {
    fn from(reason: &str) -> Self {
        Self::Refused(reason.into())
    }
}

impl From<String> for Error {
    fn from(reason: String) -> Self {
        Self::Refused(reason.into())
    }
}

impl From<Failed> for Error {
    /// Converts a failed request into `Error::Failed`. The message includes the source location of the `?`.
    #[track_caller]
    fn from(failed: Failed) -> Self {
        Self::Failed(format!("{failed}, at {}", Location::caller()))
    }
}

impl From<BadPayload> for Error {
    #[track_caller]
    fn from(error: BadPayload) -> Self {
        Self::Failed(format!("{error}, at {}", Location::caller()))
    }
}

/// The callback that receives a function's log lines.
pub(crate) type Log = Box<dyn Fn(Level, &str)>;

/// The API of a function, job, hook or gate during one call.
///
/// A function reads, and then returns its answer. Its [`commit`](Call::commit) is applied only if the values, counters and scores that
/// it read are unchanged; otherwise the node runs it again from the beginning. [`http`](Call::http) and
/// [`create_match`](Call::create_match) are not part of the commit: a rerun that makes the same request gets the first run's answer.
///
/// If the commit violates a counter's floor or ceiling or a version condition, the call is refused with a reason such as "gold would fall
/// below 0".
pub struct Call {
    /// The operations that are committed when the function returns `Ok`. Reads do not see them.
    pub commit: Commit,
    invocation: Invocation,
    way: Awaited,
    context: Context,
    log: Log,
}

/// Information about the current call, plus time, random numbers and logging.
impl Call {
    pub(crate) fn new(invocation: Invocation, way: Awaited, context: Context, log: Log) -> Self {
        Self {
            commit: Commit::new(),
            invocation,
            way,
            context,
            log,
        }
    }

    /// Returns who has called.
    pub fn caller(&self) -> Caller {
        self.invocation.caller
    }

    /// Returns the player who calls, or whom a gate is about. Without one, as in a job, `ctx.player()?` refuses the call.
    pub fn player(&self) -> Result<Account, Refusal> {
        let player = self.invocation.player.clone();
        player.ok_or_else(|| Refusal::new("this function needs a player"))
    }

    /// Returns the call's idempotency key. It stays the same when the call is retried, so an HTTP endpoint can use it to detect duplicates.
    pub fn key(&self) -> Option<&str> {
        self.invocation.key.as_deref()
    }

    /// Returns the number of a job's attempt, from 1.
    pub fn attempt(&self) -> Option<u32> {
        self.invocation.attempt
    }

    /// Returns when a job was due, in Unix milliseconds.
    pub fn due_ms(&self) -> Option<u64> {
        self.invocation.due
    }

    /// Returns a header of a hook's HTTP request. The name is case-insensitive.
    pub fn header(&self, name: &str) -> Option<&str> {
        let mut headers = self.invocation.headers.iter().flatten();
        let (_, value) = headers.find(|(header, _)| header.eq_ignore_ascii_case(name))?;
        Some(value)
    }

    /// Returns the body of a hook's request as it was sent.
    pub fn body(&self) -> Option<&str> {
        self.invocation.body.as_deref()
    }

    /// Returns the milliseconds since the Unix epoch.
    pub fn unix_ms(&self) -> u64 {
        self.context.unix_ms()
    }

    /// Returns the random number generator of this call.
    pub fn random(&mut self) -> Random<'_> {
        self.context.random()
    }

    /// Writes a line to the log.
    pub fn log(&self, level: Level, line: &str) {
        (self.log)(level, line);
    }

    /// Writes a line at [`Level::Info`].
    pub fn info(&self, line: &str) {
        self.log(Level::Info, line);
    }

    /// Writes a line at [`Level::Warn`].
    pub fn warn(&self, line: &str) {
        self.log(Level::Warn, line);
    }
}

/// Requests to the backend. Each returns a future to await.
impl Call {
    /// Reads a counter; 0 if it was never changed.
    pub fn counter<'o>(&self, owner: impl Into<Owner<'o>>, name: &str) -> Pending<i64> {
        self.way.clone().ask(requests::counter(owner.into(), name))
    }

    /// Reads all counters of an owner. The function reruns if one of the returned counters changes before its commit. To also depend on a
    /// counter being absent, read that [`counter`](Call::counter) by name.
    pub fn counters<'o>(&self, owner: impl Into<Owner<'o>>) -> Pending<BTreeMap<String, i64>> {
        self.way.clone().ask(requests::counters(owner.into()))
    }

    /// Returns a reader for a collection's values that belong to the namespace itself rather than to a player.
    pub fn storage(&self, collection: &str) -> Values {
        self.values(None, collection)
    }

    /// Returns the values that the namespace keeps for one player.
    pub fn storage_of(&self, player_id: &str, collection: &str) -> Values {
        self.values(Some(player_id), collection)
    }

    fn values(&self, owner: Option<&str>, collection: &str) -> Values {
        Values {
            way: self.way.clone(),
            place: Object::default().with("owner", &owner).with("collection", collection),
        }
    }

    /// Reads a value of the shared read-only content.
    pub fn content<T: DeserializeOwned>(&self, collection: &str, key: &str) -> Pending<Option<Stored<T>>> {
        let request = Object::op("content").with("collection", collection).with("key", key);
        self.way.clone().ask(request.text())
    }

    /// Begins a request to a leaderboard.
    pub fn leaderboard(&self, board: &str) -> BoardQuery<Awaited> {
        BoardQuery::new(self.way.clone(), board)
    }

    /// Begins a request for relations.
    pub fn relations(&self) -> RelationQuery<Awaited> {
        RelationQuery::new(self.way.clone())
    }

    /// Sends an HTTP request to a configured endpoint, independently of the commit. For a request that must be sent only after the commit,
    /// use a [webhook](Commit::webhook).
    pub fn http(&self, endpoint: &str, http: Http) -> Pending<Response> {
        self.way.clone().ask(http.to(endpoint))
    }

    /// Creates a match of a module in this namespace immediately, whether or not the commit later succeeds.
    pub fn create_match(&self, new: NewMatch) -> Pending<Created> {
        self.way.clone().ask(new.0.text())
    }

    /// Issues a code with which a player sets a new password, once. Whoever has it can take the account, so send it only to the owner, by a
    /// [webhook](Commit::webhook). Fails with `rate_limited` while the player has five valid codes.
    pub fn reset_code(&self, player: &str) -> Pending<ResetCode> {
        self.way
            .clone()
            .ask(Object::op("reset_code").with("player", player).text())
    }
}

/// The durable values of one collection, as a function reads them. [`Commit::put`] writes them.
pub struct Values {
    way: Awaited,
    place: Object,
}

impl Values {
    /// Reads a value that is JSON.
    pub fn get<T: DeserializeOwned>(&self, key: &str) -> Pending<Option<Stored<T>>> {
        self.ask(self.place.clone().with("op", "get").with("key", key))
    }

    /// Reads a value in any encoding, such as one that a match stored by `write_msgpack`.
    pub async fn get_bytes(&self, key: &str) -> Result<Option<Stored<Payload>>, Failed> {
        #[derive(Deserialize)]
        struct Either {
            value: Option<Box<RawValue>>,
            base64: Option<String>,
            version: String,
        }
        let request = self.place.clone().with("op", "get").with("key", key);
        let Some(found) = self.ask::<Option<Either>>(request).await? else {
            return Ok(None);
        };
        let value = match found.base64 {
            Some(text) => Payload::from(base64::decode(&text)),
            None => Payload::from(found.value.as_deref().map_or("null", RawValue::get)),
        };
        let version = found.version;
        Ok(Some(Stored { value, version }))
    }

    /// Reads up to `limit` values (1,000 at most) whose keys begin with `prefix`. The function reruns if one changes before its commit.
    pub fn list<T: DeserializeOwned>(&self, prefix: &str, limit: u32) -> Pending<ValuePage<T>> {
        self.ask(self.scan(prefix, limit))
    }

    /// Continues [`list`](Values::list) from the cursor of its page.
    pub fn list_after<T: DeserializeOwned>(&self, prefix: &str, limit: u32, cursor: &str) -> Pending<ValuePage<T>> {
        self.ask(self.scan(prefix, limit).with("cursor", cursor))
    }

    fn scan(&self, prefix: &str, limit: u32) -> Object {
        let request = self.place.clone().with("op", "scan");
        request.with("prefix", prefix).with("limit", &limit)
    }

    fn ask<T: DeserializeOwned>(&self, request: Object) -> Pending<T> {
        self.way.clone().ask(request.text())
    }
}

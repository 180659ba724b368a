//! The answers of the backend, and their decoding. Fields that a newer node adds are ignored.

use std::collections::BTreeMap;
use std::fmt;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_json::value::RawValue;

use crate::types::{Entry, Failure};

/// Decodes the backend's answer to a match's request, inside [`Match::answer`](crate::Match::answer). Each request's documentation names
/// the type `T` of its answer.
pub fn decode<T: DeserializeOwned>(outcome: Result<Vec<Entry>, Failure>) -> Result<T, Failed> {
    let entries = outcome.map_err(Failed::from)?;
    parse(entries.first().map_or(&[], |entry| &entry.data))
}

fn parse<T: DeserializeOwned>(json: &[u8]) -> Result<T, Failed> {
    #[derive(Deserialize)]
    struct Envelope<'a> {
        #[serde(borrow)]
        ok: Option<&'a RawValue>,
        error: Option<String>,
        #[serde(default)]
        message: String,
        index: Option<usize>,
    }
    let envelope: Envelope<'_> = serde_json::from_slice(json).map_err(Failed::undecodable)?;
    match envelope.error {
        Some(code) => Err(Failed {
            code,
            message: envelope.message,
            index: envelope.index,
        }),
        None => serde_json::from_str(envelope.ok.map_or("null", RawValue::get)).map_err(Failed::undecodable),
    }
}

/// Why a request to the backend failed. A commit that failed has changed nothing.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Failed {
    /// The machine-readable error code: `conflict`, `floor`, `ceiling`, `full`, `blocked`, `not_found`, `key_reused`, `invalid`, `busy` or
    /// `too_large`; for HTTP requests also `refused`, `timeout` and `unreachable`; `undecodable` if the answer does not fit the type. More
    /// codes may be added.
    pub code: String,
    /// A human-readable description of the error.
    pub message: String,
    /// The index of the commit's operation that was refused, counted from 0.
    pub index: Option<usize>,
}

impl Failed {
    pub(crate) fn new(code: &str, message: impl Into<String>) -> Self {
        Self {
            code: code.to_owned(),
            message: message.into(),
            index: None,
        }
    }

    pub(crate) fn undecodable(error: impl fmt::Display) -> Self {
        Self::new("undecodable", error.to_string())
    }
}

impl From<Failure> for Failed {
    fn from(failure: Failure) -> Self {
        let code = match &failure {
            Failure::Conflict => "conflict",
            Failure::NotFound => "not_found",
            Failure::TooLarge => "too_large",
            Failure::NoTarget => "no_target",
            Failure::Refused => "refused",
            Failure::Taken => "taken",
            Failure::Busy => "busy",
            Failure::Unavailable => "unavailable",
            Failure::Other(code) => code,
        };
        Self::new(code, "the node did not take the request")
    }
}

impl fmt::Display for Failed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.code, self.message)?;
        self.index.map_or(Ok(()), |index| write!(f, " (operation {index})"))
    }
}

impl std::error::Error for Failed {}

/// The answer to a commit.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[non_exhaustive]
pub struct Committed {
    /// One result for each operation.
    pub results: Vec<Applied>,
    /// Whether the commit's idempotency key was used before. If so, nothing has changed, and `results` are those of the first commit.
    #[serde(default)]
    pub repeat: bool,
}

/// The result of one operation.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[non_exhaustive]
pub struct Applied {
    /// The new version, after `put`.
    pub version: Option<String>,
    /// The counter's new value, after `add`.
    pub value: Option<i64>,
    /// The score as the board has it now, after `submit`.
    pub score: Option<i64>,
    /// The id of the new group, after `found_group`.
    pub group: Option<String>,
}

/// A durable value with its version.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[non_exhaustive]
pub struct Stored<T> {
    /// The value.
    pub value: T,
    /// The version, for [`If::Version`](crate::context::If::Version).
    pub version: String,
}

/// A page of the values of a collection, in key order.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[non_exhaustive]
pub struct ValuePage<T> {
    /// The values.
    pub entries: Vec<Listed<T>>,
    /// The cursor of the next page, if more remain.
    pub cursor: Option<String>,
}

/// A durable value in a [`ValuePage`].
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[non_exhaustive]
pub struct Listed<T> {
    /// The key within its collection.
    pub key: String,
    /// The value.
    pub value: T,
    /// The version, for [`If::Version`](crate::context::If::Version).
    pub version: String,
}

/// A page of a leaderboard, best first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct BoardPage {
    /// The scores.
    pub entries: Vec<Ranked>,
    /// The beginning of the period in Unix milliseconds, if the board has periods.
    pub from: Option<u64>,
    /// The end of the period.
    pub until: Option<u64>,
    /// The cursor of the next page, if more remain.
    pub cursor: Option<String>,
}

/// A score in a [`BoardPage`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Ranked {
    /// The owner of the score.
    pub owner: String,
    /// The display name, if the owner is a player.
    pub name: Option<String>,
    /// The score.
    pub score: i64,
    /// The rank, from 1. Of equal scores the earlier one ranks better.
    pub rank: u64,
    /// Whether the rank is an estimate, as it is beyond 10,000.
    #[serde(default)]
    pub estimated: bool,
    /// When the score was reached, in Unix milliseconds.
    pub at: u64,
    /// The data that was submitted with the score, or `null`.
    #[serde(default)]
    pub data: Value,
}

/// A page of relations.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct RelationPage {
    /// The relations.
    pub relations: Vec<Relation>,
    /// The cursor of the next page, if more remain.
    pub cursor: Option<String>,
}

/// A friendship, a block or a membership.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Relation {
    /// The friend, the blocked player or the member.
    pub player: String,
    /// The display name of `player`.
    pub name: Option<String>,
    /// The group of a membership.
    pub group: Option<String>,
    /// The name of the group, for a membership.
    pub group_name: Option<String>,
    /// Whether the relation is active, or still a pending invitation or request.
    pub state: RelationState,
    /// The role of a member.
    pub role: Option<GroupRole>,
    /// When the relation last changed, in Unix milliseconds.
    pub at: u64,
}

/// Whether a [`Relation`] is active, pending or absent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum RelationState {
    /// The friendship, block or membership is in effect.
    Active,
    /// The player was invited, and has not answered yet.
    Invited,
    /// The player has sent a friend request or asked to join the group, and is waiting for an answer.
    Asked,
    /// There is no such relation.
    #[serde(other)]
    None,
}

/// The role of a member of a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum GroupRole {
    /// An owner.
    Owner,
    /// A member who may add and remove members.
    Admin,
    /// An ordinary member.
    Member,
}

/// The HTTP response of an endpoint. An error status such as 404 or 500 is also a `Response`, not a [`Failed`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Response {
    /// The HTTP status.
    pub status: u16,
    /// The headers, with names in lower case.
    #[serde(default)]
    pub headers: BTreeMap<String, String>,
    /// The body.
    #[serde(default)]
    pub body: String,
}

impl Response {
    /// Returns an answer without headers, for a mocked endpoint.
    pub fn new(status: u16, body: impl fmt::Display) -> Self {
        Self {
            status,
            headers: BTreeMap::new(),
            body: body.to_string(),
        }
    }

    /// Returns whether the status is 2xx.
    pub fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }

    /// Decodes the body as JSON.
    pub fn json<T: DeserializeOwned>(&self) -> Result<T, Failed> {
        serde_json::from_str(&self.body).map_err(Failed::undecodable)
    }
}

/// The answer to [`Call::create_match`](super::Call::create_match).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Created {
    /// The id of the match.
    #[serde(rename = "match")]
    pub match_id: String,
}

/// The answer to [`Call::reset_code`](super::Call::reset_code).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ResetCode {
    /// The reset code, which the player enters together with their new password.
    pub code: String,
    /// When the code expires, in Unix milliseconds.
    pub expires_at: u64,
}

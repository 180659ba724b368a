//! Parses and validates the read-only requests of docs/reference/backend-requests.md, and formats their answers. A node or mock only has to
//! fetch the rows between these two steps. Each answer adds what was read to `seen`, the read set on which a function's commit depends.

mod boards;
mod relations;
mod stored;

use rookery_protocol::client::RelationKind;
use rookery_protocol::{GroupId, PlayerId};

pub use self::boards::{PAGE_LEN_MAX, Query, ScoresQuery, View, bad_cursor};
pub use self::relations::{Paging, Shown, no_group, relations};
pub use self::stored::{COUNTERS_MAX, ScanQuery, content, counter, counters, value};
use crate::op::{self, ReadPlayer, Rejection};
use crate::values::ValueKey;

/// A module's read-only request to the backend.
#[derive(Debug)]
pub enum Read {
    Get(ValueKey),
    Scan(ScanQuery),
    Content { collection: String, key: String },
    Counter { owner: String, name: String },
    Counters { owner: String },
    Leaderboard(Query),
    Scores(ScoresQuery),
    Relations(PlayerId, RelationKind, Paging),
    Members(GroupId, Shown, Paging),
}

impl Read {
    /// Parses a read-only request from a module in `namespace`.
    pub fn parse(namespace: &str, json: &str, players: ReadPlayer) -> Result<Self, Rejection> {
        match &*op::op_of(json)? {
            "get" => stored::read_get(namespace, json, players).map(Self::Get),
            "scan" => ScanQuery::read(namespace, json, players).map(Self::Scan),
            "content" => stored::read_content(json),
            "counter" => stored::read_counter(json),
            "counters" => stored::read_counters(json),
            "leaderboard" => Query::read(json, players).map(Self::Leaderboard),
            "scores" => ScoresQuery::read(json).map(Self::Scores),
            "relations" => relations::read(json, players),
            other => Err(Rejection::invalid(format_args!(
                "there is no request {other:.64?} here"
            ))),
        }
    }
}

/// The category of a module's request, which determines how it is executed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Way {
    /// A read-only request, or a malformed one.
    Read,
    /// A request with a side effect outside the database, such as an HTTP call.
    Outside,
    /// A match's `commit` request.
    Commit,
    /// A `return` or `refuse` request, which ends a function's run.
    Over,
}

impl Way {
    pub fn of(json: &str) -> Self {
        match op::op_of(json).as_deref() {
            Ok("http" | "create_match" | "reset_code") => Self::Outside,
            Ok("commit") => Self::Commit,
            Ok("return" | "refuse") => Self::Over,
            Ok(_) | Err(_) => Self::Read,
        }
    }
}

/// Serializes a request's result or rejection to the JSON that the guest receives.
pub fn answer_json(answer: Result<String, Rejection>) -> String {
    match answer {
        Ok(result) => format!("{{\"ok\":{result}}}"),
        Err(rejection) => json_of(&rejection),
    }
}

/// The JSON of a result.
pub fn json_of(result: &impl serde::Serialize) -> String {
    serde_json::to_string(result).expect("a result is plain data")
}

//! The requests of docs/reference/backend-requests.md that change nothing: their fields, their limits, and the shape of their answers. A node and
//! the mocks only fetch the rows in between. An answer adds to `seen` what a function's commit then depends on.

mod boards;
mod relations;
mod stored;

use rookery_protocol::client::RelationKind;
use rookery_protocol::{GroupId, PlayerId};

pub use self::boards::{PAGE_LEN_MAX, Query, ScoresQuery, View, bad_cursor};
pub use self::relations::{Paging, Shown, no_group};
pub use self::stored::{COUNTERS_MAX, ScanQuery, content, counter, counters, value};
use crate::op::{self, ReadPlayer, Rejection};
use crate::values::ValueKey;

/// A request that changes nothing.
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
    /// Reads a request of a module of this namespace.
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

/// How a request is performed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Way {
    /// It changes nothing, or it is malformed.
    Read,
    /// It has an effect outside of the store.
    Outside,
    /// It is a match's commit.
    Commit,
    /// It ends a function's run.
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

/// The answer as the guest gets it.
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

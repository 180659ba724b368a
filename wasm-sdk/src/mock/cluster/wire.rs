//! The requests and operations of docs/backend-requests.md as the mock reads them, and the node's checks of their fields.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use serde::Deserialize;
use serde_json::Value;

use crate::backend::{Failed, GroupRole};

/// The largest amount or score.
pub(super) const WHOLE_MAX: i64 = (1 << 53) - 1;

#[derive(Debug, Deserialize)]
#[serde(tag = "op", rename_all = "snake_case", deny_unknown_fields)]
pub(super) enum Asked {
    Get {
        owner: Option<String>,
        collection: String,
        key: String,
    },
    Scan {
        owner: Option<String>,
        collection: String,
        prefix: String,
        limit: u32,
        cursor: Option<String>,
    },
    Content {
        collection: String,
        key: String,
    },
    Counter {
        owner: Option<String>,
        name: String,
    },
    Counters {
        owner: Option<String>,
    },
    Scores(BoardRead),
    Leaderboard(BoardRead),
    Relations(RelationRead),
    Http(Outbound),
    CreateMatch(CreatedMatch),
    Commit {
        key: String,
        once: Option<String>,
        ops: Vec<Op>,
    },
    Return {
        data: Value,
        once: Option<String>,
        ops: Vec<Op>,
    },
    Refuse {
        reason: String,
    },
}

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct BoardRead {
    pub(super) board: String,
    pub(super) view: Option<String>,
    pub(super) owner: Option<String>,
    #[serde(default)]
    pub(super) owners: Vec<String>,
    #[serde(default)]
    pub(super) bucket: String,
    #[serde(default)]
    pub(super) period: i64,
    pub(super) limit: Option<usize>,
    pub(super) cursor: Option<String>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RelationRead {
    pub(super) kind: Kind,
    pub(super) player: Option<String>,
    pub(super) group: Option<String>,
    pub(super) limit: Option<usize>,
    pub(super) cursor: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Kind {
    Friend,
    Block,
    Member,
}

/// An HTTP request of a match or a function, as a [mocked endpoint](super::Cluster::endpoint) gets it.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Outbound {
    /// The name of the endpoint.
    pub endpoint: String,
    /// The method.
    pub method: String,
    /// The path below the endpoint's URL.
    pub path: String,
    /// The headers that the module has set.
    pub headers: BTreeMap<String, String>,
    /// The body, if it is text.
    pub body: Option<String>,
    /// The body if it is JSON, or else `null`.
    #[serde(default)]
    pub json: Value,
}

/// A match that a function has created. The mock does not start it.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct CreatedMatch {
    /// The module.
    pub module: String,
    /// The parameters, or `null`.
    #[serde(default)]
    pub params: Value,
    /// The registered name.
    pub name: Option<String>,
    /// Whether the match is private.
    #[serde(default)]
    pub private: bool,
}

#[derive(Debug, Deserialize)]
#[serde(tag = "op", rename_all = "snake_case", deny_unknown_fields)]
pub(super) enum Op {
    Put(Write),
    Delete(Write),
    Add(Add),
    Submit(Submit),
    Notify {
        player: String,
        kind: String,
        data: Value,
    },
    Relate(Relate),
    Job {
        function: String,
        data: Value,
        after_ms: Option<u64>,
    },
    Webhook(Webhook),
    Signal {
        #[serde(rename = "match")]
        target: String,
        data: Value,
    },
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Write {
    pub(super) owner: Option<String>,
    pub(super) collection: String,
    pub(super) key: String,
    #[serde(default)]
    pub(super) value: Value,
    pub(super) version: Option<String>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Add {
    pub(super) owner: Option<String>,
    pub(super) name: String,
    pub(super) amount: i64,
    pub(super) floor: Option<i64>,
    pub(super) ceiling: Option<i64>,
    pub(super) reason: Option<String>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Submit {
    pub(super) board: String,
    pub(super) owner: String,
    pub(super) score: i64,
    #[serde(default)]
    pub(super) bucket: String,
    #[serde(default)]
    pub(super) data: Value,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Relate {
    pub(super) kind: Kind,
    pub(super) player: String,
    pub(super) other: Option<String>,
    pub(super) group: Option<String>,
    pub(super) role: Option<GroupRole>,
    #[serde(default)]
    pub(super) remove: bool,
    pub(super) name: Option<String>,
    #[serde(rename = "open")]
    _open: Option<bool>,
    pub(super) max_members: Option<usize>,
}

/// A webhook that a commit has queued.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Webhook {
    /// The name of the endpoint.
    pub endpoint: String,
    /// Its `type`.
    #[serde(rename = "type")]
    pub kind: String,
    /// Its `data`.
    pub data: Value,
    /// The path below the endpoint's URL.
    pub path: Option<String>,
}

impl Asked {
    pub(super) fn read(json: &str) -> Result<Self, Failed> {
        serde_json::from_str(json).map_err(|error| invalid(error.to_string()))
    }
}

pub(super) fn invalid(message: impl Into<String>) -> Failed {
    Failed::new("invalid", message)
}

pub(super) fn check_text(what: &str, text: &str, bytes: RangeInclusive<usize>) -> Result<(), Failed> {
    if bytes.contains(&text.len()) && !text.contains(char::is_control) {
        return Ok(());
    }
    let (least, most) = bytes.into_inner();
    Err(invalid(format!(
        "{what} is {least} to {most} bytes of text without control characters"
    )))
}

pub(super) fn check_whole(what: &str, number: i64) -> Result<(), Failed> {
    if (-WHOLE_MAX..=WHOLE_MAX).contains(&number) {
        return Ok(());
    }
    Err(invalid(format!(
        "{what} is between -{WHOLE_MAX} and {WHOLE_MAX}, not {number}"
    )))
}

pub(super) fn check_data(what: &str, data: &Value, bytes_max: usize) -> Result<(), Failed> {
    if data.to_string().len() <= bytes_max {
        return Ok(());
    }
    Err(invalid(format!("{what} has at most {bytes_max} bytes")))
}

/// Refuses the common ways in which a path leaves the endpoint's URL. A node knows more.
pub(super) fn check_path(path: &str) -> Result<(), Failed> {
    let decoded = path.to_ascii_lowercase().replace("%2e", ".");
    let before_query = decoded.split('?').next().unwrap_or_default();
    let has_dots = before_query.split('/').any(|segment| matches!(segment, "." | ".."));
    if has_dots || before_query.contains("//") || before_query.contains('\\') || path.contains('#') {
        return Err(Failed::new("refused", "the path leaves the endpoint's URL"));
    }
    Ok(())
}

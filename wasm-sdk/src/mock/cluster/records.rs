//! The records of the mock's backend, for tests to inspect: outgoing requests, and the results of commits.

use std::collections::BTreeMap;

use rookery_rules::memory;
use serde::Deserialize;
use serde_json::Value;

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

/// A webhook that a commit has queued.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Webhook {
    /// The name of the endpoint.
    pub endpoint: String,
    /// The webhook's `type`.
    #[serde(rename = "type")]
    pub kind: String,
    /// The webhook's `data`.
    pub data: Value,
    /// The path below the endpoint's URL.
    pub path: Option<String>,
}

/// A change of a counter.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct LedgerLine {
    /// The counter's owner; empty for the namespace's own.
    pub owner: String,
    /// The counter's name.
    pub name: String,
    /// The change.
    pub amount: i64,
    /// The counter after the change.
    pub value: i64,
    /// The reason that the commit gave.
    pub reason: Option<String>,
}

/// A notification that a commit has sent.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Notification {
    /// The notification's kind.
    pub kind: String,
    /// The notification's data.
    pub data: Value,
}

/// A job that waits, or has failed for good.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Job {
    /// The name of the job.
    pub name: String,
    /// The job's input.
    pub data: Value,
    /// When the job's first attempt was or will be due, in Unix milliseconds.
    pub due_ms: u64,
    /// How many times the job has been attempted.
    pub attempts: u32,
    /// Why the last attempt failed.
    pub error: Option<String>,
}

impl Job {
    pub(super) fn of(job: &memory::Job) -> Self {
        Self {
            name: job.name.clone(),
            data: parse(&job.data),
            due_ms: job.due_ms,
            attempts: job.attempts,
            error: job.error.clone(),
        }
    }
}

/// Parses the JSON that a module has written.
pub(super) fn parse(json: &str) -> Value {
    serde_json::from_str(json).expect("the data does not fit a serde_json::Value")
}

//! Debugging data about a match for its author: its log, its CPU profile and its synced state.

use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::MatchFailure;
use crate::trouble::Trouble;

/// The maximum duration of one profiling run of a match.
pub const PROFILE_MAX: Duration = Duration::from_secs(60);

/// One line of a match's log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct LogLine {
    /// When the line was written, in Unix microseconds. It increases from line to line on one node.
    pub at_us: u64,
    /// The log level: `debug`, `info`, `warn` or `error`.
    pub level: String,
    pub text: String,
    /// The details of the failed call, if the line reports one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<Box<MatchFailure>>,
    /// An error or warning count, if the line exists only to store one. Such lines are hidden from readers of the log.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schemars(skip))]
    pub trouble: Option<Box<Trouble>>,
}

impl LogLine {
    /// Returns the line's approximate size as JSON, in bytes.
    pub fn bytes(&self) -> usize {
        let failure = self.failure.as_ref().map_or(0, |failure| {
            let frames: usize = failure.backtrace.iter().map(String::len).sum();
            200 + failure.input.len() + failure.message.len() + frames
        });
        let trouble = self.trouble.as_ref().map_or(0, |trouble| 120 + trouble.example.len());
        50 + self.text.len() + failure + trouble
    }
}

/// The synced state of a match, as its owner holds it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeldState {
    /// A snapshot of all rows, in the format that a gateway gets when it starts following the state.
    pub snapshot: Bytes,
    /// For each table, its average size in bytes in recent state updates.
    pub step_bytes: Vec<u64>,
}

/// Samples of a match's call stack, by function.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct MatchProfile {
    /// The number of calls that were sampled. `cpu_us` is their total CPU time.
    pub calls: u64,
    pub cpu_us: u64,
    pub samples: u64,
    /// The functions that took the most time, ordered by `total`.
    pub functions: Vec<FunctionTime>,
}

/// The samples of one function.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct FunctionTime {
    pub name: String,
    /// The function's file and first line, if known.
    pub place: Option<String>,
    /// The number of samples in which this was the innermost of the author's functions (self time).
    pub own: u64,
    /// The number of samples in which this function was anywhere on the stack.
    pub total: u64,
}

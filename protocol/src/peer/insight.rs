//! What authors learn of a match: its log, where its time goes, and its synced state.

use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::MatchFailure;
use crate::trouble::Trouble;

/// The longest time for which a match is sampled at once.
pub const PROFILE_MAX: Duration = Duration::from_secs(60);

/// One line of a match's log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct LogLine {
    /// When it was written, in Unix microseconds. It rises from line to line of one node.
    pub at_us: u64,
    /// `debug`, `info`, `warn` or `error`.
    pub level: String,
    pub text: String,
    /// Of a line that tells of a failed call.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<Box<MatchFailure>>,
    /// Of a line that only keeps a count. Readers of the log get none of these.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schemars(skip))]
    pub trouble: Option<Box<Trouble>>,
}

impl LogLine {
    /// About what it takes as JSON.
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
    /// All rows, as a gateway gets them when it begins to follow.
    pub snapshot: Bytes,
    /// For each table, the bytes that it took in a recent step, on average.
    pub step_bytes: Vec<u64>,
}

/// Samples of a match's call stack, by function.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct MatchProfile {
    /// The calls that were sampled, and their CPU time together.
    pub calls: u64,
    pub cpu_us: u64,
    pub samples: u64,
    /// Those with the most time, by `total`.
    pub functions: Vec<FunctionTime>,
}

/// The samples of one function.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct FunctionTime {
    pub name: String,
    /// Its file and first line, if they are known.
    pub place: Option<String>,
    /// Samples in which it was the innermost of the author's functions.
    pub own: u64,
    /// Samples in which it was on the stack.
    pub total: u64,
}

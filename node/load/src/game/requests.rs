//! What became of the bots' requests and inputs, by kind (`typescript/load/requests.ts`). Pure.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::crowd::printable;

/// Outcomes by the type of the request. Each function is a kind of its own.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Requests(pub(super) BTreeMap<String, Outcomes>);

#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Outcomes {
    pub(super) count: u64,
    pub(super) failed: u64,
    /// The requests that took longer than `--slow`.
    pub(super) slow: u64,
    pub(super) unanswered: u64,
}

impl Requests {
    /// Adds what one process has counted between two moments, and what it had no answer to at the second.
    pub(super) fn add_gain(&mut self, before: &Self, after: &Self, unanswered: &BTreeMap<String, u64>) {
        for (kind, now) in &after.0 {
            let then = before.0.get(kind).copied().unwrap_or_default();
            if now.count > then.count {
                let sum = self.0.entry(kind.clone()).or_default();
                sum.count += now.count - then.count;
                sum.failed += now.failed - then.failed;
                sum.slow += now.slow - then.slow;
            }
        }
        for (kind, count) in unanswered {
            let sum = self.0.entry(kind.clone()).or_default();
            sum.count += count;
            sum.unanswered += count;
        }
    }

    pub(super) fn total(&self, outcome: fn(&Outcomes) -> u64) -> u64 {
        self.0.values().map(outcome).sum()
    }

    /// Lists the kinds of which more than `share` had this outcome, if there are any.
    pub(super) fn above(&self, share: f64, outcome: fn(&Outcomes) -> u64) -> Option<String> {
        let kinds: Vec<_> = (self.0.iter())
            .filter(|(_, all)| outcome(all) as f64 > share * all.count as f64)
            .map(|(kind, all)| format!("{} of {} × {kind}", outcome(all), all.count))
            .collect();
        (!kinds.is_empty()).then(|| printable(&kinds.join(", ")))
    }
}

//! Counts the outcomes of the bots' requests and inputs, by kind (`wasm-sdk/typescript/load/requests.ts`). It does no IO.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::crowd::{Tally, printable};

/// The outcomes of the bots' requests, by request type. Calls of each backend function count as a separate type.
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

/// Fewer slow requests than this count as noise, unless they are most of their kind. A percentile of a few requests says little.
const SLOW_MIN: u64 = 3;

/// A kind of request counts as broken if this share of it has failed since the run began. Retries during a ramp-up stay below this share,
/// and a single failure is ignored.
const BROKEN_FROM: f64 = 0.9;

impl Outcomes {
    /// The number of slow requests, or 0 if there are too few to be significant.
    pub(super) fn often_slow(&self) -> u64 {
        if self.slow >= SLOW_MIN || 2 * self.slow > self.count {
            self.slow
        } else {
            0
        }
    }
}

impl Requests {
    /// Adds what one bot process counted between `before` and `after`, plus its requests that were still unanswered at the end.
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

    /// Adds the kinds of request that nearly always failed but did not occur during the measurement, such as a call that each bot makes
    /// only once. Returns whether there are any.
    pub(super) fn add_broken(&mut self, bots: &[Tally]) -> bool {
        let mut ever = Self::default();
        for tally in bots {
            ever.add_gain(&Self::default(), &tally.requests, &BTreeMap::new());
        }
        ever.0.retain(|kind, all| {
            !self.0.contains_key(kind) && all.failed > 1 && all.failed as f64 >= BROKEN_FROM * all.count as f64
        });
        let has_any = !ever.0.is_empty();
        self.0.extend(ever.0);
        has_any
    }

    pub(super) fn inputs(&self) -> u64 {
        self.0.get("match.send").map_or(0, |all| all.count)
    }

    pub(super) fn total(&self, outcome: fn(&Outcomes) -> u64) -> u64 {
        self.0.values().map(outcome).sum()
    }

    /// Describes the kinds of request of which more than `share` had the given outcome. `None` if there are none.
    pub(super) fn above(&self, share: f64, outcome: fn(&Outcomes) -> u64) -> Option<String> {
        let kinds: Vec<_> = (self.0.iter())
            .filter(|(_, all)| outcome(all) as f64 > share * all.count as f64)
            .map(|(kind, all)| format!("{} of {} × {kind}", outcome(all), all.count))
            .collect();
        (!kinds.is_empty()).then(|| printable(&kinds.join(", ")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kind_from_before_the_measurement_is_broken_when_nine_tenths_and_at_least_two_have_failed() {
        for (failed, count, is_broken) in [(1, 1, false), (2, 2, true), (8, 10, false), (9, 10, true)] {
            let mut tally = Tally::default();
            let outcomes = tally.requests.0.entry("channel.join".into()).or_default();
            (outcomes.failed, outcomes.count) = (failed, count);
            assert_eq!(
                Requests::default().add_broken(&[tally]),
                is_broken,
                "{failed} of {count}"
            );
        }
    }
}

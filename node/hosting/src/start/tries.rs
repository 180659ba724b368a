//! Schedules the attempts to start matches whose rows say `starting`: one attempt at a time for each, with backoff.
//!
//! It does no IO. Invariant: a match that cannot start takes no time from those that can. How long a row has waited is counted from when
//! this node first saw it, because the times in the row come from another clock.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;
use std::time::Duration;

use rookery_base::backoff::Backoff;
use rookery_protocol::MatchId;

/// How long after this node first sees a `starting` row it leaves the match to the task that was asked to start it.
const STARTED_BY_OTHERS_MS: u64 = 4_000;

/// The backoff between attempts to start one match. Attempts fail because of the database, or a missing signature of the module.
const RETRY: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(4));

/// A match whose row was not seen for this long has started, or is over.
const FORGOTTEN_AFTER_MS: u64 = 60_000;

/// The state of the attempts to start one match.
#[derive(Debug)]
struct Tried {
    is_under_way: bool,
    due_ms: u64,
    backoff: Backoff,
}

/// Tracks the attempts to start each waiting match.
#[derive(Debug, Default)]
pub(super) struct Tries {
    by_match: BTreeMap<MatchId, Tried>,
}

impl Tries {
    /// Whether a waiting match must be tried now. If so, an attempt is in progress until [`Tries::ended`].
    pub(super) fn begin(&mut self, now_ms: u64, match_id: MatchId) -> bool {
        let tried = self.by_match.entry(match_id).or_insert(Tried {
            is_under_way: false,
            due_ms: now_ms + STARTED_BY_OTHERS_MS,
            backoff: RETRY,
        });
        if tried.is_under_way || now_ms < tried.due_ms {
            return false;
        }
        tried.is_under_way = true;
        true
    }

    /// Records that an attempt to start a match has ended. If the match is still waiting, the next attempt is due after a backoff.
    pub(super) fn ended(&mut self, now_ms: u64, match_id: MatchId, chance: f64) {
        if let Some(tried) = self.by_match.get_mut(&match_id) {
            tried.is_under_way = false;
            tried.due_ms = now_ms + tried.backoff.next(chance).as_millis() as u64;
        }
    }

    /// Drops matches that were not seen for long.
    pub(super) fn forget_old(&mut self, now_ms: u64) {
        self.by_match
            .retain(|_, tried| tried.is_under_way || now_ms < tried.due_ms + FORGOTTEN_AFTER_MS);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_match_that_cannot_begin_is_tried_ever_less_often_and_others_in_time() {
        let (stuck, other) = (MatchId::from_parts(1, 1), MatchId::from_parts(2, 1));
        let mut tries = Tries::default();
        let mut tried = Vec::new();
        for second in 0..20 {
            if tries.begin(second * 1_000, stuck) {
                assert!(!tries.begin(second * 1_000, stuck), "it is under way");
                tries.ended(second * 1_000, stuck, 0.5);
                tried.push(second);
            }
        }
        assert_eq!(tried, [4, 5, 7, 11, 15, 19]);
        assert!(!tries.begin(20_000, other) && tries.begin(24_000, other));
        tries.forget_old(100_000);
        assert_eq!(tries.by_match.len(), 1, "one is under way still");
    }
}

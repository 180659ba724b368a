//! Deduplicates and rate-limits look-ups of the node that a match is on. Used by the mail router, and by the session hub for its
//! connections to matches.
//!
//! It does no IO. Invariants: there is one look-up of a match at a time, however many callers ask. If a match is not where it was found,
//! because its owner has just died or does not have it, its look-ups back off, however often callers ask.

#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rookery_base::backoff::Backoff;
use rookery_protocol::MatchId;

/// The pause between two look-ups of one match. After an owner died the next one takes over within some twelve seconds,
/// and announces itself.
const RETRY: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(4));

/// If no look-up of a match is requested for this long, the last result is assumed to have been right, and the backoff is reset.
const FORGOTTEN_AFTER_MS: u64 = 10_000;

/// The look-up state of a match that is being located, or was recently.
#[derive(Debug)]
struct Search {
    /// The matches that wait for the answer; empty between two look-ups.
    askers: BTreeSet<MatchId>,
    is_under_way: bool,
    /// When the last look-up ended.
    ended_ms: u64,
    backoff: Backoff,
}

/// Tracks the running and recent look-ups of matches' locations.
#[derive(Debug)]
pub struct Searches {
    by_target: BTreeMap<MatchId, Search>,
    len_max: usize,
}

impl Searches {
    /// Creates an empty tracker. `len_max` is the number of matches that may be looked up at the same time.
    pub fn new(len_max: usize) -> Self {
        Self {
            by_target: BTreeMap::new(),
            len_max,
        }
    }

    /// Registers that `asker` needs the location of the match `to`. The asker is another match, or `to` itself for a gateway's link.
    /// Returns the delay in ms after which the caller must do the look-up. `None` if one is already in progress, or there are too many.
    pub fn seek(&mut self, now_ms: u64, asker: MatchId, to: MatchId, chance: f64) -> Option<u64> {
        if let Some(search) = self.by_target.get_mut(&to) {
            search.askers.insert(asker);
            if std::mem::replace(&mut search.is_under_way, true) {
                return None;
            }
            if now_ms >= search.ended_ms + FORGOTTEN_AFTER_MS {
                search.backoff.reset();
                return Some(0);
            }
            let due_ms = search.ended_ms + search.backoff.next(chance).as_millis() as u64;
            return Some(due_ms.saturating_sub(now_ms));
        }
        if self.by_target.len() >= self.len_max {
            self.by_target
                .retain(|_, search| search.is_under_way || now_ms < search.ended_ms + FORGOTTEN_AFTER_MS);
            if self.by_target.len() >= self.len_max {
                return None;
            }
        }
        let search = Search {
            askers: BTreeSet::from([asker]),
            is_under_way: true,
            ended_ms: now_ms,
            backoff: RETRY,
        };
        self.by_target.insert(to, search);
        Some(0)
    }

    /// Records that the look-up of `to` has ended, whatever its result. Returns the matches that waited for it.
    pub fn ended(&mut self, now_ms: u64, to: MatchId) -> BTreeSet<MatchId> {
        let Some(search) = self.by_target.get_mut(&to) else {
            return BTreeSet::new();
        };
        search.is_under_way = false;
        search.ended_ms = now_ms;
        std::mem::take(&mut search.askers)
    }

    /// Resets the backoff of a match's look-ups, because its owner has announced itself. Returns whether the match was looked up recently.
    pub(crate) fn is_here(&mut self, to: MatchId) -> bool {
        let search = self.by_target.get_mut(&to);
        search.map(|search| search.backoff.reset()).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(no: u64) -> MatchId {
        MatchId::from_parts(no, 1)
    }

    /// Look-ups back off when they keep finding the wrong node. This happens between an owner's death and the take-over, when the database
    /// keeps naming the dead node.
    #[test]
    fn a_match_that_is_not_where_it_is_found_is_looked_for_ever_less_often() {
        let (mut searches, mut now_ms, mut looks) = (Searches::new(9), 1_000, 0);
        while now_ms < 13_000 {
            let wait_ms = searches.seek(now_ms, id(1), id(2), 0.5).expect("nobody else looks");
            now_ms += wait_ms;
            looks += 1;
            assert_eq!(searches.ended(now_ms, id(2)), BTreeSet::from([id(1)]));
        }
        assert!((5..=9).contains(&looks), "{looks} looks in 12 s");
    }

    #[test]
    fn a_match_is_looked_for_once_for_all_who_ask() {
        let mut searches = Searches::new(9);
        assert_eq!(searches.seek(0, id(1), id(9), 0.5), Some(0));
        assert_eq!(searches.seek(0, id(2), id(9), 0.5), None);
        assert_eq!(searches.seek(5, id(2), id(9), 0.5), None);
        assert_eq!(searches.ended(5, id(9)), BTreeSet::from([id(1), id(2)]));
        assert_eq!(
            searches.seek(6, id(2), id(9), 0.5),
            Some(99),
            "a pause since the last look"
        );
    }

    #[test]
    fn a_match_that_was_where_it_was_found_is_looked_for_at_once_the_next_time() {
        let mut searches = Searches::new(9);
        for now_ms in [0, 20_000, 40_000] {
            assert_eq!(searches.seek(now_ms, id(1), id(9), 0.5), Some(0));
            searches.ended(now_ms, id(9));
        }
        assert!(searches.is_here(id(9)) && !searches.is_here(id(8)));
    }

    #[test]
    fn searches_are_bounded_and_old_ones_make_room() {
        let mut searches = Searches::new(100);
        for no in 0..100 {
            assert_eq!(searches.seek(0, id(1), id(10 + no), 0.5), Some(0));
        }
        assert_eq!(searches.seek(0, id(1), id(5), 0.5), None, "all are under way");
        for no in 0..100 {
            searches.ended(0, id(10 + no));
        }
        assert_eq!(
            searches.seek(9_999, id(1), id(5), 0.5),
            None,
            "they may be asked for again"
        );
        assert_eq!(searches.seek(10_000, id(1), id(5), 0.5), Some(0));
    }
}

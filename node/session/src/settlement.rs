//! Decides the outcome of a match result that was announced to clients before it was written to the database. It does no IO.
//!
//! The match's row decides, since the match's last commits are in the same transaction as its end. A restored match can end a second time,
//! so a receipt identifies which result was announced.
//!
//! Invariant: a result is settled only once the row shows that the match is over, so nothing is paid out after a client was told `lost`.
#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;
use std::time::Instant;

use ring::digest;
use rookery_protocol::client::Settlement;
use rookery_protocol::{MatchId, SessionId};
use rookery_store::{MatchRow, MatchStatus};

/// How many low bits of a receipt hold the hash of the match's result. The match's incarnation is in the bits above. The whole receipt fits
/// in the number type of every client.
const HASH_BITS: u32 = 32;
const INCARNATION_MAX: u64 = (1 << 20) - 1;

/// The most polling rounds between reads of a match's row, if only clients asked about its result and this node did not announce it.
const ROUNDS_APART_MAX: u32 = 8;

/// The receipt of an unconfirmed match result that a session is waiting on, and where the receipt came from.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Claim {
    /// This node sent the receipt to the client itself.
    Heard(u64),
    /// The client supplied the receipt, so it is untrusted. A stranger could guess receipts to find out the result of a private match.
    Named(u64),
}

/// The unconfirmed results that sessions are waiting on, by match. A session waits on those that it listed when resuming, and those of
/// matches in which it had a seat.
pub(crate) type Unsettled = BTreeMap<MatchId, Awaited>;

#[derive(Default)]
pub(crate) struct Awaited {
    pub(crate) sessions: BTreeMap<SessionId, Claim>,
    pub(crate) missing_since: Option<Instant>,
    rounds: u32,
}

impl Awaited {
    /// Counts a polling round, and returns whether the match's row is read in it. Clients can ask about any match, so rows that only they
    /// asked about are read less and less often.
    pub(crate) fn is_read_in_next_round(&mut self) -> bool {
        self.rounds += 1;
        let is_heard = self.sessions.values().any(|claim| matches!(claim, Claim::Heard(_)));
        is_heard || self.rounds.is_power_of_two() || self.rounds.is_multiple_of(ROUNDS_APART_MAX)
    }
}

/// Computes the receipt that identifies a match's result, from its incarnation and the result's hash. All Rookery versions must agree.
pub(crate) fn receipt_of(incarnation: u64, result: &[u8]) -> u64 {
    let hash = digest::digest(&digest::SHA256, result);
    let hash = u32::from_be_bytes(*hash.as_ref().first_chunk().expect("SHA-256 is 32 bytes"));
    incarnation.min(INCARNATION_MAX) << HASH_BITS | u64::from(hash)
}

/// What became of the result with this receipt. None while it may still be written.
pub(crate) fn settle(row: &MatchRow, receipt: u64) -> Option<Settlement> {
    let stored = receipt_of(row.incarnation, row.outcome.as_deref().unwrap_or_default());
    let is_restored = stored >> HASH_BITS > receipt >> HASH_BITS;
    let is_same = match row.outcome.as_deref() {
        // An erasure empties the record.
        None => !is_restored,
        // The record of a mod's match leaves out a long result.
        Some(b"") if rookery_protocol::mods::is_marked(row.id) => !is_restored,
        // Any end may have such a result, also that of a match to which nobody has returned.
        Some(b"" | b"null" | b"{}" | b"[]") if is_restored => false,
        // The hashes. A restored match that has reached the same result has paid for it.
        Some(_) => stored as u32 == receipt as u32,
    };
    match row.status {
        MatchStatus::Starting | MatchStatus::Running => None,
        MatchStatus::Failed | MatchStatus::Lost => Some(Settlement::Lost),
        MatchStatus::Ended if !is_same => Some(Settlement::Lost),
        MatchStatus::Ended if row.commit_refused.is_some() => Some(Settlement::Refused),
        MatchStatus::Ended => Some(Settlement::Written),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(incarnation: u64, status: MatchStatus, outcome: Option<&'static str>) -> MatchRow {
        MatchRow {
            incarnation,
            status,
            outcome: outcome.map(Into::into),
            ..MatchRow::of_tests()
        }
    }

    #[test]
    fn only_the_result_that_was_announced_counts_as_written_and_none_is_lost_while_it_may_be_paid() {
        use MatchStatus::{Ended, Running};
        use Settlement::{Lost, Written};
        for (row, expected) in [
            (row(1, Running, None), None),
            (row(1, Ended, Some("won")), Some(Written)),
            (row(1, Ended, None), Some(Written)),
            (row(1, Ended, Some("drawn")), Some(Lost)),
            (row(1, MatchStatus::Lost, None), Some(Lost)),
            (row(2, Running, None), None),
            (row(2, Ended, Some("won")), Some(Written)),
            (row(2, Ended, Some("drawn")), Some(Lost)),
            (row(2, Ended, None), Some(Lost)),
        ] {
            assert_eq!(settle(&row, receipt_of(1, b"won")), expected, "{row:?}");
        }
        for blank in ["", "{}"] {
            let receipt = receipt_of(1, blank.as_bytes());
            assert_eq!(settle(&row(1, Ended, Some(blank)), receipt), Some(Written));
            assert_eq!(settle(&row(2, Ended, Some(blank)), receipt), Some(Lost));
        }
        assert!(receipt_of(u64::MAX, b"won") < 1 << 53);
    }

    #[test]
    fn a_mods_result_that_is_too_long_for_the_record_counts_as_written() {
        let of_mod = |incarnation| MatchRow {
            id: rookery_protocol::mods::match_id("ana.ctf", 1, 1),
            ..row(incarnation, MatchStatus::Ended, Some(""))
        };
        assert_eq!(settle(&of_mod(1), receipt_of(1, b"long")), Some(Settlement::Written));
        assert_eq!(settle(&of_mod(2), receipt_of(1, b"long")), Some(Settlement::Lost));
    }

    #[test]
    fn a_row_that_only_a_client_has_named_is_read_less_and_less_often() {
        let rounds_read = |claim| {
            let mut awaited = Awaited::default();
            awaited.sessions.insert(SessionId::from_u128(1), claim);
            Vec::from_iter((1..=32).filter(|_| awaited.is_read_in_next_round()))
        };
        assert_eq!(rounds_read(Claim::Named(0)), [1, 2, 4, 8, 16, 24, 32]);
        assert_eq!(rounds_read(Claim::Heard(0)).len(), 32);
    }
}

//! Decides what became of a result that was announced before it was written. Pure.
//!
//! The match's row decides, since its last commits share the transaction of its end. A match that is restored can end a second time, so a
//! receipt says which result was announced.
#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;
use std::time::Instant;

use ring::digest;
use rookery_protocol::client::Settlement;
use rookery_protocol::{MatchId, SessionId};
use rookery_store::{MatchRow, MatchStatus};

/// The receipt of a result that a session waits for.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Claim {
    /// This node has sent it.
    Heard(u64),
    /// The client has named it. A stranger could try receipts to find out the result of a private match.
    Named(u64),
}

/// The results that sessions wait for. A session has those that it has named, and those of the matches in which it had a seat.
pub(crate) type Unsettled = BTreeMap<MatchId, Awaited>;

#[derive(Default)]
pub(crate) struct Awaited {
    pub(crate) sessions: BTreeMap<SessionId, Claim>,
    pub(crate) missing_since: Option<Instant>,
}

/// 48 bits of a result's hash, which every client can hold in a number. All versions must compute the same.
pub(crate) fn receipt_of(result: &[u8]) -> u64 {
    let hash = digest::digest(&digest::SHA256, result);
    hash.as_ref()[..6]
        .iter()
        .fold(0, |receipt, byte| receipt << 8 | u64::from(*byte))
}

/// What became of the result with this receipt. None while the match is live.
pub(crate) fn settle(row: &MatchRow, receipt: u64) -> Option<Settlement> {
    let differs = receipt != receipt_of(row.outcome.as_deref().unwrap_or_default());
    match row.status {
        MatchStatus::Starting | MatchStatus::Running => None,
        MatchStatus::Failed | MatchStatus::Lost => Some(Settlement::Lost),
        // An erasure empties the record.
        MatchStatus::Ended if row.outcome.is_some() && differs => Some(Settlement::Lost),
        MatchStatus::Ended if row.commit_refused.is_some() => Some(Settlement::Refused),
        MatchStatus::Ended => Some(Settlement::Written),
    }
}

//! What is kept under the key of a call that ends without a commit, so that its answer is final.
//!
//! A client repeats a call when it gets no answer, and the earlier attempt may still wait on a node that stands still. Only a receipt
//! under the key stops that attempt.
//!
//! Invariant: after a player or an operator has heard that a call has not counted, no earlier attempt of it commits.

use rookery_protocol::{ErrorCode, SessionId};
use serde::{Deserialize, Serialize};

use crate::commit::Receipt;

/// A failure is kept as a refusal whose reason begins like this. Stored receipts have no kind of their own for it.
const FAILED: &str = "the call has failed: ";

/// Who waits for the answer of a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Asker {
    Player(Option<Origin>),
    Operator,
    /// The queue of jobs, or the sender of a hook. They repeat what was refused, in the hope that it succeeds later.
    Service,
}

/// The connection on which a player's call has come. Its calls are served in their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Origin {
    pub session: SessionId,
    /// It was opened at this time of the database's clock, or later.
    pub opened_at_ms: i64,
}

/// How a call has ended without a commit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Ending {
    /// The function has refused, or had nothing to write.
    Answered(Receipt),
    /// A condition of its commit does not hold, for this reason.
    Rejected(String),
    Failed(Failed),
}

/// A call whose function has failed, or was not found.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failed {
    pub code: ErrorCode,
    /// The kind of the trap.
    pub kind: Option<String>,
    /// The session whose next attempt may run.
    pub session: Option<SessionId>,
    /// It has failed at this time of the database's clock, or earlier.
    pub at_ms: i64,
}

impl Asker {
    /// The receipt that must be under the call's key before the asker hears of this ending. A fresh call has no earlier attempt.
    pub fn receipt(self, ending: Ending, is_fresh: bool) -> Option<Receipt> {
        let receipt = match ending {
            Ending::Answered(_) | Ending::Failed(_) if is_fresh => return None,
            Ending::Answered(receipt) => receipt,
            Ending::Rejected(reason) => Receipt::Refused(reason),
            Ending::Failed(failed) => failed.receipt(),
        };
        match (self, &receipt) {
            (Self::Service, Receipt::Refused(_)) => None,
            (Self::Service | Self::Player(_) | Self::Operator, _) => Some(receipt),
        }
    }

    /// Whether the call runs although this receipt is under its key. A player may try again after a failure, but only by an attempt that
    /// is known to be a later one. Of operators' requests that is never known.
    pub fn tries_again(self, first: &Receipt) -> bool {
        match self {
            Self::Player(Some(origin)) => Failed::of(first)
                .is_some_and(|failed| failed.session == Some(origin.session) || failed.at_ms < origin.opened_at_ms),
            Self::Player(None) | Self::Operator => false,
            // Release 0.2.0 has stored the refusals of hooks.
            Self::Service => matches!(first, Receipt::Refused(_)),
        }
    }

    /// The session of a player's call.
    pub fn session(self) -> Option<SessionId> {
        match self {
            Self::Player(origin) => origin.map(|origin| origin.session),
            Self::Operator | Self::Service => None,
        }
    }
}

impl Failed {
    /// The message for a repeat.
    pub const REPEATED: &str = "an earlier call with this key has failed, and its answer is final: use another key";

    /// The failure that a receipt stands for.
    pub fn of(receipt: &Receipt) -> Option<Self> {
        match receipt {
            Receipt::Refused(reason) => serde_json::from_str(reason.strip_prefix(FAILED)?).ok(),
            Receipt::Data(_) | Receipt::Results(_) => None,
        }
    }

    /// The receipt that must replace a failure before another session hears of it. The client may have left the first session, on which
    /// a further attempt still waits.
    pub fn closed(first: &Receipt) -> Option<Receipt> {
        let failed = Self::of(first).filter(|failed| failed.session.is_some())?;
        Some(
            Self {
                session: None,
                ..failed
            }
            .receipt(),
        )
    }

    fn receipt(&self) -> Receipt {
        Receipt::Refused(FAILED.to_owned() + &serde_json::to_string(self).expect("plain values"))
    }
}

//! Decides which receipt is stored under the idempotency key of a call that ends without a commit, so that its answer is final.
//!
//! A client retries a call when it gets no answer, while the earlier attempt may still be queued on a stalled node. Only a receipt under
//! the key stops that attempt.
//!
//! Invariant: once a player or an operator has been told that a call had no effect, no earlier attempt of it commits.

use rookery_protocol::{ErrorCode, SessionId};
use serde::{Deserialize, Serialize};

use crate::commit::Receipt;
use crate::keys::{Calling, CommitKey};

/// The prefix that marks a stored refusal as a failure of the call. Stored receipts have no separate kind for failures.
const FAILED: &str = "the call has failed: ";

/// Who waits for the answer of a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Asker {
    Player(Option<Origin>),
    Operator,
    /// The caller is the job queue or the sender of an incoming hook. These retry a refused call, because it may succeed later.
    Service,
}

/// The connection on which a player's call has come. Its calls are served in their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Origin {
    pub session: SessionId,
    /// The earliest time, by the database's clock, at which the connection can have been opened.
    pub opened_at_ms: i64,
}

/// How a call has ended without a commit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Ending {
    /// The function has refused, or had nothing to write.
    Answered(Receipt),
    /// The call's commit was refused because one of its conditions does not hold. Holds the reason.
    Rejected(String),
    Failed(Failed),
}

/// A call whose function has failed, or was not found.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failed {
    pub code: ErrorCode,
    /// The kind of WebAssembly trap with which the function failed, if it trapped.
    pub kind: Option<String>,
    /// The session that may retry the failed call under the same key, if any.
    pub session: Option<SessionId>,
    /// The latest time, by the database's clock, at which the call can have failed.
    pub at_ms: i64,
}

impl Asker {
    /// Returns the receipt that must be stored under the call's idempotency key before the caller is told this outcome, if one is needed.
    /// `is_fresh` means that the call has had no earlier attempt.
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

    /// Whether a call runs again although the receipt `first` is stored under its key. A player may retry after a failure, but only with an
    /// attempt that is known to be later than the failure. For operators' requests that is never known.
    pub fn tries_again(self, first: &Receipt) -> bool {
        match self {
            Self::Player(Some(origin)) => Failed::of(first)
                .is_some_and(|failed| failed.session == Some(origin.session) || failed.at_ms < origin.opened_at_ms),
            Self::Player(None) | Self::Operator => false,
            // Release 0.2.0 has stored the refusals of hooks.
            Self::Service => matches!(first, Receipt::Refused(_)),
        }
    }

    /// Lets the key that a caller has chosen stand for this call alone. A service may word a message differently when it resends it.
    pub fn bind(self, key: CommitKey, calling: Calling) -> CommitKey {
        match self {
            Self::Player(_) | Self::Operator => key.for_call(calling),
            Self::Service => key,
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
    /// The error message for a retry whose key belongs to a call that has failed for good.
    pub const REPEATED: &str = "an earlier call with this key has failed, and its answer is final: use another key";

    /// The failure that a receipt stands for.
    pub fn of(receipt: &Receipt) -> Option<Self> {
        match receipt {
            Receipt::Refused(reason) => serde_json::from_str(reason.strip_prefix(FAILED)?).ok(),
            Receipt::Data(_) | Receipt::Results(_) => None,
        }
    }

    /// Returns the receipt that must replace a stored failure before another session is told of it, if one is needed. It stops the first
    /// session from retrying: the client may have left that session while a further attempt is still queued on it.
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

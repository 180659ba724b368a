//! Defines the keys and the ordering of the store's frequent writes, which are batched into shared transactions. The queue itself is
//! [`rookery_database::batch`].
//!
//! Matches' effects are not batched here. Their owner batches them, and a stuck effect must not block this queue.

use rookery_database::batch::Apply;
use rookery_protocol::{MatchId, PlayerId, TicketId};

use crate::News;

/// Describes one kind of batched write. `W` is the write, and `A` is the result that its caller gets.
pub(crate) struct Kind<W, A> {
    pub(crate) operation: &'static str,
    pub(crate) rank: Rank,
    /// Returns the key by which a write is sorted within its batch. Writes without a key keep their order of arrival.
    pub(crate) key: fn(&W) -> Option<Key>,
    pub(crate) apply: Apply<W, A, News>,
}

/// The order in which a batch applies the kinds of writes. All Rookery releases must agree on it, or their batches can deadlock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Rank {
    Create,
    SetRunning,
    Finish,
    Account,
    Value,
    Line,
    Tickets,
    /// Commits. They have their own queue, so a batch of commits contains no other writes.
    Commits,
}

/// Identifies what a batched write changes. No batch has two writes with one key, and writes of one kind are applied in key order.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Key {
    Match(MatchId),
    /// The number of a credential's kind, and its key.
    Credential(u8, String),
    Player(PlayerId),
    /// The module, owner, collection and key of a value.
    Value(Option<String>, Option<PlayerId>, String, String),
    Ticket(Option<TicketId>),
}

//! The keys and the order of the store's frequent writes, which share transactions. The queue itself is
//! [`rookery_database::batch`].
//!
//! The effects of matches are not grouped here: their owner groups them, and one that is stuck must not hold the queue up.

use rookery_database::batch::Apply;
use rookery_protocol::{MatchId, PlayerId, TicketId};

use crate::News;

/// A kind of grouped write `W`, whose caller gets an `A`.
pub(crate) struct Kind<W, A> {
    pub(crate) operation: &'static str,
    pub(crate) rank: Rank,
    /// Writes without a key keep their order of arrival.
    pub(crate) key: fn(&W) -> Option<Key>,
    pub(crate) apply: Apply<W, A, News>,
}

/// The order in which a group writes its kinds. Nodes of two releases must agree on it, or their groups can deadlock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Rank {
    Create,
    SetRunning,
    Finish,
    Account,
    Value,
    Line,
    Tickets,
    /// Commits have a queue of their own, so a group has no other writes beside them.
    Commits,
}

/// The subject of a write. Two writes with the same key are never in one group, and those of a kind are written in the order of their keys.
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

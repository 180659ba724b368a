//! The player's session across all of its connections, as a pure state machine without a clock, sockets, timers,
//! randomness or tokio. [`Session::step`] takes the time and an input, and returns the effects to perform, in order.
//! [`Session::next_wake`] says when [`Input::Wake`] is due if nothing else happens first.
//!
//! Synced state uses separate methods, enabled by [`Session::with_state`]. The session determines which seat a frame belongs to, and that
//! seat's [`SyncedCopy`] applies it.
//!
//! The crate's client drives the machine with real sockets, and tests with a simulated network.

mod calls;
mod event;
mod follow;
pub(crate) mod json;
mod link;
mod lookout;
mod message;
mod places;
mod seat;
mod server_clock;
mod session;
mod synced;
mod wire;

pub use event::{
    CallId, CompactInput, Effect, Input, Joined, LinkState, MatchEvent, Over, PlayerInfo, PlayersChange, SeatId,
    SocketId,
};
pub use message::{BadMessage, Message, json_of, tree_of};
pub use places::{BadUrl, Places};
pub use session::{HeardState, Opened, Session, is_state_frame};
pub(crate) use synced::Reader;
pub use synced::{Predictor, RowEvent, StateError, Subscription, SyncedCopy, Ticket};

/// Milliseconds on a monotonic clock of the caller's.
pub type Time = u64;

/// Returns the earlier of two deadlines, where `None` means never.
fn earlier(a: Option<Time>, b: Option<Time>) -> Option<Time> {
    [a, b].into_iter().flatten().min()
}

/// Returns whether a deadline has been reached, where `None` means never.
fn is_due(at: Option<Time>, now: Time) -> bool {
    at.is_some_and(|at| now >= at)
}

//! The synced state of one match, as this client holds it.
//!
//! `copy` keeps the newest rows and `events` reports their changes, for lists by `items`. `clock` and `past` interpolate, and `predictor`
//! predicts the player's own rows. `screen` draws several predicted rows, and `shown` reports the changes of what is drawn. The rules are
//! those of `clients/typescript/src/state`.

mod bodies;
mod clock;
mod copy;
mod events;
mod items;
mod overlay;
mod past;
mod paths;
mod predictor;
mod screen;
mod shown;
mod typed;

pub use self::copy::{Subscription, SyncedCopy, Ticket};
pub use self::events::RowEvent;
pub use self::predictor::Predictor;
pub(crate) use self::typed::Reader;

/// An error from using a match's synced state.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum StateError {
    /// The client was made without [`Connect::synced_state`](crate::Connect::synced_state).
    #[error("this client has not asked for synced state: connect with `Rookery::connect(url).synced_state()`")]
    NotAsked,
    /// The match's module has no schema.
    #[error("the module {0} has no synced state")]
    NotSynced(String),
    /// The match is over for this client.
    #[error("the match is over")]
    Over,
    /// The schema has no table of this name, or the table is of the wrong kind for the call.
    #[error("{0}")]
    Table(String),
    /// A value does not fit the application's type. The text begins with its path.
    #[error("the state does not fit the type: {0}")]
    Type(String),
    /// A prediction was asked for with an unusable rate.
    #[error("a prediction makes 1 to 240 inputs a second, not {0}")]
    Rate(u32),
}

//! Synced state, from the tables that a match puts to the copy on each client. It knows no match, socket or clock.
//!
//! ```text
//! guest ──put──▶ Replica::commit ──step──▶ Replica::follow ──▶ Viewer::frame ──frame──▶ Mirror::apply
//!                (the owner)               (each gateway)      (each seat)              (each client)
//! ```
//!
//! A step encodes each changed row once, and a [`Viewer`] joins its client's frame from those bits. docs/reference/state-tables.md has the schema and the
//! rows, and docs/reference/protocol.md the frames.
//!
//! Invariants: after each frame a mirror equals what its seat may see of the replica, and no frame depends on a value that the seat may not see.
//! No bytes make anything here panic.

#![deny(clippy::disallowed_methods)]

mod bits;
pub mod fit;
pub mod inputs;
mod mirror;
mod pace;
mod replica;
mod rows;
pub mod schema;
pub mod steps;
mod table;
mod values;
mod viewer;
pub mod wire;

pub use self::bits::Damaged;
pub use self::mirror::{Change, ChangeKind, Mirror};
pub use self::pace::Pace;
pub use self::replica::{Fault, Puts, Replica, StepError, TableSize};
pub use self::schema::{Schema, SchemaError};
pub use self::table::Key;
pub use self::viewer::{Sight, Viewer};

/// A player's place in a match.
pub type Seat = u32;

/// The most rows of all tables.
pub const ROWS_MAX: usize = 65_536;

/// The most bytes of all tables, as they are put.
pub const BYTES_MAX: usize = 1 << 20;

/// The longest key of text.
pub const KEY_BYTES_MAX: usize = 256;

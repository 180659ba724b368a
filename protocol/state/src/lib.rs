//! Replicates a match's synced state, from the tables that the guest writes to the copy on each client. It does not depend on matches,
//! sockets or clocks.
//!
//! ```text
//! guest ──put──▶ Replica::commit ──step──▶ Replica::follow ──▶ Viewer::frame ──frame──▶ Mirror::apply
//!                (the owner)               (each gateway)      (each seat)              (each client)
//! ```
//!
//! A step is one state update. It encodes each changed row once, and a [`Viewer`] assembles its client's frame from those bits.
//! docs/reference/state-tables.md has the schema and the rows, and docs/reference/protocol.md the frames.
//!
//! Invariants: after each frame a mirror equals what its seat may see of the replica, and no frame depends on a value that the seat may not
//! see. No input can make this crate panic.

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

/// The number of a player's seat in a match.
pub type Seat = u32;

/// The maximum number of rows in all of a state's tables together.
pub const ROWS_MAX: usize = 65_536;

/// The maximum size of all of a state's tables together, in the format in which the guest writes them.
pub const BYTES_MAX: usize = 1 << 20;

/// The maximum length of a row's text key, in bytes.
pub const KEY_BYTES_MAX: usize = 256;

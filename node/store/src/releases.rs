//! Stores which game releases are retained and which one is active. Their manifests are not interpreted here.
//!
//! Invariant: each activation or removal passes the `mark` (the version number) of the state that the caller has read, and holds the lock
//! on that state. So a decision never takes effect on a state other than the one it was made for.

mod activation;
mod chunks;
mod removal;
mod state;

pub use self::activation::{Activation, ActivationRefusal};
pub use self::chunks::{CHUNK_OVERHEAD, CHUNKS_AT_ONCE, ChunkRow};
pub use self::state::{ReleaseRow, ReleaseState};

//! Releases: which are retained and which is active. Manifests are not looked into here.
//!
//! Invariant: whoever activates or removes something names the mark of the state that they have read, and holds the lock on that state.
//! So a decision never takes effect on other releases than those it was made for.

mod activation;
mod chunks;
mod removal;
mod state;

pub use self::activation::{Activation, ActivationRefusal};
pub use self::chunks::{CHUNK_OVERHEAD, CHUNKS_AT_ONCE, ChunkRow};
pub use self::state::{ReleaseRow, ReleaseState};

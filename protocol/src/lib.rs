//! Data that crosses a wire: ids, client messages, peer messages, codecs, error codes.
//!
//! Nothing here does IO, reads a clock or draws a random number. Other people's bytes are decoded here and nowhere else:
//! size first, then shape, then meaning.

pub mod client;
pub mod error;
pub mod id;
pub mod mods;
pub mod output;
pub mod peer;
#[cfg(feature = "schema")]
mod schema;
pub mod trap;
pub mod trouble;
pub mod version;

pub use error::ErrorCode;
pub use id::{Digest, GroupId, MatchId, NodeLife, NodeName, PartyId, PlayerId, Seat, SessionId, TicketId};

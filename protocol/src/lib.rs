//! The types that are sent over the network: ids, client messages, peer messages, codecs and error codes.
//!
//! Nothing here does IO, reads a clock or draws a random number. Untrusted bytes are decoded here and nowhere else. Their size is checked
//! first, then their structure, then their meaning.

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

//! Carries a connection's frames over WebTransport datagrams, for nodes and for the Rust client. It knows nothing of what the frames mean.
//!
//! ```text
//!                              ┌─▶ datagrams, each with repeats of the frames before ─┐
//! frames ──▶ Sequencer::flush ─┤                                                      ├─▶ Sequencer::next_frame ──▶ frames
//!                              └─▶ the WebSocket: large frames, bursts, repairs ──────┘
//! ```
//!
//! Invariant: the frames of each direction arrive in order and exactly once, whichever transport each takes. So every guarantee of a
//! WebSocket holds here too, and nothing above this crate knows the difference. docs/reference/datagrams.md has the format, and
//! `clients/typescript/src/datagrams` the same rules.

pub mod envelope;
mod sequencer;
#[cfg(feature = "sim")]
pub mod simulation;
pub mod webtransport;

pub use self::envelope::Damaged;
pub use self::sequencer::{Counts, Sequencer, Transport, Wires};

/// Returns the cryptography provider for all TLS in this crate and in the clients.
#[expect(
    deprecated,
    reason = "ring has no post-quantum key exchange, but is small and builds for every system with a C compiler alone"
)]
pub fn crypto_provider() -> rustls::crypto::CryptoProvider {
    rustls::crypto::ring::default_provider()
}

//! The greeting: the first stream of a dialler, which says what it wants. The acceptor answers in its welcome.
//!
//! An acceptor does nothing with a connection until it is greeted. So a dialler may try several addresses at once, see from the
//! handshakes who is there, and greet on one connection alone. Both ends also learn at which address the other one has them.
//!
//! Fields are only added, and unknown ones are ignored.

use std::net::SocketAddr;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::identity::NodeId;

/// The size limit for reading a greeting or its reply, in bytes. Every valid one is shorter.
pub(super) const LEN_MAX: usize = 4 << 10;

/// How many characters of a peer's text are kept. The text must fit into the packet that closes a connection.
const TEXT_LEN_MAX: usize = 400;

/// The address report that each end of a connection sends: where it sees the other end, and whether its own advertised address is a guess.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Sight {
    /// The receiver's address on this connection, as the sender sees it.
    pub(crate) you_at: SocketAddr,
    /// The sender only guessed the address that it advertises.
    pub(crate) is_guess: bool,
}

/// The first message of a dialling node, which tells the acceptor what the connection is for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Greeting {
    /// The dialler wants to use the connection as a peer.
    Join(Sight),
    /// The dialler does not admit the acceptor, for this reason.
    Refuse(String),
    /// The dialler asks the acceptor to dial it back. The answer is a [`DialledBack`]. The dialler does not become a member by this.
    DialBack(DialBack),
}

/// The address at which a node asks a peer to dial it back, to check that it is reachable.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DialBack {
    /// The address to dial back. An unspecified IP address stands for the one that the request came from.
    pub(crate) addr: SocketAddr,
    /// The `host:port` to dial back. The acceptor resolves it itself, because the dialler's hosts file may map its own name to loopback.
    pub(crate) name: Option<String>,
}

/// The result of dialling a node back at the address that it asked for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum DialledBack {
    /// The node that asked for the dial-back answered at this address.
    Reached(SocketAddr),
    /// A different node than the one that asked answered at this address.
    Other(SocketAddr, NodeId),
    /// No node was reached, for this reason.
    Failed(String),
}

pub(crate) fn write(message: &impl Serialize) -> Vec<u8> {
    rmp_serde::to_vec_named(message).expect("a greeting is plain data")
}

pub(crate) fn read<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    rmp_serde::from_slice(bytes).ok()
}

/// Makes a peer's text safe to log: removes control characters and truncates it.
pub(crate) fn printable(text: &str) -> String {
    text.chars().filter(|c| !c.is_control()).take(TEXT_LEN_MAX).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Pins the greeting's wire format, which later releases must still read.
    #[test]
    fn a_greeting_keeps_its_bytes() {
        let join = Greeting::Join(Sight {
            you_at: "10.0.0.1:7701".parse().unwrap(),
            is_guess: true,
        });
        let bytes = b"\x81\xa4Join\x82\xa6you_at\x81\xa2V4\x92\x94\x0a\x00\x00\x01\xcd\x1e\x15\xa8is_guess\xc3";
        assert_eq!(write(&join), bytes);
        assert_eq!(read(bytes), Some(join));
    }

    #[test]
    fn a_peers_text_stays_one_short_line() {
        assert_eq!(printable("a\nb\u{1b}c"), "abc");
        assert_eq!(printable(&"ä".repeat(5_000)).chars().count(), TEXT_LEN_MAX);
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_never_panic(bytes in prop::collection::vec(any::<u8>(), 0..300)) {
            read::<Greeting>(&bytes);
            read::<DialledBack>(&bytes);
        }
    }
}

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

/// Longer than any greeting or reply.
pub(super) const LEN_MAX: usize = 4 << 10;

/// The most characters that are taken of a peer's text. It must fit into the packet that closes a connection.
const TEXT_LEN_MAX: usize = 400;

/// What each end tells the other about addresses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Sight {
    /// The receiver's address on this connection, as the sender has it.
    pub(crate) you_at: SocketAddr,
    /// The sender only guessed the address that it advertises.
    pub(crate) is_guess: bool,
}

/// What a dialler wants.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Greeting {
    /// To use the connection.
    Join(Sight),
    /// To say why it does not admit the acceptor.
    Refuse(String),
    /// To be dialled by the acceptor. It is answered with a [`DialledBack`], and makes no member.
    DialBack(DialBack),
}

/// Where an acceptor is to look for the dialler.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DialBack {
    /// With an unspecified IP address it is the one that the request comes from.
    pub(crate) addr: SocketAddr,
    /// `host:port`, which the acceptor resolves itself: the dialler's hosts file may map its own name to loopback.
    pub(crate) name: Option<String>,
}

/// What an acceptor found where it was asked to look.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum DialledBack {
    /// The dialler's node.
    Reached(SocketAddr),
    /// Another node.
    Other(SocketAddr, NodeId),
    /// Nothing, and why.
    Failed(String),
}

pub(crate) fn write(message: &impl Serialize) -> Vec<u8> {
    rmp_serde::to_vec_named(message).expect("a greeting is plain data")
}

pub(crate) fn read<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    rmp_serde::from_slice(bytes).ok()
}

/// A peer's text, fit for a log line.
pub(crate) fn printable(text: &str) -> String {
    text.chars().filter(|c| !c.is_control()).take(TEXT_LEN_MAX).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Later releases must read these bytes.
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

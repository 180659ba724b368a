//! Encodes and decodes the node-to-node messages on the hot path of a match message. The codec is not generic, so it is compiled once, in
//! this crate, which is optimised in every build profile used for playing. Other messages use [`peer::encode`] and [`peer::decode`].

use bytes::Bytes;
use rookery_protocol::peer::replication::Replication;
use rookery_protocol::peer::{self, Down, PeerDecodeError, Up};

/// A frequent node-to-node message that has its own non-generic encoder and decoder.
pub trait Wire: Sized {
    fn to_wire(&self) -> Bytes;
    fn from_wire(bytes: &[u8]) -> Result<Self, PeerDecodeError>;
}

macro_rules! wire {
    ($($message:ty),*) => {$(
        impl Wire for $message {
            #[inline(never)]
            fn to_wire(&self) -> Bytes {
                peer::encode(self)
            }

            #[inline(never)]
            fn from_wire(bytes: &[u8]) -> Result<Self, PeerDecodeError> {
                peer::decode(bytes)
            }
        }
    )*};
}

wire!(Up, Down, Replication);

//! The codec of the peer messages that are on the path of a match message. It is not generic, so it is compiled once, here, where
//! every profile for play optimises it. Other messages use [`peer::encode`] and [`peer::decode`].

use bytes::Bytes;
use rookery_protocol::peer::replication::Replication;
use rookery_protocol::peer::{self, Down, PeerDecodeError, Up};

/// A frequent message between nodes.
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

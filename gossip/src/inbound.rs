//! Defines `Inbound`, the trait through which the mesh delivers messages, requests, broadcasts and link events to the application. The
//! server and tests implement it.

use std::future::Future;
use std::pin::Pin;

use bytes::Bytes;

use crate::identity::Peer;

/// A boxed future that may move between threads.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// The number of an ordered message stream between two nodes. Messages on one channel keep their order, and a blocked channel does not
/// delay the others.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Channel(u8);

impl Channel {
    /// How many channels there are.
    pub const COUNT: u8 = 8;

    /// The mesh's own channel, which carries broadcasts.
    pub(crate) const BROADCAST: Channel = Channel(Self::COUNT);

    /// Returns channel `index`, which must be below [`Channel::COUNT`]; meant for constants, where a wrong index fails to compile.
    pub const fn new(index: u8) -> Self {
        assert!(index < Self::COUNT, "there are eight channels");
        Self(index)
    }

    /// Returns channel `index`, or none when there is no such channel.
    pub const fn from_index(index: u8) -> Option<Self> {
        if index < Self::COUNT { Some(Self(index)) } else { None }
    }

    /// Returns the channel's number.
    pub const fn index(self) -> u8 {
        self.0
    }

    /// Reads a channel from the wire, the mesh's own included.
    pub(crate) fn from_wire(index: u8) -> Option<Self> {
        (index <= Self::BROADCAST.0).then_some(Self(index))
    }

    /// Whether this is one of the application's channels, which get link events, and not the mesh's own broadcast channel.
    pub(crate) fn is_owners(self) -> bool {
        self.0 < Self::COUNT
    }
}

/// An event on the link to a peer. Events for one peer are delivered one at a time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LinkEvent {
    /// A data connection was established. Reported once per connection, on both nodes.
    Connected,
    /// The data connection broke after messages had been written to this channel: messages accepted by `send` and not known delivered
    /// may be lost. What was still queued is kept and goes out on the next connection. Reported once per break and channel.
    Lost {
        /// The channel whose messages may be lost.
        channel: Channel,
    },
    /// A channel on which `send` had returned `Full` has room again.
    Writable {
        /// The channel that has room.
        channel: Channel,
    },
    /// The peer's process is gone: it died, left, or was replaced by a newer one. Its queued messages are dropped, and nothing more arrives
    /// from it. If a peer presumed dead turns out to be alive, its events restart with `Connected`, or with another `Gone` if it departs
    /// again before connecting.
    Gone,
}

/// Receives what comes from other nodes. Every method is called from the mesh's own tasks and must not block.
pub trait Inbound: Send + Sync + 'static {
    /// Says whether a peer may become a member, or why not. Both ends of a first connection ask before anything else passes, and log a
    /// refusal; the dialler tries again every few seconds. Without an answer within 2 s a peer is admitted, unless it
    /// bears this node's name.
    ///
    /// It is not called for a life that has been connected before.
    fn admit(&self, peer: Peer) -> BoxFuture<'static, Result<(), String>>;

    /// Handles one message. Called in order for each (peer, channel), and never twice for one message.
    fn message(&self, from: &Peer, channel: Channel, bytes: Bytes);

    /// Answers a request. The future runs in a task of its own and should end by itself; when the asker gives up first, its answer is
    /// thrown away.
    fn request(&self, from: Peer, bytes: Bytes) -> BoxFuture<'static, Bytes>;

    /// Handles an event on the link to a peer.
    fn link(&self, peer: &Peer, event: LinkEvent);

    /// Handles a broadcast to a group that this node has joined.
    fn broadcast(&self, from: &Peer, group: &str, bytes: Bytes);
}

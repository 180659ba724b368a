//! The traits through which the gateway opens sessions, and passes them their socket's requests and events.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use rookery_protocol::client::{Encoding, Request, ServerMessage, SessionOpen};
use rookery_protocol::error::Refusal;
use rookery_state::Damaged;
use rookery_state::wire::ClientFrame;

use super::limits::Class;
use super::outbox::Outbox;

/// Opens sessions for sockets.
pub trait SessionHost: Send + Sync + 'static {
    type Session: SessionHandle;

    /// Opens or resumes a session, and returns its `session.opened`. That message is written first, before any frame
    /// that is pushed into the socket's outbox in the meantime. The connection reads nothing until this returns, and
    /// sets no timeout.
    fn open(
        &self,
        open: SessionOpen,
        socket: SocketInfo,
    ) -> impl Future<Output = Result<(Arc<Self::Session>, ServerMessage), Refusal>> + Send;

    /// Whether sessions may be opened now. The refusal is `not_ready` or `draining`.
    fn accepting(&self) -> Result<(), Refusal>;
}

/// An open session, as its socket sees it. No method may block: answers go into the outbox, and slow requests run in
/// tasks.
pub trait SessionHandle: Send + Sync + 'static {
    /// Handles a request that is within the rate limits. `session.open` and `session.ping` never arrive here.
    fn request(self: &Arc<Self>, id: Option<i64>, request: Request);

    /// Reports that an input for this match (named as the client names it) was refused by a rate limit. The client has been told, and the
    /// input's number is not consumed. The session must send `match.resend` after `retry_ms`, and drop that seat's higher numbers until
    /// then.
    fn input_refused(self: &Arc<Self>, match_id: String, n: Option<u64>, retry_ms: u64);

    /// Takes tokens from the rate limit that all sessions of the player share. Returns how many requests of this class the connection may
    /// take before it asks again, at least one.
    ///
    /// # Errors
    /// The milliseconds until it may take one.
    fn draw(&self, class: Class) -> Result<u32, u64>;

    /// Reports that a rate limit refused a frame. If the player keeps ignoring such refusals, returns how long to stop reading the socket.
    fn frame_refused(&self) -> Option<Duration>;

    /// Whether the client has asked for synced state, and so may send its frames.
    fn has_state(&self) -> bool;

    /// Expands a frame with a packed input; none if the session has left its channel.
    ///
    /// # Errors
    /// The frame is damaged. Passing the same frame again gives the same error.
    fn unpack(&self, channel: u64, frame: &[u8]) -> Result<Option<StateFrame>, Damaged>;

    /// Handles a client's frame of synced state. Its confirmation of received frames counts even if its input was refused by a rate limit.
    fn state_frame(self: &Arc<Self>, frame: StateFrame);

    /// Whether the last frame of synced state was for a match with paced inputs, where it waits for a tick.
    fn is_paced(&self) -> bool;

    /// The socket is gone, and nothing more is written from its outbox. Called once.
    fn socket_closed(&self);
}

/// What a session needs to know of its socket.
#[derive(Debug, Clone)]
pub struct SocketInfo {
    pub peer: SocketAddr,
    pub encoding: Encoding,
    pub outbox: Arc<Outbox>,
}

/// A client's frame of synced state.
#[derive(Debug, Clone)]
pub struct StateFrame {
    pub channel: u64,
    /// How many frames the client has received on this channel.
    pub received: u64,
    pub input: Option<FrameInput>,
    /// Set if the frame had a numbered input that was refused by a rate limit: the milliseconds after which it may be resent.
    pub retry_ms: Option<u64>,
}

impl StateFrame {
    /// Takes a frame that was read. `keep` returns its payload as bytes that outlive it.
    pub fn new(read: ClientFrame<'_>, keep: impl FnOnce(&[u8]) -> Bytes) -> Self {
        Self {
            channel: read.channel,
            received: read.received,
            input: read.input.map(|input| FrameInput {
                n: input.n,
                seen_ms: input.seen_ms,
                data: keep(input.payload),
            }),
            retry_ms: None,
        }
    }
}

/// An input in a frame of synced state.
#[derive(Debug, Clone)]
pub struct FrameInput {
    /// The input's sequence number, or 0 if it is unnumbered.
    pub n: u64,
    /// The match time that the client was showing.
    pub seen_ms: Option<u64>,
    pub data: Bytes,
}

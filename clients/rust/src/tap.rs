//! Access to raw frames and connection events, for tools such as `rookery call`.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;

/// A connection event, as a [`Tap`] sees it.
#[derive(Debug, Clone)]
pub enum Tapped {
    /// A socket is being opened.
    Opening,
    /// A frame as the server sent it, before the client processes it.
    Frame(Bytes),
    /// The socket closed or failed to open. The client reconnects.
    Closed {
        /// The WebSocket close code; 1006 when there was no close frame.
        code: u16,
        /// The reason in the close frame, if any.
        reason: String,
    },
    /// The client has stopped reconnecting. Its status has the reason.
    Offline,
}

/// A callback that observes every [`Tapped`] event in order. It must not block. If it returns `false`, for example
/// because its buffer is full, the client goes offline.
#[derive(Clone)]
pub struct Tap(Arc<dyn Fn(Tapped) -> bool + Send + Sync>);

impl Tap {
    /// Wraps a callback.
    pub fn new(hear: impl Fn(Tapped) -> bool + Send + Sync + 'static) -> Self {
        Self(Arc::new(hear))
    }

    pub(crate) fn hear(&self, tapped: Tapped) -> bool {
        (self.0)(tapped)
    }
}

impl fmt::Debug for Tap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Tap")
    }
}

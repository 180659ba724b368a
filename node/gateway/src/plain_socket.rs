//! A socket without TLS, which is shared: the socket's task has the WebSocket library, and messages can be read
//! (`direct_read`) and written (`writers`) from elsewhere without waking that task.
//!
//! Invariant: frames are never mixed. What the socket has accepted in part is finished before anything else is written,
//! and what was read for the library reaches it before anything else is read.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_rustls::server::TlsStream;

use super::framing::Framing;
use super::stream::ClientStream;

/// A stream on which sockets are served.
pub(super) trait Transport: AsyncRead + AsyncWrite + Send + Unpin + 'static {
    /// The same for the WebSocket library.
    type Socket: AsyncRead + AsyncWrite + Send + Unpin;

    /// Takes the stream for a socket, and shares it if others than the socket's task may use it. `read` has the bytes that
    /// the library gets besides.
    fn into_socket(self, read: &[u8]) -> (Self::Socket, Option<Arc<SharedSocket>>);
}

impl Transport for ClientStream {
    type Socket = PlainSocket;

    fn into_socket(self, read: &[u8]) -> (PlainSocket, Option<Arc<SharedSocket>>) {
        let socket = PlainSocket::new(self);
        socket.writer.unread.lock().framing.pass(read);
        let writer = Arc::clone(&socket.writer);
        (socket, Some(writer))
    }
}

/// Encryption has a state that the socket's task owns.
impl Transport for TlsStream<ClientStream> {
    type Socket = Self;

    fn into_socket(self, _: &[u8]) -> (Self, Option<Arc<SharedSocket>>) {
        (self, None)
    }
}

/// What the WebSocket library reads from and writes control frames to.
pub(super) struct PlainSocket {
    writer: Arc<SharedSocket>,
}

/// The stream, and what is half done on it.
#[derive(Debug)]
pub(super) struct SharedSocket {
    pub(super) stream: ClientStream,
    unfinished: Mutex<Unfinished>,
    unread: Mutex<Unread>,
}

/// What the WebSocket library has read, and has yet to.
#[derive(Debug, Default)]
struct Unread {
    framing: Framing,
    /// Taken from the socket by the poller.
    left: Vec<u8>,
}

/// What the socket had no room for.
#[derive(Debug, Default)]
struct Unfinished {
    /// Of messages. Empty if there is none.
    messages: Vec<u8>,
    /// The WebSocket library has the rest of a control frame in its buffer.
    is_control_cut: bool,
}

/// How far a write came.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Room {
    /// All is written.
    Left,
    /// The socket is full. Someone must wait until it has room: [`SharedSocket::poll_finish`].
    Full,
}

impl PlainSocket {
    fn new(stream: ClientStream) -> Self {
        let (unfinished, unread) = Default::default();
        Self {
            writer: Arc::new(SharedSocket {
                stream,
                unfinished,
                unread,
            }),
        }
    }
}

impl SharedSocket {
    /// Whether the library has got whole messages only, and all that was read for it.
    pub(super) fn is_between_messages(&self) -> bool {
        let unread = self.unread.lock();
        unread.left.is_empty() && unread.framing.is_between_messages()
    }

    /// Keeps bytes that were read from the socket for the library.
    pub(super) fn put_back(&self, bytes: &[u8]) {
        self.unread.lock().left.extend_from_slice(bytes);
    }

    /// Writes whole messages, or keeps what the socket does not accept now.
    ///
    /// # Errors
    /// The connection is broken.
    pub(super) fn write(&self, messages: &[u8]) -> io::Result<Room> {
        let mut unfinished = self.unfinished.lock();
        let written = if unfinished.is_control_cut || !unfinished.messages.is_empty() {
            0
        } else {
            self.stream.try_write(messages)?
        };
        if written == messages.len() {
            return Ok(Room::Left);
        }
        unfinished.messages.extend_from_slice(&messages[written..]);
        Ok(Room::Full)
    }

    /// Writes what was kept.
    ///
    /// # Errors
    /// The connection is broken.
    pub(super) fn finish(&self) -> io::Result<Room> {
        let mut unfinished = self.unfinished.lock();
        if unfinished.is_control_cut {
            return Ok(Room::Full);
        }
        self.finish_messages(&mut unfinished)
    }

    /// Whether the WebSocket library must flush the rest of a control frame before anything else can be written.
    pub(super) fn is_control_cut(&self) -> bool {
        self.unfinished.lock().is_control_cut
    }

    /// Ready when what was kept is written, or when the library must flush first. The task is woken when the socket has
    /// room.
    pub(super) fn poll_finish(&self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        loop {
            if self.is_control_cut() || self.finish()? == Room::Left {
                return Poll::Ready(Ok(()));
            }
            ready!(self.stream.registration.poll_writable(cx));
        }
    }

    fn finish_messages(&self, unfinished: &mut Unfinished) -> io::Result<Room> {
        if unfinished.messages.is_empty() {
            return Ok(Room::Left);
        }
        let written = self.stream.try_write(&unfinished.messages)?;
        if written < unfinished.messages.len() {
            unfinished.messages.drain(..written);
            return Ok(Room::Full);
        }
        unfinished.messages = Vec::new();
        Ok(Room::Left)
    }

    /// Writes control frames of the WebSocket library.
    fn poll_write_control(&self, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        loop {
            let mut unfinished = self.unfinished.lock();
            if unfinished.is_control_cut || self.finish_messages(&mut unfinished)? == Room::Left {
                let written = self.stream.try_write(bytes)?;
                if written > 0 || bytes.is_empty() {
                    unfinished.is_control_cut = written < bytes.len();
                    return Poll::Ready(Ok(written));
                }
            }
            drop(unfinished);
            ready!(self.stream.registration.poll_writable(cx));
        }
    }
}

impl AsyncRead for PlainSocket {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let (unread, filled) = (&mut *self.writer.unread.lock(), buffer.filled().len());
        if unread.left.is_empty() {
            ready!(self.writer.stream.poll_receive(cx, buffer))?;
        } else {
            let rest = unread.left.split_off(unread.left.len().min(buffer.remaining()));
            buffer.put_slice(&std::mem::replace(&mut unread.left, rest));
        }
        unread.framing.pass(&buffer.filled()[filled..]);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for PlainSocket {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.writer.poll_write_control(cx, bytes)
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(self.writer.stream.end_writing())
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;

    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::super::poller::Pollers;
    use super::super::settings::Counters;
    use super::super::stream::tests::pair;
    use super::*;

    /// A small frame of text, as a server writes it: its kind, and one byte that fills it.
    fn frame(kind: u8, fill: u8, len: usize) -> Vec<u8> {
        let mut frame = vec![kind, len as u8];
        frame.resize(2 + len, fill);
        frame
    }

    #[tokio::test]
    async fn frames_stay_whole_and_in_order_while_the_socket_is_full_and_control_frames_come_between() {
        let pollers = Pollers::start(std::time::Duration::ZERO, &Counters::default().gathered).unwrap();
        let (client, stream) = pair(&pollers).await;
        let mut socket = PlainSocket::new(stream);
        let writer = Arc::clone(&socket.writer);
        let reading = tokio::spawn(async move {
            // It begins late, so that the socket is full for a while.
            tokio::time::sleep(std::time::Duration::from_millis(50)).await;
            let (mut client, mut received) = (client, Vec::new());
            client.read_to_end(&mut received).await.unwrap();
            received
        });
        let (mut messages, mut pings, mut was_full) = (0, 0, false);
        for turn in 0..60_000_u32 {
            let room = writer.write(&frame(0x81, messages as u8, 100)).unwrap();
            messages += 1;
            if room == Room::Full {
                was_full = true;
                if turn % 2 == 0 {
                    poll_fn(|cx| writer.poll_finish(cx)).await.unwrap();
                }
            }
            if turn % 7 == 0 {
                socket.write_all(&frame(0x89, pings as u8, 3)).await.unwrap();
                pings += 1;
            }
        }
        poll_fn(|cx| writer.poll_finish(cx)).await.unwrap();
        socket.shutdown().await.unwrap();
        assert!(was_full);
        let received = reading.await.unwrap();
        let (mut at, mut seen) = (0, (0, 0));
        while at < received.len() {
            let (kind, len) = (received[at], usize::from(received[at + 1]));
            let count = if kind == 0x81 { &mut seen.0 } else { &mut seen.1 };
            assert_eq!(
                received[at..at + 2 + len],
                frame(kind, *count as u8, len),
                "at byte {at}"
            );
            *count += 1;
            at += 2 + len;
        }
        assert_eq!(seen, (messages, pings));
    }
}

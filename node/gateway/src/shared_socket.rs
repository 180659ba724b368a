//! The TCP stream under a WebSocket, with or without TLS. It is shared: the socket's task uses it through the WebSocket library, and other
//! tasks can read (`direct_read`) and write (`writers`) messages without waking that task.
//!
//! Invariant: frames are never interleaved. A partly written frame is finished before anything else is written, and bytes that were read on
//! the library's behalf reach it before anything else is read.

use std::io::{self, Write};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_rustls::server::TlsStream;

use super::encryption::Encryption;
use super::framing::Framing;
use super::stream::{ClientStream, Received};

/// A stream on which HTTP is served.
pub(super) trait Transport: AsyncRead + AsyncWrite + Send + Unpin + 'static {
    /// Converts the stream into a WebSocket's socket. `read` has the bytes already read, which the WebSocket library gets separately.
    fn into_socket(self, read: &[u8]) -> LibrarySocket;
}

impl Transport for ClientStream {
    fn into_socket(self, read: &[u8]) -> LibrarySocket {
        LibrarySocket::new(self, None, read)
    }
}

impl Transport for TlsStream<ClientStream> {
    fn into_socket(self, read: &[u8]) -> LibrarySocket {
        let (stream, connection) = self.into_inner();
        // No event tells of what is decrypted already.
        if let Some(registration) = stream.registration() {
            registration.note_read(true);
        }
        LibrarySocket::new(stream, Some(Box::new(Encryption::new(connection))), read)
    }
}

/// What the WebSocket library reads from and writes control frames to.
pub(super) struct LibrarySocket {
    pub(super) shared: Arc<SharedSocket>,
}

/// A client's stream, with its TLS state and its partly written and partly read data.
#[derive(Debug)]
pub(super) struct SharedSocket {
    pub(super) stream: ClientStream,
    encryption: Option<Box<Encryption>>,
    /// The bytes that the socket had no room for, as they go on the wire. Its lock keeps records in the order of their encryption.
    unsent: Mutex<Vec<u8>>,
    unread: Mutex<Unread>,
}

/// The state of reading for the WebSocket library: its position within frames, and the bytes that it has yet to read.
#[derive(Debug, Default)]
struct Unread {
    framing: Framing,
    /// Bytes that the poller has taken from the socket, and that the WebSocket library has yet to read.
    left: Vec<u8>,
}

/// Whether a write was complete, or filled the socket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Room {
    /// All is written.
    Left,
    /// The socket is full. Someone must wait until it has room: [`SharedSocket::poll_finish`].
    Full,
}

/// Writes to the socket, and keeps what it does not accept now.
struct Sender<'a> {
    stream: &'a ClientStream,
    unsent: &'a mut Vec<u8>,
}

impl LibrarySocket {
    fn new(stream: ClientStream, encryption: Option<Box<Encryption>>, read: &[u8]) -> Self {
        let mut unread = Unread::default();
        unread.framing.pass(read);
        Self {
            shared: Arc::new(SharedSocket {
                stream,
                encryption,
                unsent: Mutex::default(),
                unread: Mutex::new(unread),
            }),
        }
    }
}

impl SharedSocket {
    /// Whether the WebSocket library is at a message boundary, and no bytes are buffered for it.
    pub(super) fn is_between_messages(&self) -> bool {
        let unread = self.unread.lock();
        unread.left.is_empty() && unread.framing.is_between_messages()
    }

    /// Reads what has arrived, without waiting.
    pub(super) fn try_read(&self, buffer: &mut [u8]) -> io::Result<Received> {
        match &self.encryption {
            Some(encryption) => encryption.read(&self.stream, buffer),
            None => self.stream.try_read(buffer),
        }
    }

    /// Buffers bytes that were already read from the socket, so that the WebSocket library reads them next.
    pub(super) fn put_back(&self, bytes: &[u8]) {
        self.unread.lock().left.extend_from_slice(bytes);
    }

    /// Writes whole frames, or keeps what the socket does not accept now.
    ///
    /// # Errors
    /// The connection is broken.
    pub(super) fn write(&self, frames: &[u8]) -> io::Result<Room> {
        self.send(|sender| match &self.encryption {
            Some(encryption) => encryption.write(frames, sender),
            None => sender.write_all(frames),
        })
    }

    /// Writes the buffered bytes that the socket did not accept earlier.
    ///
    /// # Errors
    /// The connection is broken.
    pub(super) fn finish(&self) -> io::Result<Room> {
        let mut unsent = self.unsent.lock();
        if unsent.is_empty() {
            return Ok(Room::Left);
        }
        let written = self.stream.try_write(&unsent)?;
        if written < unsent.len() {
            unsent.drain(..written);
            return Ok(Room::Full);
        }
        *unsent = Vec::new();
        Ok(Room::Left)
    }

    /// Ready when all buffered bytes are written. The task is woken when the socket has room.
    pub(super) fn poll_finish(&self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while self.finish()? == Room::Full {
            ready!(self.stream.poll_writable(cx))?;
        }
        Poll::Ready(Ok(()))
    }

    /// Writes the last record of TLS, once.
    fn end_encryption(&self) -> io::Result<Room> {
        self.send(|sender| self.encryption.iter().try_for_each(|encryption| encryption.end(sender)))
    }

    fn send(&self, write: impl FnOnce(&mut Sender<'_>) -> io::Result<()>) -> io::Result<Room> {
        let (stream, unsent) = (&self.stream, &mut *self.unsent.lock());
        write(&mut Sender { stream, unsent })?;
        Ok(if unsent.is_empty() { Room::Left } else { Room::Full })
    }
}

impl Write for Sender<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = match self.unsent.is_empty() {
            true => self.stream.try_write(bytes)?,
            false => 0,
        };
        self.unsent.extend_from_slice(&bytes[written..]);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl AsyncRead for LibrarySocket {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let socket = &*self.shared;
        let (unread, filled) = (&mut *socket.unread.lock(), buffer.filled().len());
        if unread.left.is_empty() {
            let read = ready!(socket.stream.poll_receive(cx, buffer, |buffer| socket.try_read(buffer)));
            if read
                .as_ref()
                .is_err_and(|error| error.kind() == io::ErrorKind::InvalidData)
            {
                // The alert says what was wrong with a record. Nobody waits for room for it.
                let _ = socket.end_encryption();
            }
            read?;
        } else {
            let rest = unread.left.split_off(unread.left.len().min(buffer.remaining()));
            buffer.put_slice(&std::mem::replace(&mut unread.left, rest));
        }
        unread.framing.pass(&buffer.filled()[filled..]);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for LibrarySocket {
    /// Accepts all of `frames` or nothing, so that no other message can come between the parts of a frame.
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, frames: &[u8]) -> Poll<io::Result<usize>> {
        ready!(self.shared.poll_finish(cx))?;
        Poll::Ready(self.shared.write(frames).map(|_| frames.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.shared.poll_finish(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.shared.end_encryption()?;
        ready!(self.shared.poll_finish(cx))?;
        Poll::Ready(self.shared.stream.end_writing())
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;

    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::super::counters::Counters;
    use super::super::poller::Pollers;
    use super::super::stream::tests::pair;
    use super::*;

    /// Builds a small unmasked server frame, with `kind` as its first byte and `len` copies of `fill` as its payload.
    fn frame(kind: u8, fill: u8, len: usize) -> Vec<u8> {
        let mut frame = vec![kind, len as u8];
        frame.resize(2 + len, fill);
        frame
    }

    #[tokio::test]
    async fn frames_stay_whole_and_in_order_while_the_socket_is_full_and_control_frames_come_between() {
        let pollers = Pollers::start(std::time::Duration::ZERO, &Counters::default()).unwrap();
        let (client, stream) = pair(&pollers).await;
        let mut socket = stream.into_socket(&[]);
        let writer = Arc::clone(&socket.shared);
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

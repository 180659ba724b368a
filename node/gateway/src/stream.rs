//! A client's TCP connection, watched by a `poller` or else by the tokio runtime. One task waits on it, and any task may write to it.

use std::io::{self, Read, Write};
use std::net::Shutdown;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::task::coop;

use super::poller::{Pollers, Registration};

#[derive(Debug)]
pub(super) enum ClientStream {
    Polled {
        socket: mio::net::TcpStream,
        registration: Registration,
    },
    /// A connection that the tokio runtime watches. Only its own task reads it. The runtime keeps a readiness event until a read or write
    /// returns `WouldBlock`.
    OfRuntime(tokio::net::TcpStream),
}

/// The outcome of a read.
#[derive(Debug, Clone, Copy)]
pub(super) struct Received {
    /// The number of bytes read. Zero at the end of the stream.
    pub(super) len: usize,
    /// Whether another read would find nothing before the next event.
    pub(super) has_all: bool,
}

impl ClientStream {
    /// Wraps an accepted connection, and moves it from the tokio runtime to a poller if there are any.
    pub(super) fn new(stream: tokio::net::TcpStream, pollers: &Pollers) -> io::Result<Self> {
        if pollers.is_empty() {
            return Ok(Self::OfRuntime(stream));
        }
        let mut socket = mio::net::TcpStream::from_std(stream.into_std()?);
        let registration = pollers.register(&mut socket)?;
        Ok(Self::Polled { socket, registration })
    }

    /// The connection's registration with its poller. `None` if the tokio runtime watches it.
    pub(super) fn registration(&self) -> Option<&Registration> {
        match self {
            Self::Polled { registration, .. } => Some(registration),
            Self::OfRuntime(_) => None,
        }
    }

    /// Waits until `try_read`, which reads from this stream, has something.
    pub(super) fn poll_receive(
        &self,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
        try_read: impl Fn(&mut [u8]) -> io::Result<Received>,
    ) -> Poll<io::Result<()>> {
        // A client that never stops sending does not keep the thread.
        let budget = ready!(coop::poll_proceed(cx));
        loop {
            if let Some(registration) = self.registration() {
                ready!(registration.poll_readable(cx));
            }
            let read = try_read(buffer.initialize_unfilled());
            let would_block = read
                .as_ref()
                .is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock);
            match (self, would_block) {
                (Self::Polled { .. }, true) => continue,
                // It waits only now, since `try_read` may have bytes that were decrypted before, of which no event tells.
                (Self::OfRuntime(socket), true) => {
                    ready!(socket.poll_read_ready(cx))?;
                    continue;
                }
                (Self::Polled { registration, .. }, false) => {
                    registration.note_read(!read.as_ref().is_ok_and(|read| read.has_all));
                }
                (Self::OfRuntime(_), false) => {}
            }
            budget.made_progress();
            return Poll::Ready(read.map(|read| buffer.advance(read.len)));
        }
    }

    /// Reads what has arrived, without waiting.
    pub(super) fn try_read(&self, buffer: &mut [u8]) -> io::Result<Received> {
        match self {
            Self::Polled { socket, .. } => {
                let len = (&*socket).read(buffer)?;
                // A read that leaves room has taken all, which saves the call that would say so.
                let has_all = (1..buffer.len()).contains(&len);
                Ok(Received { len, has_all })
            }
            Self::OfRuntime(socket) => socket.try_read(buffer).map(|len| Received { len, has_all: false }),
        }
    }

    /// Writes without blocking, and returns how many bytes the socket accepted. Zero if it is full.
    pub(super) fn try_write(&self, bytes: &[u8]) -> io::Result<usize> {
        let written = match self {
            Self::Polled { socket, .. } => (&*socket).write(bytes),
            Self::OfRuntime(socket) => socket.try_write(bytes),
        };
        match written {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(0),
            written => written,
        }
    }

    /// Ready when another write may find room, after one that did not take all.
    pub(super) fn poll_writable(&self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self {
            Self::Polled { registration, .. } => registration.poll_writable(cx).map(Ok),
            Self::OfRuntime(socket) => socket.poll_write_ready(cx),
        }
    }

    pub(super) fn end_writing(&self) -> io::Result<()> {
        match self {
            Self::Polled { socket, .. } => socket.shutdown(Shutdown::Write),
            Self::OfRuntime(socket) => rookery_platform::net::end_writing(socket),
        }
    }
}

/// Limits the unsent bytes that the kernel buffers for a connection. By default Linux keeps up to 4 MiB for a client that does not read,
/// and filling that for a thousand such clients delayed others by 140 ms. Bytes in flight do not count, so this does not limit throughput.
/// Where the socket option is missing, the outbox's limit still closes such a connection.
pub(super) fn limit_unsent(stream: &tokio::net::TcpStream) {
    rookery_platform::net::limit_unsent(stream, 64 << 10);
}

impl AsyncRead for ClientStream {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        self.poll_receive(cx, buffer, |buffer| self.try_read(buffer))
    }
}

impl AsyncWrite for ClientStream {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        loop {
            match self.try_write(bytes)? {
                0 if !bytes.is_empty() => ready!(self.poll_writable(cx))?,
                written => return Poll::Ready(Ok(written)),
            }
        }
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(self.end_writing())
    }
}

#[cfg(test)]
pub(super) mod tests {
    use std::time::Duration;

    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpStream};

    use super::super::counters::Counters;
    use super::*;

    /// Creates a test client and the server's end of its connection, which has a small send buffer.
    pub(in super::super) async fn pair(pollers: &Pollers) -> (TcpStream, ClientStream) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (stream, _) = listener.accept().await.unwrap();
        socket2::SockRef::from(&stream).set_send_buffer_size(4_096).unwrap();
        (client, ClientStream::new(stream, pollers).unwrap())
    }

    fn both_ways() -> [Pollers; 2] {
        [
            Pollers::start(Duration::ZERO, &Counters::default()).unwrap(),
            Pollers::none(),
        ]
    }

    #[tokio::test]
    async fn an_end_that_comes_with_the_last_bytes_is_read() {
        for pollers in both_ways() {
            let (client, mut stream) = pair(&pollers).await;
            client.into_std().unwrap().write_all(b"bye").unwrap();
            let mut read = Vec::new();
            tokio::time::timeout(Duration::from_secs(20), stream.read_to_end(&mut read))
                .await
                .unwrap()
                .unwrap();
            assert_eq!(read, b"bye");
        }
    }

    #[tokio::test]
    async fn more_than_the_socket_holds_arrives_whole_and_then_its_end() {
        for pollers in both_ways() {
            let (mut client, mut stream) = pair(&pollers).await;
            let (sent, mut read) = (Vec::from_iter((0..300_000_u32).map(|at| (at % 251) as u8)), Vec::new());
            let write = async { stream.write_all(&sent).await.and(stream.shutdown().await) };
            let both = async { tokio::try_join!(write, client.read_to_end(&mut read)) };
            tokio::time::timeout(Duration::from_secs(60), both)
                .await
                .unwrap()
                .unwrap();
            assert!(read == sent);
        }
    }

    #[tokio::test]
    async fn nothing_is_missed_when_gathering_begins_and_ends() {
        let counters = Counters::default();
        let gathered = &counters.gathered;
        let pollers = Pollers::with_load(Duration::from_millis(2), &counters, || 100).unwrap();
        let mut pairs = Vec::new();
        for _ in 0..250 {
            pairs.push(pair(&pollers).await);
        }
        let play = async {
            for _ in 0..2 {
                let before = gathered.get();
                while gathered.get() < before + 50 {
                    for (number, (client, _)) in pairs.iter_mut().enumerate() {
                        client.write_u8(number as u8).await.unwrap();
                    }
                    for (number, (_, stream)) in pairs.iter_mut().enumerate() {
                        assert_eq!(stream.read_u8().await.unwrap(), number as u8);
                    }
                    tokio::time::sleep(Duration::from_millis(30)).await;
                }
                tokio::time::sleep(Duration::from_millis(600)).await;
                let ended = gathered.get();
                tokio::time::sleep(Duration::from_millis(20)).await;
                assert_eq!(gathered.get(), ended);
            }
        };
        tokio::time::timeout(Duration::from_secs(60), play).await.unwrap();
        let (count, seconds) = (
            counters.gather_pauses.get_sample_count(),
            counters.gather_pauses.get_sample_sum(),
        );
        assert_eq!(count, gathered.get());
        assert!(
            (0.000_9..0.002_1).contains(&(seconds / count as f64)),
            "{seconds} s in {count}"
        );
    }
}

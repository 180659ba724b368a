//! A client's TCP connection, which a `poller` watches. One task waits for it; any may write.

use std::io::{self, Read, Write};
use std::net::Shutdown;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::task::coop;

use super::poller::{Pollers, Registration};

#[derive(Debug)]
pub(super) struct ClientStream {
    socket: mio::net::TcpStream,
    pub(super) registration: Registration,
}

/// The outcome of a read.
#[derive(Debug, Clone, Copy)]
pub(super) struct Received {
    /// Zero at the end of the stream.
    pub(super) len: usize,
    /// Whether another read would find nothing before the next event.
    pub(super) has_all: bool,
}

impl ClientStream {
    /// Takes a connection from the runtime.
    pub(super) fn new(stream: tokio::net::TcpStream, pollers: &Pollers) -> io::Result<Self> {
        let mut socket = mio::net::TcpStream::from_std(stream.into_std()?);
        let registration = pollers.register(&mut socket)?;
        Ok(Self { socket, registration })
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
            ready!(self.registration.poll_readable(cx));
            let read = try_read(buffer.initialize_unfilled());
            if read
                .as_ref()
                .is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock)
            {
                continue;
            }
            self.registration
                .note_read(!read.as_ref().is_ok_and(|read| read.has_all));
            budget.made_progress();
            return Poll::Ready(read.map(|read| buffer.advance(read.len)));
        }
    }

    /// Reads what has arrived, without waiting.
    pub(super) fn try_read(&self, buffer: &mut [u8]) -> io::Result<Received> {
        let len = (&self.socket).read(buffer)?;
        // A read that leaves room has taken all, which saves the call that would say so.
        let has_all = (1..buffer.len()).contains(&len);
        Ok(Received { len, has_all })
    }

    /// How many bytes the socket accepts now.
    pub(super) fn try_write(&self, bytes: &[u8]) -> io::Result<usize> {
        match (&self.socket).write(bytes) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(0),
            written => written,
        }
    }

    pub(super) fn end_writing(&self) -> io::Result<()> {
        self.socket.shutdown(Shutdown::Write)
    }
}

/// Linux keeps up to 4 MiB for a client that does not read. For a thousand such clients, filling that made others wait 140 ms. What is on
/// its way does not count, so this limits no speed. Without the option the outbox still ends it.
pub(super) fn limit_unsent(stream: &tokio::net::TcpStream) {
    let _socket = socket2::SockRef::from(stream);
    #[cfg(target_os = "linux")]
    let _ = _socket.set_tcp_notsent_lowat(64 << 10);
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
                0 if !bytes.is_empty() => ready!(self.registration.poll_writable(cx)),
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

    use super::super::settings::Counters;
    use super::*;

    /// A client, and its connection with little room for writing.
    pub(in super::super) async fn pair(pollers: &Pollers) -> (TcpStream, ClientStream) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (stream, _) = listener.accept().await.unwrap();
        socket2::SockRef::from(&stream).set_send_buffer_size(4_096).unwrap();
        (client, ClientStream::new(stream, pollers).unwrap())
    }

    #[tokio::test]
    async fn an_end_that_comes_with_the_last_bytes_is_read() {
        let pollers = Pollers::start(Duration::ZERO, &Counters::default()).unwrap();
        let (client, mut stream) = pair(&pollers).await;
        client.into_std().unwrap().write_all(b"bye").unwrap();
        let mut read = Vec::new();
        tokio::time::timeout(Duration::from_secs(20), stream.read_to_end(&mut read))
            .await
            .unwrap()
            .unwrap();
        assert_eq!(read, b"bye");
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

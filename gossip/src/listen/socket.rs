//! Adapts the kernel's UDP socket for quinn. It is like quinn's own tokio socket, with one system call less per wake-up: a read that leaves
//! buffers empty has drained the socket, so no second read is needed.
//!
//! That fast path is for Linux. Elsewhere it sends and receives plain datagrams, one per call, and sets none of quinn's socket options,
//! which Wine refuses.

use std::fmt;
use std::io::{self, IoSliceMut};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use quinn::udp::{RecvMeta, Transmit, UdpSocketState};
use quinn::{AsyncUdpSocket, UdpPoller};
use tokio::io::Interest;
use tokio::net::UdpSocket;

#[derive(Debug)]
pub(super) struct Socket {
    io: UdpSocket,
    /// quinn's socket state for the Linux fast path. `None` if the socket sends and receives plain datagrams.
    state: Option<UdpSocketState>,
}

impl Socket {
    /// Wraps a bound UDP socket. Must be called within the runtime that is to drive it.
    pub(super) fn new(socket: std::net::UdpSocket) -> io::Result<Self> {
        let state = rookery_platform::has_fast_paths().then(|| UdpSocketState::new((&socket).into()));
        Self::with(socket, state.transpose()?)
    }

    fn with(socket: std::net::UdpSocket, state: Option<UdpSocketState>) -> io::Result<Self> {
        socket.set_nonblocking(true)?;
        let io = UdpSocket::from_std(socket)?;
        Ok(Self { io, state })
    }

    fn poll_recv_plain(&self, cx: &mut Context, buffer: &mut [u8], meta: &mut RecvMeta) -> Poll<io::Result<usize>> {
        loop {
            ready!(self.io.poll_recv_ready(cx))?;
            // Errors are those of single datagrams. Windows also reports here that an earlier one met a closed port.
            if let Ok((len, addr)) = self.io.try_recv_from(buffer) {
                *meta = RecvMeta {
                    addr,
                    len,
                    stride: len,
                    ecn: None,
                    dst_ip: None,
                };
                return Poll::Ready(Ok(1));
            }
        }
    }
}

impl AsyncUdpSocket for Socket {
    fn poll_recv(
        &self,
        cx: &mut Context,
        bufs: &mut [IoSliceMut<'_>],
        meta: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        let Some(state) = &self.state else {
            return self.poll_recv_plain(cx, &mut bufs[0], &mut meta[0]);
        };
        loop {
            ready!(self.io.poll_recv_ready(cx))?;
            let mut count = 0;
            // Errors are those of single datagrams, and are skipped. `WouldBlock` makes tokio wait for the next datagram's event, unless
            // one has come since this call began.
            let _ = self.io.try_io(Interest::READABLE, || {
                count = state.recv((&self.io).into(), bufs, meta)?;
                match count < bufs.len() {
                    true => Err(io::ErrorKind::WouldBlock.into()),
                    false => Ok(()),
                }
            });
            if count > 0 {
                return Poll::Ready(Ok(count));
            }
        }
    }

    fn try_send(&self, transmit: &Transmit) -> io::Result<()> {
        match &self.state {
            Some(state) => self
                .io
                .try_io(Interest::WRITABLE, || state.send((&self.io).into(), transmit)),
            // As for quinn, any other error is a lost datagram.
            None => match self.io.try_send_to(transmit.contents, transmit.destination) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => Err(error),
                Ok(_) | Err(_) => Ok(()),
            },
        }
    }

    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        Box::pin(RoomPoller {
            socket: self,
            waiting: None,
        })
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.io.local_addr()
    }

    fn may_fragment(&self) -> bool {
        self.state.as_ref().is_none_or(UdpSocketState::may_fragment)
    }

    fn max_transmit_segments(&self) -> usize {
        self.state.as_ref().map_or(1, UdpSocketState::max_gso_segments)
    }

    fn max_receive_segments(&self) -> usize {
        self.state.as_ref().map_or(1, UdpSocketState::gro_segments)
    }
}

/// Wakes one connection when the socket is writable. Tokio's `poll_send_ready` would wake only the last connection that polled.
struct RoomPoller {
    socket: Arc<Socket>,
    waiting: Option<Room>,
}

type Room = Pin<Box<dyn Future<Output = io::Result<()>> + Send + Sync>>;

impl UdpPoller for RoomPoller {
    fn poll_writable(self: Pin<&mut Self>, cx: &mut Context) -> Poll<io::Result<()>> {
        let Self { socket, waiting } = self.get_mut();
        let mut result = Ok(());
        if socket.io.try_io(Interest::WRITABLE, || Ok(())).is_err() {
            let room = waiting.get_or_insert_with(|| {
                let socket = Arc::clone(socket);
                Box::pin(async move { socket.io.writable().await })
            });
            result = ready!(room.as_mut().poll(cx));
        }
        *waiting = None;
        Poll::Ready(result)
    }
}

impl fmt::Debug for RoomPoller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RoomPoller").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test]
    async fn every_datagram_is_read_however_many_wait_and_whenever_they_come() {
        let bind = || std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
        let (sender, sockets) = (
            bind(),
            [Socket::new(bind()).unwrap(), Socket::with(bind(), None).unwrap()],
        );
        for (socket, waiting) in sockets
            .iter()
            .flat_map(|socket| [5, 1, 2, 4].map(|waiting| (socket, waiting)))
        {
            for number in 0..waiting {
                sender.send_to(&[number], socket.local_addr().unwrap()).unwrap();
            }
            let mut numbers = Vec::new();
            while numbers.len() < usize::from(waiting) {
                let (mut bytes, mut meta) = ([[0; 8]; 2], [RecvMeta::default(); 2]);
                let read = std::future::poll_fn(|cx| {
                    socket.poll_recv(cx, &mut bytes.each_mut().map(|bytes| IoSliceMut::new(bytes)), &mut meta)
                });
                let read = tokio::time::timeout(Duration::from_secs(5), read).await;
                let count = read.expect("a datagram was left in the socket").unwrap();
                numbers.extend(bytes[..count].iter().map(|bytes| bytes[0]));
            }
            assert_eq!(numbers, Vec::from_iter(0..waiting));
        }
    }
}

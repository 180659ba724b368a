//! The socket that a node's mesh uses: a bound UDP socket or, with the feature `sim`, a socket of a simulated network.

mod socket;

use std::net::{SocketAddr, UdpSocket};
use std::sync::Arc;
use std::{fmt, io};

use quinn::AsyncUdpSocket;

use self::socket::Socket;

/// The socket buffer size requested from the kernel, to absorb bursts. The kernel may grant less.
const SOCKET_BUFFER: usize = 4 << 20;

/// The single socket that carries all traffic between nodes. Usually made from a bound [`UdpSocket`].
pub struct Listen(Source);

enum Source {
    Udp(UdpSocket),
    #[cfg(feature = "sim")]
    Abstract(Arc<dyn AsyncUdpSocket>),
}

impl Listen {
    /// Wraps a custom socket implementation, such as a simulated one.
    #[cfg(feature = "sim")]
    pub(crate) fn from_abstract(socket: Arc<dyn AsyncUdpSocket>) -> Self {
        Self(Source::Abstract(socket))
    }

    pub(crate) fn local_addr(&self) -> io::Result<SocketAddr> {
        match &self.0 {
            Source::Udp(socket) => socket.local_addr(),
            #[cfg(feature = "sim")]
            Source::Abstract(socket) => socket.local_addr(),
        }
    }

    /// Converts this into the socket type that quinn needs. Must be called within the runtime that is to drive it.
    ///
    /// # Errors
    /// The system refuses the socket's options.
    pub fn into_socket(self) -> io::Result<Arc<dyn AsyncUdpSocket>> {
        match self.0 {
            Source::Udp(socket) => {
                grow_buffers(&socket);
                Ok(Arc::new(Socket::new(socket)?))
            }
            #[cfg(feature = "sim")]
            Source::Abstract(socket) => Ok(socket),
        }
    }
}

impl From<UdpSocket> for Listen {
    fn from(socket: UdpSocket) -> Self {
        Self(Source::Udp(socket))
    }
}

impl fmt::Debug for Listen {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Source::Udp(socket) => socket.fmt(f),
            #[cfg(feature = "sim")]
            Source::Abstract(socket) => socket.fmt(f),
        }
    }
}

fn grow_buffers(socket: &UdpSocket) {
    let socket = socket2::SockRef::from(socket);
    // Best effort: a smaller buffer costs throughput under bursts, nothing else.
    let _ = socket.set_recv_buffer_size(SOCKET_BUFFER);
    let _ = socket.set_send_buffer_size(SOCKET_BUFFER);
}

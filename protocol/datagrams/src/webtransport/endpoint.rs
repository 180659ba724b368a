//! Creates a quinn endpoint with the least possible overhead per packet. A game's frames are so small that every byte counts.

use std::io::{self, IoSliceMut};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use quinn::udp::{RecvMeta, Transmit};
use quinn::{AsyncUdpSocket, Endpoint, EndpointConfig, ServerConfig, TokioRuntime, UdpPoller};
use quinn_proto::RandomConnectionIdGenerator;

/// The length of a node's QUIC connection ids. A client uses an empty id, because its socket has only one connection.
const ID_BYTES: usize = 4;

/// Creates a node's QUIC endpoint, or, if `server` is `None`, a client's endpoint for one connection. Must be called within the runtime.
///
/// # Errors
/// The socket has no address.
pub fn endpoint(socket: Arc<dyn AsyncUdpSocket>, server: Option<ServerConfig>) -> io::Result<Endpoint> {
    let (mut config, id_bytes) = (EndpointConfig::default(), server.as_ref().map_or(0, |_| ID_BYTES));
    config.cid_generator(move || Box::new(RandomConnectionIdGenerator::new(id_bytes)));
    Endpoint::new_with_abstract_socket(config, server, Arc::new(WithoutEcn(socket)), Arc::new(TokioRuntime))
}

/// A UDP socket wrapper that turns off ECN. The fixed congestion window does not react to routers' congestion marks, so its packets must
/// not ask for them (RFC 3168). This also makes each acknowledgement shorter.
#[derive(Debug)]
struct WithoutEcn(Arc<dyn AsyncUdpSocket>);

impl AsyncUdpSocket for WithoutEcn {
    fn try_send(&self, transmit: &Transmit) -> io::Result<()> {
        self.0.try_send(&Transmit { ecn: None, ..*transmit })
    }

    fn poll_recv(
        &self,
        cx: &mut Context,
        buffers: &mut [IoSliceMut<'_>],
        meta: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        self.0.poll_recv(cx, buffers, meta)
    }

    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        Arc::clone(&self.0).create_io_poller()
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.0.local_addr()
    }

    fn may_fragment(&self) -> bool {
        self.0.may_fragment()
    }

    fn max_transmit_segments(&self) -> usize {
        self.0.max_transmit_segments()
    }

    fn max_receive_segments(&self) -> usize {
        self.0.max_receive_segments()
    }
}

//! A WebTransport session that carries nothing but datagrams, on a connection of quinn. `web-transport-proto` speaks HTTP/3. Datagrams go
//! to quinn directly, so no task of a library stands between the socket and the session.

mod dial;
mod endpoint;
mod pinned;
mod window;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use quinn::{AckFrequencyConfig, Connection, RecvStream, SendStream, TransportConfig, VarInt};
use url::Url;
use web_transport_proto::http::StatusCode;
use web_transport_proto::{ConnectError, ConnectRequest, ConnectResponse, Settings, SettingsError};

pub use self::dial::dial;
pub use self::endpoint::endpoint;
pub use self::pinned::certificate_hash;
use self::window::FixedWindow;

/// The protocol that both ends name in their handshake.
pub const ALPN: &[u8] = b"h3";

/// The path of a node's URL for datagrams.
pub const PATH: &str = "/v1/datagrams";

/// HTTP/3's code for a close without an error.
const NO_ERROR: VarInt = VarInt::from_u32(0x100);

/// The QUIC idle timeout. A connection that receives nothing for this long is closed. Until then, datagrams can start working again.
const IDLE_MS: u32 = 60_000;

/// The keep-alive interval. It preserves the NAT mappings of home routers, most of which last for 30 s.
const KEEP_ALIVE: Duration = Duration::from_secs(15);

/// The peer is asked to hold QUIC's acknowledgements for so long, so that they travel with the next frame of a game of 20 Hz.
const ACK_DELAY: Duration = Duration::from_millis(60);

/// Why no session was opened.
#[derive(Debug, thiserror::Error)]
pub enum HandshakeError {
    #[error("the node cannot be reached")]
    Unreachable(#[from] std::io::Error),
    #[error("the connection ended")]
    Connection(#[from] quinn::ConnectionError),
    #[error("the peer's settings cannot be read")]
    Settings(#[from] SettingsError),
    #[error("the request failed")]
    Request(#[from] ConnectError),
    #[error("the request was refused with {0}")]
    Refused(StatusCode),
}

/// Returns the settings of QUIC for both ends. They limit the memory that a connection can make its peer buffer to about 100 KiB.
pub fn transport_config() -> Arc<TransportConfig> {
    let (mut config, mut acks) = (TransportConfig::default(), AckFrequencyConfig::default());
    acks.max_ack_delay(Some(ACK_DELAY)).ack_eliciting_threshold(4_u8.into());
    config
        .max_concurrent_bidi_streams(1_u8.into())
        // HTTP/3 needs three, and a browser may open one of a reserved type.
        .max_concurrent_uni_streams(6_u8.into())
        .stream_receive_window((16_u32 << 10).into())
        .receive_window((16_u32 << 10).into())
        .datagram_receive_buffer_size(Some(64 << 10))
        .datagram_send_buffer_size(16 << 10)
        .max_idle_timeout(Some(VarInt::from_u32(IDLE_MS).into()))
        .keep_alive_interval(Some(KEEP_ALIVE))
        // No datagram needs more than the least that QUIC demands of a path.
        .mtu_discovery_config(None)
        .ack_frequency_config(Some(acks))
        .congestion_controller_factory(Arc::new(FixedWindow));
    Arc::new(config)
}

/// A client's request for a session, which the node has not answered yet.
pub struct Request {
    session: Session,
    url: Url,
}

impl Request {
    /// Reads the request of a new connection. The caller sets the deadline.
    ///
    /// # Errors
    /// The peer speaks no WebTransport, or has gone.
    pub async fn read(connection: Connection) -> Result<Self, HandshakeError> {
        let control = Control::exchange(&connection).await?;
        let (request, mut answer) = connection.accept_bi().await?;
        let url = ConnectRequest::read(&mut answer).await?.url;
        let session = Session::new(connection, control, (request, answer));
        Ok(Self { session, url })
    }

    /// Returns the ticket from the request's URL, which authorizes the session.
    pub fn ticket(&self) -> Option<&str> {
        let query = self.url.query().filter(|_| self.url.path() == PATH)?;
        query.split('&').find_map(|pair| pair.strip_prefix("ticket="))
    }

    /// Returns the handle for the session's datagrams, to be used once the request is accepted.
    pub fn datagrams(&self) -> Datagrams {
        self.session.datagrams()
    }

    /// Accepts the request, and returns the open session.
    ///
    /// # Errors
    /// The peer has gone.
    pub async fn accept(mut self) -> Result<Session, HandshakeError> {
        ConnectResponse::new(StatusCode::OK)
            .write(&mut self.session.request.0)
            .await?;
        Ok(self.session)
    }

    /// Answers 403, and returns when the peer has that. The caller sets the deadline.
    pub async fn refuse(mut self) {
        let stream = &mut self.session.request.0;
        if ConnectResponse::new(StatusCode::FORBIDDEN).write(stream).await.is_ok() && stream.finish().is_ok() {
            let _ = stream.stopped().await;
        }
    }
}

/// An open session. Its connection is closed when this is dropped.
pub struct Session {
    datagrams: Datagrams,
    /// The stream of the request. The session lasts as long as it does.
    request: (SendStream, RecvStream),
    _control: Control,
}

impl Session {
    /// Opens a session on a new connection, with the `url` and the `ticket` of a node's offer. The caller sets the deadline.
    ///
    /// # Errors
    /// The node has refused the ticket, speaks no WebTransport, or has gone.
    pub async fn open(connection: Connection, mut url: Url, ticket: &str) -> Result<Self, HandshakeError> {
        url.query_pairs_mut().append_pair("ticket", ticket);
        let control = Control::exchange(&connection).await?;
        let request = connection.open_bi().await?;
        let mut session = Self::new(connection, control, request);
        ConnectRequest::new(url).write(&mut session.request.0).await?;
        match ConnectResponse::read(&mut session.request.1).await?.status {
            StatusCode::OK => Ok(session),
            status => Err(HandshakeError::Refused(status)),
        }
    }

    fn new(connection: Connection, control: Control, request: (SendStream, RecvStream)) -> Self {
        let mut prefix = Vec::new();
        let quarter = u32::try_from(request.0.id().index()).unwrap_or(u32::MAX);
        web_transport_proto::VarInt::from_u32(quarter).encode(&mut prefix);
        let prefix = prefix.into();
        Self {
            datagrams: Datagrams { connection, prefix },
            request,
            _control: control,
        }
    }

    pub fn datagrams(&self) -> Datagrams {
        self.datagrams.clone()
    }

    pub fn connection(&self) -> &Connection {
        &self.datagrams.connection
    }

    /// Returns when the peer has ended the session, or the connection is over. Safe to cancel.
    pub async fn ended(&mut self) {
        // Only capsules follow the answer, and the one that closes a session is followed by the end of the stream.
        while let Ok(Some(_)) = self.request.1.read_chunk(usize::MAX, true).await {}
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        self.datagrams.close();
    }
}

/// Sends and receives the datagrams of a session.
#[derive(Debug, Clone)]
pub struct Datagrams {
    connection: Connection,
    /// Names the session in each datagram (RFC 9297).
    prefix: Bytes,
}

impl Datagrams {
    /// Sends a datagram, or drops it.
    pub fn send(&self, datagram: &[u8]) {
        let _ = self.connection.send_datagram([&self.prefix, datagram].concat().into());
    }

    /// Returns the next datagram; none when the connection is over. Safe to cancel.
    pub async fn receive(&self) -> Option<Bytes> {
        loop {
            let datagram = self.connection.read_datagram().await.ok()?;
            if datagram.starts_with(&self.prefix) {
                return Some(datagram.slice(self.prefix.len()..));
            }
        }
    }

    /// Closes the connection.
    pub fn close(&self) {
        self.connection.close(NO_ERROR, b"");
    }
}

/// The streams of HTTP/3 that must stay open as long as the connection.
struct Control {
    _own: SendStream,
    _of_peer: Vec<RecvStream>,
}

impl Control {
    async fn exchange(connection: &Connection) -> Result<Self, HandshakeError> {
        let (mut own, mut settings) = (connection.open_uni().await?, Settings::default());
        settings.enable_webtransport(1);
        settings.write(&mut own).await?;
        let mut of_peer = Vec::new();
        loop {
            let mut stream = connection.accept_uni().await?;
            let read = Settings::read(&mut stream).await;
            of_peer.push(stream);
            // The streams of QPACK may come first.
            if !matches!(read, Err(SettingsError::UnexpectedStreamType(_))) {
                read?;
                return Ok(Self {
                    _own: own,
                    _of_peer: of_peer,
                });
            }
        }
    }
}

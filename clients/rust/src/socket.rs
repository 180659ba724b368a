//! Opens one WebSocket and carries frames in both directions until either side closes it. It does not interpret the frames. If the node
//! offers datagrams, most frames travel in those instead (`carrier`).

mod carrier;
mod dial;

use std::io;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream::SplitStream;
use futures_util::{SinkExt, StreamExt};
use rookery_datagrams::Transport;
use rookery_protocol::client::{DatagramOffer, Encoding};
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, RootCertStore};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::task::{AbortHandle, JoinSet};
use tokio_rustls::TlsConnector;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::error::ProtocolError;
use tokio_tungstenite::tungstenite::http::HeaderValue;
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;
use tokio_tungstenite::tungstenite::{self, Message as Frame, Utf8Bytes};
use url::Url;

use self::carrier::Carrier;
use self::dial::dial;
use crate::machine::{SocketId, is_state_frame};

/// The maximum number of frames queued for sending. A socket that exceeds it is abandoned.
const OUT_MAX: usize = 4096;
/// The size of the read buffer. It is small because tungstenite zeroes the whole buffer (128 KiB by default) before every read.
const READ_BYTES: usize = 4096;
/// How long a closing socket gets to flush its queued frames and receive the server's close frame.
const FINISH: Duration = Duration::from_secs(1);
/// The WebSocket close code reported when a socket ended without a close frame.
pub(crate) const BROKEN: u16 = 1006;

#[derive(Debug)]
pub(crate) enum SocketEvent {
    Connected,
    Frame(Bytes),
    Transport(Transport),
    Closed {
        code: u16,
        reason: String,
    },
    /// The socket ended because a frame could not be read from it.
    Unreadable(String),
}

/// The channel for sockets' events. Each carries its socket's id, because events of an older socket may still be in flight.
pub(crate) type SocketEvents = mpsc::Sender<(SocketId, SocketEvent)>;

/// The handle for sending on a WebSocket. Dropping it closes the socket after the queued frames are sent.
#[derive(Debug)]
pub(crate) struct Socket {
    out: mpsc::Sender<Bytes>,
    offer: Option<oneshot::Sender<DatagramOffer>>,
    frozen: Arc<Notify>,
    task: AbortHandle,
    /// Dropped with the socket handle, which starts the timeout for the closing handshake (`FINISH`).
    _dropped: oneshot::Sender<()>,
}

impl Socket {
    /// Opens a socket to the node at `url`, in a task spawned on `tasks`. If `probe` is given, uses that already open connection instead.
    pub(crate) fn open(
        id: SocketId,
        url: String,
        probe: Option<Connection>,
        encoding: Encoding,
        events: SocketEvents,
        tasks: &mut JoinSet<()>,
    ) -> Self {
        let (out, frames) = mpsc::channel(OUT_MAX);
        let (offer, offered) = oneshot::channel();
        let frozen = Arc::new(Notify::new());
        let thaw = Arc::clone(&frozen);
        let (_dropped, dropped) = oneshot::channel();
        let task = tasks.spawn(async move {
            let mut run = std::pin::pin!(run(id, url, probe, encoding, (frames, offered), events));
            tokio::select! {
                biased;
                // The socket stays open, and nobody reads it.
                () = thaw.notified() => std::future::pending().await,
                () = &mut run => {}
                () = async { let _ = dropped.await; tokio::time::sleep(FINISH).await } => {}
            }
        });
        Self {
            out,
            offer: Some(offer),
            frozen,
            task,
            _dropped,
        }
    }

    /// Queues a frame for sending. Returns false if the queue is full. A socket that has ended drops the frame, and reports its end after
    /// the node's last frames.
    pub(crate) fn send(&self, frame: Bytes) -> bool {
        !matches!(self.out.try_send(frame), Err(mpsc::error::TrySendError::Full(_)))
    }

    /// Accepts the node's offer of a datagram connection, by passing it to the socket's task.
    pub(crate) fn take_offer(&mut self, offer: DatagramOffer) {
        let _ = self.offer.take().map(|to_task| to_task.send(offer));
    }

    /// Ends the socket without a close frame, as a broken network does.
    pub(crate) fn cut(self) {
        self.task.abort();
    }

    /// Stops reading the socket, but leaves it open until its task set ends.
    pub(crate) fn freeze(self) {
        self.frozen.notify_one();
    }
}

async fn run(
    id: SocketId,
    url: String,
    probe: Option<Connection>,
    encoding: Encoding,
    (mut frames, offered): (mpsc::Receiver<Bytes>, oneshot::Receiver<DatagramOffer>),
    events: SocketEvents,
) {
    // Nothing is sent before the socket is open, so this waits for the end of the other side.
    let connected = match probe {
        Some(socket) => Ok(socket),
        None => tokio::select! {
            connected = connect(&url, encoding) => connected,
            _ = frames.recv() => return,
        },
    };
    let socket = match connected {
        Ok(socket) => socket,
        Err(error) => {
            let (code, reason) = (BROKEN, error.to_string());
            // The client may be gone.
            let _ = events.send((id, SocketEvent::Closed { code, reason })).await;
            return;
        }
    };
    if events.send((id, SocketEvent::Connected)).await.is_err() {
        return;
    }
    let ((mut sink, stream), carrier) = (socket.split(), Carrier::new());
    let mut reading = std::pin::pin!(read(stream, &carrier, (id, &events)));
    let mut carrying = std::pin::pin!(async {
        if let Ok(offer) = offered.await {
            carrier.take(offer).await;
        }
        std::future::pending().await
    });
    let writing = async {
        let (mut waiting, mut transport, mut is_done) = (Vec::new(), Transport::WebSocket, false);
        while !is_done {
            // Frames that wait go out in one write, or one datagram.
            tokio::select! {
                count = frames.recv_many(&mut waiting, OUT_MAX) => is_done = count == 0,
                () = carrier.due() => {}
            }
            if is_done {
                carrier.leave_to_socket();
            }
            carrier.flush(&mut waiting);
            let messages = waiting.drain(..).filter_map(|frame| match encoding {
                Encoding::Json if !is_state_frame(&frame) => Utf8Bytes::try_from(frame).map(Frame::Text).ok(),
                Encoding::Json | Encoding::MsgPack => Some(Frame::Binary(frame)),
            });
            let mut messages = futures_util::stream::iter(messages.map(Ok).collect::<Vec<_>>());
            if sink.send_all(&mut messages).await.is_err() {
                // The reading side says why.
                std::future::pending::<()>().await;
            }
            if !is_done && std::mem::replace(&mut transport, carrier.transport()) != transport {
                let _ = events.send((id, SocketEvent::Transport(transport))).await;
            }
        }
    };
    tokio::select! {
        () = &mut reading => return,
        () = writing => {}
        () = &mut carrying => {}
    }
    // The client is done with the socket, and the server with it when it has closed it.
    let _ = tokio::join!(sink.close(), reading);
}

/// Forwards the node's frames to `events` in order, until the socket ends or the client is gone.
async fn read(mut stream: SplitStream<Connection>, carrier: &Carrier, (id, events): (SocketId, &SocketEvents)) {
    loop {
        let event = match carrier.next_frame() {
            Some(frame) => Some(SocketEvent::Frame(frame)),
            None => tokio::select! {
                message = stream.next() => event_of(message, carrier),
                () = carrier.receive() => None,
            },
        };
        let Some(event) = event else { continue };
        let is_over = matches!(event, SocketEvent::Closed { .. } | SocketEvent::Unreadable(_));
        if events.send((id, event)).await.is_err() || is_over {
            return;
        }
    }
}

fn event_of(message: Option<Result<Frame, tungstenite::Error>>, carrier: &Carrier) -> Option<SocketEvent> {
    let frame = match message {
        Some(Ok(Frame::Text(text))) => text.into(),
        Some(Ok(Frame::Binary(bytes))) => bytes,
        Some(Ok(Frame::Ping(_) | Frame::Pong(_) | Frame::Frame(_))) => return None,
        Some(Ok(Frame::Close(close))) => {
            let (code, reason) = close.map_or((BROKEN, String::new()), |close| {
                (close.code.into(), close.reason.to_string())
            });
            return Some(SocketEvent::Closed { code, reason });
        }
        Some(Err(error)) if is_about_frame(&error) => return Some(SocketEvent::Unreadable(error.to_string())),
        Some(Err(error)) => return Some(closed(&error)),
        None => return Some(closed(&tungstenite::Error::ConnectionClosed)),
    };
    match carrier.take_from_socket(&frame) {
        Ok(is_next) => is_next.then_some(SocketEvent::Frame(frame)),
        Err(damaged) => Some(SocketEvent::Unreadable(damaged.to_string())),
    }
}

fn is_about_frame(error: &tungstenite::Error) -> bool {
    use tungstenite::Error::{Capacity, Protocol, Utf8};
    let is_break = matches!(error, Protocol(ProtocolError::ResetWithoutClosingHandshake));
    matches!(error, Capacity(_) | Protocol(_) | Utf8(_)) && !is_break
}

fn closed(error: &dyn std::error::Error) -> SocketEvent {
    let (code, reason) = (BROKEN, error.to_string());
    SocketEvent::Closed { code, reason }
}

/// An open WebSocket.
pub(crate) type Connection = WebSocketStream<Box<dyn Stream>>;

pub(crate) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}

#[derive(Debug, thiserror::Error)]
pub(crate) enum ConnectError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("{0} has no host")]
    Url(String),
    #[error("the server opens no WebSocket: {0}")]
    WebSocket(#[from] tungstenite::Error),
}

pub(crate) async fn connect(origin: &str, encoding: Encoding) -> Result<Connection, ConnectError> {
    let bad_url = || ConnectError::Url(origin.to_owned());
    let url = Url::parse(origin).map_err(|_| bad_url())?;
    let (host, port) = (
        url.host_str().ok_or_else(bad_url)?,
        url.port_or_known_default().ok_or_else(bad_url)?,
    );
    // An IPv6 address has brackets in a URL, and nowhere else.
    let host = host.trim_start_matches('[').trim_end_matches(']');
    let stream = dial(host, port).await?;
    stream.set_nodelay(true)?;
    let stream: Box<dyn Stream> = match url.scheme() {
        "https" => {
            let name = ServerName::try_from(host.to_owned()).map_err(|_| bad_url())?;
            Box::new(TLS.connect(name, stream).await?)
        }
        _ => Box::new(stream),
    };
    let mut request = format!("{}/v1/ws", origin.replacen("http", "ws", 1)).into_client_request()?;
    let protocol = match encoding {
        Encoding::Json => "rookery.v1.json",
        Encoding::MsgPack => "rookery.v1.msgpack",
    };
    let headers = request.headers_mut();
    headers.insert("sec-websocket-protocol", HeaderValue::from_static(protocol));
    headers.insert("user-agent", HeaderValue::from_static(crate::USER_AGENT));
    let config = WebSocketConfig::default().read_buffer_size(READ_BYTES);
    let (socket, _) = tokio_tungstenite::client_async_with_config(request, stream, Some(config)).await?;
    Ok(socket)
}

/// The operating system's trusted root certificates.
static ROOTS: LazyLock<Arc<RootCertStore>> = LazyLock::new(|| {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    Arc::new(roots)
});

static TLS: LazyLock<TlsConnector> = LazyLock::new(|| {
    let config = ClientConfig::builder_with_provider(Arc::new(rookery_datagrams::crypto_provider()))
        .with_safe_default_protocol_versions()
        .expect("ring has the usual versions of TLS");
    let config = config.with_root_certificates(Arc::clone(&ROOTS)).with_no_client_auth();
    TlsConnector::from(Arc::new(config))
});

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_socket_that_has_ended_is_not_given_up_before_its_last_events_are_taken() {
        let ((events, mut heard), mut tasks) = (mpsc::channel(1), JoinSet::new());
        let socket = Socket::open(SocketId(1), "no URL".into(), None, Encoding::Json, events, &mut tasks);
        tasks.join_next().await;
        assert!(socket.send(Bytes::new()));
        assert!(matches!(heard.recv().await, Some((_, SocketEvent::Closed { .. }))));
    }
}

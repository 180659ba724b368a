//! One WebSocket: opens it, and carries frames in both directions until one side ends it. Knows nothing of what they say.

use std::io;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{SinkExt, StreamExt};
use rookery_protocol::client::Encoding;
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, RootCertStore};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::task::{AbortHandle, JoinSet};
use tokio_rustls::TlsConnector;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::http::HeaderValue;
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;
use tokio_tungstenite::tungstenite::{self, Message as Frame, Utf8Bytes};
use url::Url;

use crate::machine::{SocketId, is_state_frame};

/// The most frames that wait to be sent. A socket on which more wait is given up.
const OUT_MAX: usize = 4096;
/// The most that is read at once. tungstenite zeroes as much before every read, 128 KiB by default.
const READ_BYTES: usize = 4096;
/// How long a socket that is closed may take for what was said on it, and for the server's goodbye.
const FINISH: Duration = Duration::from_secs(1);
/// What a socket is closed with that ended without a word.
pub(crate) const BROKEN: u16 = 1006;

#[derive(Debug)]
pub(crate) enum SocketEvent {
    Connected,
    Frame(Bytes),
    Closed { code: u16, reason: String },
}

/// What the current socket says, with its number: that of an older one may still be on the way.
pub(crate) type SocketEvents = mpsc::Sender<(SocketId, SocketEvent)>;

/// The sending end. Dropping it closes the socket, after what was sent.
#[derive(Debug)]
pub(crate) struct Socket {
    out: mpsc::Sender<Bytes>,
    frozen: Arc<Notify>,
    task: AbortHandle,
    /// Dropped with this, which begins the time for the goodbye.
    _dropped: oneshot::Sender<()>,
}

impl Socket {
    /// Opens a socket to the place `url`, as one of `tasks`, or uses `probe`, which is open already.
    pub(crate) fn open(
        id: SocketId,
        url: String,
        probe: Option<Connection>,
        encoding: Encoding,
        events: SocketEvents,
        tasks: &mut JoinSet<()>,
    ) -> Self {
        let (out, frames) = mpsc::channel(OUT_MAX);
        let frozen = Arc::new(Notify::new());
        let thaw = Arc::clone(&frozen);
        let (_dropped, dropped) = oneshot::channel();
        let task = tasks.spawn(async move {
            let mut run = std::pin::pin!(run(id, url, probe, encoding, frames, events));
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
            frozen,
            task,
            _dropped,
        }
    }

    /// Sends a frame. Returns whether there was room for it.
    pub(crate) fn send(&self, frame: Bytes) -> bool {
        self.out.try_send(frame).is_ok()
    }

    /// Ends the socket without a close frame, as a broken network does.
    pub(crate) fn cut(self) {
        self.task.abort();
    }

    /// Leaves the socket open and reads it no more, until its tasks end.
    pub(crate) fn freeze(self) {
        self.frozen.notify_one();
    }
}

async fn run(
    id: SocketId,
    url: String,
    probe: Option<Connection>,
    encoding: Encoding,
    mut frames: mpsc::Receiver<Bytes>,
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
    let (mut sink, mut stream) = socket.split();
    let reading = async {
        loop {
            let event = match stream.next().await {
                Some(Ok(Frame::Text(text))) => SocketEvent::Frame(text.into()),
                Some(Ok(Frame::Binary(bytes))) => SocketEvent::Frame(bytes),
                Some(Ok(Frame::Ping(_) | Frame::Pong(_) | Frame::Frame(_))) => continue,
                Some(Ok(Frame::Close(close))) => {
                    let (code, reason) = close.map_or((BROKEN, String::new()), |close| {
                        (close.code.into(), close.reason.to_string())
                    });
                    SocketEvent::Closed { code, reason }
                }
                Some(Err(error)) => closed(&error),
                None => closed(&tungstenite::Error::ConnectionClosed),
            };
            let is_over = matches!(event, SocketEvent::Closed { .. });
            if events.send((id, event)).await.is_err() || is_over {
                return;
            }
        }
    };
    let writing = async {
        while let Some(frame) = frames.recv().await {
            let frame = match encoding {
                Encoding::Json if !is_state_frame(&frame) => Utf8Bytes::try_from(frame).map(Frame::Text),
                Encoding::Json | Encoding::MsgPack => Ok(Frame::Binary(frame)),
            };
            let Ok(frame) = frame else { continue };
            // Frames that wait go out in one write.
            let sent = if frames.is_empty() {
                sink.send(frame).await
            } else {
                sink.feed(frame).await
            };
            if sent.is_err() {
                // The reading side says why.
                std::future::pending::<()>().await;
            }
        }
    };
    let mut reading = std::pin::pin!(reading);
    tokio::select! {
        () = &mut reading => return,
        () = writing => {}
    }
    // The client is done with the socket, and the server with it when it has closed it.
    let _ = tokio::join!(sink.close(), reading);
}

fn closed(error: &tungstenite::Error) -> SocketEvent {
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
    let stream = TcpStream::connect((host, port)).await?;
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
    let config = WebSocketConfig::default().read_buffer_size(READ_BYTES);
    let (socket, _) = tokio_tungstenite::client_async_with_config(request, stream, Some(config)).await?;
    Ok(socket)
}

/// Trusts whom the system trusts.
static TLS: LazyLock<TlsConnector> = LazyLock::new(|| {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    let config = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()))
        .with_safe_default_protocol_versions()
        .expect("ring has the usual versions of TLS");
    let config = config.with_root_certificates(roots).with_no_client_auth();
    TlsConnector::from(Arc::new(config))
});

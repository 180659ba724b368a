//! The client listener. It accepts connections, serves HTTP/1.1 on them, and turns `GET /v1/ws` into a WebSocket on the
//! bare stream, so that an idle socket keeps nothing of HTTP. All other paths are routes that the caller passes in.
//! This file only applies `listen.origins` and a deadline to them.

use std::collections::BTreeMap;
use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::ConnectInfo;
use axum::http::{HeaderValue, Method, Request, Response, StatusCode, header};
use hyper::body::Incoming;
use hyper::service::Service;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use parking_lot::Mutex;
use prometheus::IntGauge;
use rookery_protocol::ErrorCode;
use rookery_protocol::error::Refusal;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tracing::{debug, warn};

use super::client_address::ClientAddresses;
use super::connection;
use super::handshake;
use super::host::{SessionHost, SocketInfo};
use super::idle::IdleTimer;
use super::outbox::{Close, Outbox};
use super::poller::Pollers;
use super::proxies::is_forwarded;
use super::settings::Settings;
use super::shared_socket::Transport;
use super::stream::{ClientStream, limit_unsent};
use super::writers::Writers;

/// The time limit for a TLS handshake, and for an upgrade.
const HEADER_WITHIN: Duration = Duration::from_secs(10);
/// The time limit for a request with its body and answer. Does not apply to sockets.
const ANSWER_WITHIN: Duration = Duration::from_secs(30);
/// The time limit of the game release and modder routes, which upload and compile. They refuse unauthorized callers before reading a body.
const UPLOADS_WITHIN: Duration = Duration::from_secs(300);
/// The retry delay after accepting a connection has failed, as it does when file descriptors run out. It prevents a busy loop.
const ACCEPT_AGAIN_AFTER: Duration = Duration::from_millis(100);
/// How long HTTP requests in progress may take when the server stops.
const STOP_WITHIN: Duration = Duration::from_secs(5);
/// With more open connections than this, each new one gets a limit on the unsent bytes that the kernel buffers for it.
const CROWD: usize = 100;
/// How long a browser may cache the answer to a preflight.
const PREFLIGHT_SECONDS: &str = "600";

/// A request extension which marks that the client sent the request over TLS.
#[derive(Debug, Clone, Copy)]
pub struct Encrypted;

/// Serves clients until `shutdown`, then closes every socket with 1001 and returns when all are closed. Handlers in
/// `routes` get the client's address as `ConnectInfo<SocketAddr>`.
pub async fn serve<H: SessionHost>(
    listener: TcpListener,
    host: Arc<H>,
    routes: Router,
    settings: Settings,
    shutdown: CancellationToken,
) -> io::Result<()> {
    let connections_max = settings.connections_max.min(Semaphore::MAX_PERMITS);
    let free_connections = Arc::new(Semaphore::new(connections_max));
    let refused = settings.counters.connections_refused.clone();
    let tls = settings.tls.clone().map(TlsAcceptor::from);
    let sockets = Sockets::new(settings.counters.connections.clone());
    let tasks = TaskTracker::new();
    if let Some(datagrams) = settings.datagrams.clone() {
        tasks.spawn(datagrams.serve(tasks.clone(), shutdown.clone()));
    }
    let server = Arc::new(Server {
        host,
        client_addresses: ClientAddresses::new(settings.proxies.clone()),
        ports: settings
            .advertised_port
            .into_iter()
            .chain([listener.local_addr()?.port()])
            .collect(),
        pollers: Pollers::start(settings.gather, &settings.counters)?,
        settings: Arc::new(settings),
        routes: TowerToHyperService::new(routes.fallback(not_found)),
        sockets,
        writers: Writers::start(&tasks, &shutdown),
        tasks,
        stop: shutdown.clone(),
        free_connections: Arc::clone(&free_connections),
        connections_max,
    });
    let (mut full, mut failing) = (false, false);
    loop {
        let accepted = tokio::select! {
            () = shutdown.cancelled() => break,
            accepted = listener.accept() => accepted,
        };
        let (stream, peer) = match accepted {
            Ok(accepted) => accepted,
            Err(error) => {
                // Logged once for each outage, because accepting is retried ten times a second.
                if !failing {
                    warn!(%error, "cannot accept clients");
                }
                failing = true;
                tokio::time::sleep(ACCEPT_AGAIN_AFTER).await;
                continue;
            }
        };
        failing = false;
        let Ok(permit) = Arc::clone(&free_connections).try_acquire_owned() else {
            // Logged once each time that the limit is reached, and not for every client.
            if !full {
                warn!(%peer, "clients are turned away: as many connections as allowed are open");
            }
            full = true;
            refused.inc();
            continue;
        };
        full = false;
        // Frames are written in batches already. Nagle's algorithm would only delay them.
        if let Err(error) = stream.set_nodelay(true) {
            debug!(%peer, %error, "client gone before it was served");
            continue;
        }
        if connections_max - free_connections.available_permits() > CROWD {
            limit_unsent(&stream);
        }
        let client = Client {
            peer,
            _permit: Arc::new(permit),
        };
        server
            .tasks
            .spawn(Arc::clone(&server).serve_stream(stream, tls.clone(), client));
    }
    drop(listener);
    server.sockets.close_all();
    server.tasks.close();
    if timeout(STOP_WITHIN, server.tasks.wait()).await.is_err() {
        warn!(
            connections = server.tasks.len(),
            "stopped with client connections still open"
        );
    }
    Ok(())
}

struct Server<H> {
    host: Arc<H>,
    settings: Arc<Settings>,
    routes: TowerToHyperService<Router>,
    client_addresses: ClientAddresses,
    /// The ports under which clients reach this node directly.
    ports: Vec<u16>,
    sockets: Sockets,
    pollers: Pollers,
    writers: Writers,
    tasks: TaskTracker,
    stop: CancellationToken,
    /// Permits for new connections: the unused part of `connections_max`.
    free_connections: Arc<Semaphore>,
    connections_max: usize,
}

/// An accepted connection. Its place among `connections_max` is free again when the last clone is dropped.
#[derive(Clone)]
struct Client {
    /// The client's address, as a trusted proxy says if there is one.
    peer: SocketAddr,
    _permit: Arc<OwnedSemaphorePermit>,
}

impl<H: SessionHost> Server<H> {
    async fn serve_stream(self: Arc<Self>, mut stream: TcpStream, tls: Option<TlsAcceptor>, mut client: Client) {
        let Some(peer) = self.client_addresses.of_connection(&mut stream, client.peer).await else {
            return;
        };
        client.peer = peer;
        let stream = match ClientStream::new(stream, &self.pollers) {
            Ok(stream) => stream,
            Err(error) => return warn!(%peer, %error, "a client's connection cannot be watched"),
        };
        let Some(tls) = tls else {
            return self.serve_http(stream, client).await;
        };
        match timeout(HEADER_WITHIN, tls.accept(stream)).await {
            Ok(Ok(stream)) => self.serve_http(stream, client).await,
            Ok(Err(error)) => debug!(peer = %client.peer, %error, "TLS handshake failed"),
            Err(_) => debug!(peer = %client.peer, "TLS handshake timed out"),
        }
    }

    async fn serve_http<IO>(self: Arc<Self>, io: IO, client: Client)
    where
        IO: Transport,
    {
        let server = Arc::clone(&self);
        let peer = client.peer;
        let idle = Arc::new(IdleTimer::default());
        let service = ConnectionService {
            server: self,
            client,
            idle: Arc::clone(&idle),
            io: std::marker::PhantomData::<fn(IO)>,
        };
        let served = hyper::server::conn::http1::Builder::new()
            .timer(TokioTimer::new())
            // This timeout would also close connections that a proxy keeps open for its next request. `idle` makes the
            // difference.
            .header_read_timeout(None::<Duration>)
            .serve_connection(TokioIo::new(io), service)
            .with_upgrades();
        let mut served = std::pin::pin!(served);
        let outcome = tokio::select! {
            outcome = served.as_mut() => outcome,
            () = idle.expired(|| server.is_crowded()) => return debug!(%peer, "an idle HTTP connection is closed"),
            () = server.stop.cancelled() => {
                if idle.is_unused() {
                    return;
                }
                served.as_mut().graceful_shutdown();
                served.await
            }
        };
        if let Err(error) = outcome {
            debug!(%peer, %error, "HTTP connection ended early");
        }
    }

    /// Whether the node is close to its connection limit: less than a quarter is free.
    fn is_crowded(&self) -> bool {
        self.free_connections.available_permits() < self.connections_max / 4
    }

    /// Answers `GET /v1/ws`. With status 101 it also starts the socket's task, which gets the stream when HTTP releases
    /// it.
    fn upgrade<IO>(self: &Arc<Self>, mut request: Request<Incoming>, client: &Client) -> Response<Body>
    where
        IO: Transport,
    {
        if request.method() != Method::GET {
            return refusal(
                StatusCode::METHOD_NOT_ALLOWED,
                &Refusal::new(ErrorCode::BadMessage, "only GET is served here"),
            );
        }
        let accepted = match handshake::negotiate(request.headers(), &self.settings.origins) {
            Ok(accepted) => accepted,
            Err(refused) => return refusal(refused.status, &Refusal::new(refused.code, refused.message)),
        };
        // A web page cannot read the answer to a refused upgrade. So a client that connects directly gets a socket, on
        // which it is told the other nodes. A proxy can read the answer, and tries another node at once.
        let refused = self.host.accepting().err();
        if let Some(refused) = &refused
            && (refused.code != ErrorCode::Draining || is_forwarded(request.headers(), &self.ports))
        {
            return refusal(StatusCode::SERVICE_UNAVAILABLE, refused);
        }
        // No client should come back to a node that leaves the cluster.
        let affinity = self.settings.affinity.as_ref().filter(|_| refused.is_none());
        let cookie = affinity.and_then(|affinity| affinity.answer(request.headers()));
        let upgrade = hyper::upgrade::on(&mut request);
        let server = Arc::clone(self);
        let mut client = client.clone();
        client.peer = self.client_addresses.of_request(client.peer, request.headers());
        self.tasks.spawn(async move {
            let Ok(Ok(upgraded)) = timeout(HEADER_WITHIN, upgrade).await else {
                return;
            };
            let socket = {
                let Ok(parts) = upgraded.downcast::<TokioIo<IO>>() else {
                    unreachable!("the stream comes back as what hyper was given")
                };
                // `read_buf` keeps hyper's whole buffer allocated, even if it is empty. It must not live as long as the
                // socket.
                let io = parts.io.into_inner().into_socket(&parts.read_buf);
                connection::socket(io, &parts.read_buf, &server.settings).await
            };
            let Server { host, settings, .. } = &*server;
            let outbox = Arc::new(Outbox::new(
                accepted.encoding,
                settings.outbox,
                settings.counters.slow_closed.clone(),
            ));
            let open_socket = server.sockets.add(&outbox);
            let queue = server.writers.queue(open_socket.number);
            outbox.write_directly(&socket.get_ref().shared, queue, &settings.counters.messages_out);
            if server.stop.is_cancelled() {
                outbox.close(Close::GOING_AWAY);
            }
            let info = SocketInfo {
                peer: client.peer,
                encoding: accepted.encoding,
                outbox,
            };
            connection::run(socket, Arc::clone(host), Arc::clone(settings), info).await;
            drop((open_socket, client));
        });
        let mut response = Response::builder()
            .status(StatusCode::SWITCHING_PROTOCOLS)
            .header(header::CONNECTION, "upgrade")
            .header(header::UPGRADE, "websocket")
            .header(header::SEC_WEBSOCKET_ACCEPT, accepted.accept_key);
        if let Some(protocol) = accepted.protocol {
            response = response.header(header::SEC_WEBSOCKET_PROTOCOL, protocol);
        }
        if let Some(cookie) = cookie {
            response = response.header(header::SET_COOKIE, cookie);
        }
        response.body(Body::empty()).expect("all headers are plain text")
    }
}

/// The service that hyper calls for the requests of one stream of type `IO`.
struct ConnectionService<H, IO> {
    server: Arc<Server<H>>,
    client: Client,
    idle: Arc<IdleTimer>,
    io: std::marker::PhantomData<fn(IO)>,
}

type ResponseFuture = Pin<Box<dyn Future<Output = Result<Response<Body>, std::convert::Infallible>> + Send>>;

impl<H, IO> Service<Request<Incoming>> for ConnectionService<H, IO>
where
    H: SessionHost,
    IO: Transport,
{
    type Response = Response<Body>;
    type Error = std::convert::Infallible;
    type Future = ResponseFuture;

    fn call(&self, mut request: Request<Incoming>) -> ResponseFuture {
        // Requests that are answered at once count too.
        let busy = self.idle.busy();
        if request.uri().path() == "/v1/ws" {
            let response = self.server.upgrade::<IO>(request, &self.client);
            return Box::pin(std::future::ready(Ok(response)));
        }
        let origin = request.headers().get(header::ORIGIN).cloned();
        let api = request.uri().path().starts_with("/v1/");
        if api && !self.server.settings.origins.admit(request.headers()) {
            let refused = Refusal::new(ErrorCode::Forbidden, "this origin is not served here");
            return Box::pin(std::future::ready(Ok(refusal(StatusCode::FORBIDDEN, &refused))));
        }
        let origin = origin.filter(|_| api);
        if let Some(origin) = &origin
            && request.method() == Method::OPTIONS
        {
            return Box::pin(std::future::ready(Ok(preflight(origin))));
        }
        let client = self
            .server
            .client_addresses
            .of_request(self.client.peer, request.headers());
        request.extensions_mut().insert(ConnectInfo(client));
        let Settings { proxies, tls, .. } = &*self.server.settings;
        if proxies.is_encrypted(self.client.peer, request.headers(), tls.is_some()) {
            request.extensions_mut().insert(Encrypted);
        }
        let path = request.uri().path();
        let within = match path.starts_with("/v1/releases") || path.starts_with("/v1/mod/") {
            true => UPLOADS_WITHIN,
            false => ANSWER_WITHIN,
        };
        let answer = self.server.routes.call(request);
        Box::pin(async move {
            let Ok(answered) = timeout(within, answer).await else {
                let late = Refusal::new(ErrorCode::Unavailable, "this took too long");
                return Ok(refusal(StatusCode::SERVICE_UNAVAILABLE, &late));
            };
            let Ok(mut response) = answered;
            if let Some(origin) = &origin {
                allow_origin(&mut response, origin);
            }
            Ok(response.map(|body| busy.answer_with(body)))
        })
    }
}

/// Allows the web page of this origin to read the answer. The origin was checked before.
fn allow_origin(response: &mut Response<Body>, origin: &HeaderValue) {
    response
        .headers_mut()
        .insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin.clone());
    response
        .headers_mut()
        .append(header::VARY, HeaderValue::from_static("origin"));
}

fn preflight(origin: &HeaderValue) -> Response<Body> {
    let mut response = Response::builder()
        .status(StatusCode::NO_CONTENT)
        .header(header::ACCESS_CONTROL_ALLOW_METHODS, "GET, POST")
        .header(header::ACCESS_CONTROL_ALLOW_HEADERS, "authorization, content-type")
        .header(header::ACCESS_CONTROL_MAX_AGE, PREFLIGHT_SECONDS)
        .body(Body::empty())
        .expect("all headers are plain text");
    allow_origin(&mut response, origin);
    response
}

async fn not_found() -> Response<Body> {
    let refused = Refusal::new(ErrorCode::UnknownType, "there is nothing at this path");
    refusal(StatusCode::NOT_FOUND, &refused)
}

/// An error over HTTP: `{code, message, details, retry}`.
fn refusal(status: StatusCode, refusal: &Refusal) -> Response<Body> {
    let body = serde_json::to_vec(&refusal.for_clients()).expect("a refusal is plain values");
    let mut response = Response::new(Body::from(body));
    *response.status_mut() = status;
    response
        .headers_mut()
        .insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
    if status == StatusCode::UPGRADE_REQUIRED {
        response
            .headers_mut()
            .insert(header::UPGRADE, HeaderValue::from_static("websocket"));
        response
            .headers_mut()
            .insert(header::SEC_WEBSOCKET_VERSION, HeaderValue::from_static("13"));
    }
    response
}

/// The open sockets, so that all can be closed at once. A cancellation token that every task polls would be one lock
/// for all of them.
struct Sockets {
    next: AtomicU64,
    open: Arc<Mutex<BTreeMap<u64, Weak<Outbox>>>>,
    count: IntGauge,
}

/// An entry in the list of open sockets, removed when dropped.
struct OpenSocket {
    number: u64,
    open: Arc<Mutex<BTreeMap<u64, Weak<Outbox>>>>,
    count: IntGauge,
}

impl Sockets {
    fn new(count: IntGauge) -> Self {
        Self {
            next: AtomicU64::new(0),
            open: Arc::default(),
            count,
        }
    }

    fn add(&self, outbox: &Arc<Outbox>) -> OpenSocket {
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        let open = Arc::clone(&self.open);
        open.lock().insert(number, Arc::downgrade(outbox));
        self.count.inc();
        OpenSocket {
            number,
            open,
            count: self.count.clone(),
        }
    }

    fn close_all(&self) {
        let open = std::mem::take(&mut *self.open.lock());
        open.values()
            .filter_map(Weak::upgrade)
            .for_each(|outbox| outbox.close(Close::GOING_AWAY));
    }
}

impl Drop for OpenSocket {
    fn drop(&mut self) {
        self.count.dec();
        self.open.lock().remove(&self.number);
    }
}

//! The WebTransport listener. A session that asks for datagrams gets a ticket, and the QUIC connection that presents the ticket is attached
//! to that session's WebSocket (`link`). `admission` limits connections that have not presented one yet.

pub(crate) mod admission;
mod certificates;
mod counters;
pub(crate) mod link;

use std::net::{IpAddr, UdpSocket};
use std::sync::{Arc, Weak};
use std::time::Duration;

use anyhow::Context;
use parking_lot::Mutex;
use quinn::crypto::rustls::QuicServerConfig;
use quinn::{Connecting, Connection, Endpoint, Incoming, ServerConfig};
use rookery_datagrams::webtransport::{self, ALPN, Request};
use rookery_gossip::Listen;
use rookery_protocol::client::DatagramOffer;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tracing::debug;

use self::admission::{Admission, Verdict};
use self::certificates::Certificates;
pub use self::counters::{Counters, Outcome};
use self::link::task::{Running, Socket};
use super::tls::CertificateResolver;

/// How long a WebTransport connection may take to present its ticket: enough for three round trips and some lost packets.
const TICKET_WITHIN: Duration = Duration::from_secs(5);

/// The most bytes that a connection may send before it presents its ticket. A browser needs 5 KB.
const BYTES_BEFORE_TICKET_MAX: u64 = 64 << 10;
const BYTES_CHECKED_EVERY: Duration = Duration::from_millis(100);

/// The minimum interval between two QUIC handshakes. A handshake computes a signature while it locks the endpoint, which delays all
/// players' datagrams by about 0.2 ms. This interval leaves them the rest of the time.
const HANDSHAKE_EVERY: Duration = Duration::from_millis(1);

/// The most initial packets that may wait for their handshake. Further ones are dropped, and their clients resend them.
const WAITING_MAX: usize = 1_024;

/// A node's endpoint for the datagrams of players.
pub struct Listener {
    endpoint: Endpoint,
    url: String,
    certificates: Arc<Certificates>,
    admission: Mutex<Admission<Weak<dyn Socket>>>,
    counters: Arc<Counters>,
}

impl std::fmt::Debug for Listener {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Listener").field("url", &self.url).finish()
    }
}

impl Listener {
    /// Listens on a bound socket, which players reach at `address`, a `host:port`. The operator's certificate is used while it is valid for
    /// that host. Must be called within the runtime.
    ///
    /// # Errors
    /// The system refuses the socket's options, or has no random numbers.
    pub fn new(
        socket: UdpSocket,
        address: &str,
        of_operator: Option<Arc<CertificateResolver>>,
        counters: Counters,
    ) -> anyhow::Result<Self> {
        let certificates = Arc::new(Certificates::new(address, of_operator)?);
        let mut tls = rustls::ServerConfig::builder_with_provider(rookery_config::key_pair::crypto_provider().into())
            .with_protocol_versions(&[&rustls::version::TLS13])?
            .with_no_client_auth()
            .with_cert_resolver(Arc::clone(&certificates) as _);
        tls.alpn_protocols = vec![ALPN.to_vec()];
        // A ticket opens one connection, so there is nothing to resume.
        tls.send_tls13_tickets = 0;
        let mut config = ServerConfig::with_crypto(Arc::new(QuicServerConfig::try_from(tls)?));
        config
            .transport_config(webtransport::transport_config())
            .max_incoming(WAITING_MAX)
            .incoming_buffer_size(8 << 10);
        let socket = Listen::from(socket).into_socket().context("cannot use the socket")?;
        Ok(Self {
            endpoint: webtransport::endpoint(socket, Some(config))?,
            url: format!("https://{address}{}", webtransport::PATH),
            certificates,
            admission: Mutex::default(),
            counters: Arc::new(counters),
        })
    }

    /// Issues a WebTransport ticket to the session of this socket, whose client is at `peer`. `None` if too many tickets are outstanding.
    pub(super) fn offer(&self, socket: Weak<dyn Socket>, peer: IpAddr) -> Option<DatagramOffer> {
        let ticket: u128 = rand::random();
        (self.admission.lock()).issue(Instant::now().into_std(), ticket, peer, socket)?;
        self.counters.offers.inc();
        Some(DatagramOffer {
            url: self.url.clone(),
            hashes: self.certificates.hashes(),
            ticket: format!("{ticket:032x}"),
        })
    }

    /// Accepts WebTransport connections until `stop`. Each ends when its session's WebSocket does.
    pub(super) async fn serve(self: Arc<Self>, tasks: TaskTracker, stop: CancellationToken) {
        let mut next_at = Instant::now();
        while let Some(Some(incoming)) = stop.run_until_cancelled(self.endpoint.accept()).await {
            if let Some((connecting, pending)) = self.admit(incoming) {
                tasks.spawn(Arc::clone(&self).serve_connection(connecting, pending, stop.clone()));
                // Timers round up, so a pause after each handshake would halve their rate.
                next_at = (next_at + HANDSHAKE_EVERY).max(Instant::now());
                sleep_until(next_at).await;
            }
            tokio::task::consume_budget().await;
        }
    }

    fn admit(self: &Arc<Self>, incoming: Incoming) -> Option<(Connecting, Pending)> {
        let (peer, is_proven) = (incoming.remote_address().ip(), incoming.remote_address_validated());
        let verdict = self.admission.lock().arrive(Instant::now().into_std(), peer, is_proven);
        match verdict {
            Verdict::Admit => {
                let listener = Arc::clone(self);
                let pending = Pending { listener, peer };
                return Some((incoming.accept().ok()?, pending));
            }
            Verdict::ProveAddress => drop(incoming.retry()),
            Verdict::Refuse => {
                self.counters.count(Outcome::TurnedAway);
                incoming.refuse();
            }
        }
        None
    }

    async fn serve_connection(self: Arc<Self>, connecting: Connecting, pending: Pending, stop: CancellationToken) {
        // Before the handshake is done, so that its bytes count too.
        let Ok((connection, established)) = connecting.into_0rtt() else {
            return;
        };
        let mut has_asked = false;
        let opening = async {
            established.await;
            let request = Request::read(connection.clone()).await;
            let request = request.inspect_err(|error| debug!(peer = %pending.peer, ?error, "no WebTransport"));
            has_asked = request.is_ok();
            self.open(request.ok()?).await
        };
        let opened = tokio::select! {
            // Boxed, so that its memory is freed when the session is open.
            opened = timeout(TICKET_WITHIN, Box::pin(opening)) => opened.ok().flatten(),
            () = sent_too_much(&connection) => None,
            () = stop.cancelled() => return,
        };
        drop(pending);
        let Some((link, session)) = opened else {
            connection.close(0_u8.into(), b"");
            // Operators read `NoTicket` as a player at the wrong node, which Firefox's speculative connection is not.
            return match has_asked {
                true => self.counters.count(Outcome::NoTicket),
                false => self.counters.unused.inc(),
            };
        };
        self.counters.count(Outcome::Opened);
        link.run(session).await;
    }

    async fn open(&self, request: Request) -> Option<(Running, webtransport::Session)> {
        let ticket = request.ticket().and_then(|text| u128::from_str_radix(text, 16).ok());
        let socket = ticket.and_then(|ticket| self.admission.lock().redeem(Instant::now().into_std(), ticket));
        match socket.and_then(|socket| Running::attach(socket, request.datagrams(), &self.counters)) {
            Some(link) => Some((link, request.accept().await.ok()?)),
            None => {
                request.refuse().await;
                None
            }
        }
    }
}

/// The admission slot of a connection that has not presented a ticket yet. Dropping it frees the slot.
struct Pending {
    listener: Arc<Listener>,
    peer: IpAddr,
}

impl Drop for Pending {
    fn drop(&mut self) {
        self.listener.admission.lock().leave(self.peer);
    }
}

async fn sent_too_much(connection: &Connection) {
    while connection.stats().udp_rx.bytes <= BYTES_BEFORE_TICKET_MAX {
        sleep(BYTES_CHECKED_EVERY).await;
    }
}

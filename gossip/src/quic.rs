//! QUIC connections between nodes: one endpoint on one UDP port, dialling and accepting, up to the point where both ends know who the
//! other one is. What a connection is used for is decided elsewhere (`control.rs`, `data_link.rs`).
//!
//! The invariant: an [`Established`] connection is to a node of the same cluster name that holds the cluster's secret, or a certificate of
//! the operator's authority that names it. The dialler knows this only when the acceptor has sent a frame: in TLS 1.3 a dial succeeds
//! before the acceptor has seen the dialler's certificate, so success alone proves nothing.
//!
//! A dial has two steps: the handshake gives a [`Contact`], and the greeting (`greeting.rs`) tells the acceptor what the connection is for.

mod acknowledgements;
mod error;
pub(crate) mod greeting;
pub(crate) mod hello;
pub(crate) mod name;
pub(crate) mod tls;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use quinn::crypto::rustls::HandshakeData;
use quinn::{ConnectionError, Endpoint, EndpointConfig, IdleTimeout, TokioRuntime, TransportConfig, VarInt};
use quinn_proto::HashedConnectionIdGenerator;
use rookery_discovery::canonical;
use rustls_pki_types::CertificateDer;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::time::timeout;
use tracing::debug;

pub(crate) use self::error::{CloseCode, DialError};
use self::greeting::{DialBack, DialledBack, Greeting, Sight};
use self::hello::Hello;
use self::tls::{Credentials, Mistrust, Sort};
use crate::certificates::{self, Certificates};
use crate::collision::Begun;
use crate::error::StartError;
use crate::identity::{GENERATION_MAX, Identity, NodeId};
use crate::listen::Listen;
use crate::refusal::{Refusal, Refusals, RefusedPeer};
use crate::secret::Secret;
use crate::silence::Traffic;

/// How long a handshake may take. It takes 2 ms on loopback; quinn's own limit would be the idle timeout.
pub(crate) const DIAL_TIMEOUT: Duration = Duration::from_secs(2);

/// How long the application that embeds the mesh may take to decide whether to admit a peer.
pub(crate) const ADMIT_TIMEOUT: Duration = Duration::from_secs(2);

/// How long to wait for the dialler's greeting or the acceptor's welcome. It allows for the other end's admission check or dial-back.
const GREETING_TIMEOUT: Duration = DIAL_TIMEOUT.saturating_add(ADMIT_TIMEOUT);

/// Keep-alives only hold the mappings of NATs and firewalls open, the shortest of which last 30 s; `silence.rs` finds a broken connection.
/// The acceptor waits longer, so that one end sends them.
const IDLE_TIMEOUT_MS: u32 = 60_000;
const DIALLER_KEEP_ALIVE: Duration = Duration::from_secs(20);
const ACCEPTOR_KEEP_ALIVE: Duration = Duration::from_secs(25);

/// The round-trip time that QUIC assumes before it has measured one. With the default of 333 ms, losing the first packet costs a second.
const INITIAL_RTT: Duration = Duration::from_millis(50);

/// How many unidirectional streams a peer may have open at once on a control connection; further ones wait at the peer. A gossip message or
/// a request uses one stream briefly.
///
/// QUIC preallocates a slot in two tables for each allowed stream: limits of 1,024 and 256 took 45 kB per connection. Both limits plus a
/// few streams of our own stay below 224, which is what a table of 256 slots holds before it doubles.
const CONTROL_UNI_STREAMS_MAX: u32 = 16;
const CONTROL_BIDI_STREAMS_MAX: u32 = 192;

/// How many unidirectional streams a peer may have open on a data connection: one per channel, an initial one, and a few spare. Data
/// connections carry no requests with responses.
const DATA_UNI_STREAMS_MAX: u32 = 16;
const DATA_BIDI_STREAMS_MAX: u32 = 0;

/// The receive window of one stream: how many unread bytes a peer may send. It bounds what a peer can make this node buffer.
const STREAM_WINDOW: u32 = 4 << 20;
const RECEIVE_WINDOW: u32 = 16 << 20;

/// How many bytes this node may have in flight on one connection. All of them may queue in the receiver's socket, which the control and
/// data connections share.
///
/// With 4 MiB, two nodes that flooded each other answered a probe after 10 ms (p50) and 50 ms (p99). With 512 KiB it took 2 ms and 13 ms,
/// and throughput rose from 220 to 330 MB/s (on two busy cores). At a round trip of 10 ms this still allows 50 MB/s to each peer.
const SEND_WINDOW: u64 = 512 << 10;

/// How many incoming handshakes may wait to be accepted. The next two constants bound their bytes, each and in total. QUIC refuses anything
/// beyond; its defaults are 65,536, 10 MiB and 100 MiB.
const INCOMING_MAX: usize = 1_024;
const INCOMING_BYTES_MAX: u64 = 64 << 10;
const INCOMING_BYTES_TOTAL_MAX: u64 = 4 << 20;

/// The TLS alert by which a peer rejects a certificate as expired or not yet valid (RFC 8446, 6).
const ALERT_EXPIRED: u64 = 45;
const ALERT_UNKNOWN_AUTHORITY: u64 = 48;

/// How long an acceptor waits before closing a refused connection, so that the dialler can still read its hello message.
const HELLO_GRACE: Duration = Duration::from_millis(200);

/// The first byte of the welcome, the stream by which the accepting node confirms a connection.
const WELCOME: u8 = 1;

/// The version of the wire format on these connections. It is sent in the welcome, so that later versions can detect it.
const WIRE_VERSION: u8 = 1;

/// Which of the two connections to a peer this is. Bulk data on one shared connection delayed gossip by 300 ms, hence two.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    /// Gossip, probes and requests.
    Control,
    /// The connection that carries the message channels.
    Data,
}

impl Kind {
    pub(crate) const ALL: [Kind; 2] = [Kind::Control, Kind::Data];

    /// The name of its protocol in TLS (ALPN).
    pub(crate) fn protocol(self) -> &'static [u8] {
        match self {
            Kind::Control => b"rookery-control/2",
            Kind::Data => b"rookery-data/2",
        }
    }

    fn of(protocol: &[u8]) -> Option<Kind> {
        Kind::ALL.into_iter().find(|kind| kind.protocol() == protocol)
    }

    /// How many streams the peer may have open: `(unidirectional, bidirectional)`.
    fn streams_max(self) -> (VarInt, VarInt) {
        let (uni, bidi) = match self {
            Kind::Control => (CONTROL_UNI_STREAMS_MAX, CONTROL_BIDI_STREAMS_MAX),
            Kind::Data => (DATA_UNI_STREAMS_MAX, DATA_BIDI_STREAMS_MAX),
        };
        (VarInt::from_u32(uni), VarInt::from_u32(bidi))
    }
}

/// A connection to a node that has proved who it is.
#[derive(Debug, Clone)]
pub(crate) struct Established {
    pub(crate) connection: quinn::Connection,
    pub(crate) identity: Identity,
    pub(crate) kind: Kind,
    pub(crate) begun: Begun,
    /// The address at which the peer sees this node, and whether the peer only guessed its own.
    pub(crate) sight: Sight,
}

/// A handshake that has shown who is there. The dialler has not been let in yet, so dropping the contact has no effect.
#[derive(Debug)]
pub(crate) struct Contact {
    pub(crate) connection: quinn::Connection,
    pub(crate) identity: Identity,
    kind: Kind,
}

impl Contact {
    fn establish(self, begun: Begun, sight: Sight) -> Established {
        Established {
            connection: self.connection,
            identity: self.identity,
            kind: self.kind,
            begun,
            sight,
        }
    }
}

/// A peer that has dialled this node, by what it wants.
pub(crate) enum Caller {
    Joining(Established),
    /// The peer only asks to be dialled back. It does not want to keep this connection.
    Asking(Contact, DialBack),
}

/// The address at the other end of a connection.
pub(crate) fn remote(connection: &quinn::Connection) -> SocketAddr {
    canonical(connection.remote_address())
}

/// Reads the traffic counters by which `silence.rs` detects a broken connection. QUIC's pings are left out, as MTU probes may be lost.
pub(crate) fn traffic(connection: &quinn::Connection) -> Traffic {
    let stats = connection.stats();
    Traffic {
        sent: stats.frame_tx.stream + stats.frame_tx.datagram,
        acknowledged: stats.frame_rx.acks,
        rtt: stats.path.rtt,
    }
}

/// The accepting node's first stream, on which it confirms the connection to the dialler.
pub(crate) struct Welcome(quinn::SendStream);

impl Welcome {
    /// Opens the stream for the welcome. Call it before opening any other stream, because the dialler reads the first one as the welcome.
    /// Returns `None` if the dialler does not allow a stream in time; a Rookery node allows it immediately.
    pub(crate) async fn prepare(connection: &quinn::Connection) -> Option<Self> {
        let opening = timeout(DIAL_TIMEOUT, connection.open_uni()).await;
        Some(Self(opening.ok()?.ok()?))
    }

    /// Sends the welcome that tells the dialler it is admitted. Only then does its dial succeed.
    pub(crate) async fn let_in(self, quic: &Quic, established: &Established) {
        self.say(quic.sight(&established.connection)).await;
    }

    /// Answers a greeting.
    pub(crate) async fn say(mut self, reply: impl Serialize) {
        let mut bytes = vec![WELCOME, WIRE_VERSION];
        bytes.extend(greeting::write(&reply));
        // An error here is one of the connection, which the task that serves it notices. A dialler that does not read the welcome
        // will not be a peer.
        let _ = timeout(DIAL_TIMEOUT, self.0.write_all(&bytes)).await;
        let _ = self.0.finish();
    }
}

/// What a node needs to be accepted as a peer.
pub(crate) struct Trust<'a> {
    pub(crate) secret: &'a Secret,
    pub(crate) secret_next: Option<&'a Secret>,
    /// An operator's certificates, instead of those that are made from the secret.
    pub(crate) certificates: Option<Certificates>,
}

/// This node's QUIC endpoint, with the credentials that it needs to authenticate peers.
pub(crate) struct Quic {
    endpoint: Endpoint,
    /// The TLS credentials. They are replaced when the operator's certificate files change; a running handshake keeps the old ones.
    credentials: ArcSwap<Credentials>,
    control_transport: Arc<TransportConfig>,
    data_transport: Arc<TransportConfig>,
    cluster_name: String,
    local: Identity,
    /// The address in `local` is only a guess.
    is_guess: bool,
    bound: SocketAddr,
    /// The message by which this node identifies itself to peers when it uses operator-provided certificates.
    hello: Hello,
    refusals: Refusals,
}

impl Quic {
    pub(crate) fn new(
        listen: Listen,
        trust: Trust<'_>,
        cluster_name: &str,
        (local, is_guess): (Identity, bool),
        refusals: Refusals,
    ) -> Result<Self, StartError> {
        let credentials = match trust.certificates {
            Some(certificates) => Credentials::of_operator(certificates),
            None => Credentials::of_secret(trust.secret, trust.secret_next, cluster_name, &local)
                .map_err(StartError::Certificates)?,
        };
        let control_transport = Arc::new(transport_config(Kind::Control, DIALLER_KEEP_ALIVE));
        let data_transport = Arc::new(transport_config(Kind::Data, DIALLER_KEEP_ALIVE));
        let server = server_config(&credentials).map_err(StartError::Certificates)?;
        let config = endpoint_config(trust.secret, &local);
        let endpoint = listen
            .into_socket()
            .and_then(|socket| Endpoint::new_with_abstract_socket(config, Some(server), socket, Arc::new(TokioRuntime)))
            .map_err(StartError::Socket)?;
        let secrets = std::iter::once(trust.secret).chain(trust.secret_next);
        let secrets = secrets.map(Secret::fingerprint).collect();
        Ok(Self {
            bound: endpoint.local_addr().map_err(StartError::Socket)?,
            is_guess,
            endpoint,
            credentials: ArcSwap::from_pointee(credentials),
            control_transport,
            data_transport,
            cluster_name: cluster_name.to_owned(),
            hello: Hello::new(&local, cluster_name, secrets),
            local,
            refusals,
        })
    }

    /// Replaces the operator-provided certificates that this node presents and trusts. Existing connections stay open.
    pub(crate) fn replace(&self, certificates: Certificates) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
        let credentials = Credentials::of_operator(certificates);
        let server = server_config(&credentials)?;
        self.credentials.store(Arc::new(credentials));
        self.endpoint.set_server_config(Some(server));
        Ok(())
    }

    /// This node as its peers know it.
    pub(crate) fn local(&self) -> &Identity {
        &self.local
    }

    /// Whether an address is this node's socket itself, and not a NAT's in front of it. Only the machine's own addresses can be bound.
    pub(crate) fn is_own(&self, addr: SocketAddr) -> bool {
        addr.port() == self.bound.port() && std::net::UdpSocket::bind((addr.ip(), 0)).is_ok()
    }

    /// Builds the address report for the peer: its address as seen from here, and whether this node's advertised address is a guess.
    fn sight(&self, connection: &quinn::Connection) -> Sight {
        Sight {
            you_at: remote(connection),
            is_guess: self.is_guess,
        }
    }

    /// Waits for the next incoming connection. `None` once the endpoint is closed.
    pub(crate) async fn incoming(&self) -> Option<quinn::Incoming> {
        self.endpoint.accept().await
    }

    /// Closes everything, telling the peers that we leave.
    pub(crate) fn close(&self) {
        self.endpoint.close(CloseCode::Leaving.wire(), b"leaving");
    }

    /// Waits until all connections have sent their close frames.
    pub(crate) async fn drained(&self) {
        self.endpoint.wait_idle().await;
    }

    /// Dials `addr`, completes the handshake and identifies the node there. It sends no greeting yet.
    pub(crate) async fn contact(&self, addr: SocketAddr, kind: Kind) -> Result<Contact, DialError> {
        let bound = canonical(self.bound);
        if bound.is_ipv4() != addr.is_ipv4() && !(bound.is_ipv6() && bound.ip().is_unspecified()) {
            return Err(DialError::Family(bound));
        }
        match timeout(DIAL_TIMEOUT, self.contact_unbounded(addr, kind)).await {
            Ok(contact) => contact,
            Err(_) if bound.ip().is_loopback() && !addr.ip().is_loopback() => Err(DialError::FromLoopback(bound)),
            Err(_) => Err(DialError::TimedOut),
        }
    }

    async fn contact_unbounded(&self, addr: SocketAddr, kind: Kind) -> Result<Contact, DialError> {
        let failed = |error: &dyn std::fmt::Display| DialError::Failed(error.to_string());
        let credentials = self.credentials.load_full();
        let (crypto, slot) = credentials.client_config(kind).map_err(|error| failed(&error))?;
        let mut config = quinn::ClientConfig::new(Arc::new(crypto));
        config.transport_config(match kind {
            Kind::Control => self.control_transport.clone(),
            Kind::Data => self.data_transport.clone(),
        });
        let connecting = self
            .endpoint
            .connect_with(config, addr, &credentials.server_name())
            .map_err(|error| failed(&error))?;
        let connection = match connecting.await {
            Ok(connection) => connection,
            Err(error) => {
                let mistrust = slot.lock().expect("nothing panics under this lock").take();
                return Err(match mistrust {
                    Some(mistrust) => self.mistrusted(&credentials, addr, mistrust),
                    None => self.ended(&credentials, addr, error),
                });
            }
        };
        let identity = match self.identify(&credentials, &connection).await {
            Ok(identity) => identity,
            Err(DialError::Refused(refusal)) => {
                self.refusals.note(addr, &refusal);
                match refusal {
                    // The acceptor comes to the same conclusion and closes; when we closed first it might not get to say so in its log.
                    Refusal::ClusterName { .. } | Refusal::Secret { .. } => drop(connection.closed().await),
                    _ => CloseCode::NotBelieved.close(&connection),
                }
                return Err(DialError::Refused(refusal));
            }
            Err(error) => {
                let reason = connection.close_reason();
                return Err(reason.map_or(error, |reason| self.ended(&credentials, addr, reason)));
            }
        };
        if identity.peer.life() == self.local.peer.life() {
            CloseCode::Ourselves.close(&connection);
            return Err(DialError::Ourselves);
        }
        Ok(Contact {
            connection,
            identity,
            kind,
        })
    }

    /// Asks the contacted peer to admit this node, and waits for its welcome.
    pub(crate) async fn join(&self, contact: Contact) -> Result<Established, DialError> {
        let sight = self
            .greet(&contact, &Greeting::Join(self.sight(&contact.connection)))
            .await?;
        Ok(contact.establish(Begun::ByUs, sight))
    }

    /// Tells the peer why it is not admitted.
    pub(crate) async fn turn_down(&self, contact: Contact, why: String) -> DialError {
        let node = contact.identity.peer.node.clone();
        // The peer closes the connection when it has read this.
        let _ = self.greet::<()>(&contact, &Greeting::Refuse(why.clone())).await;
        let refusal = Refusal::NotAdmitted { node, why };
        self.refusals.note(remote(&contact.connection), &refusal);
        DialError::Refused(refusal)
    }

    /// Closes the connection of a peer that is not admitted, and tells it why.
    pub(crate) fn expel(&self, connection: &quinn::Connection, node: &NodeId, why: String) {
        connection.close(CloseCode::NotAdmitted.wire(), greeting::printable(&why).as_bytes());
        let node = node.clone();
        self.refusals
            .note(remote(connection), &Refusal::NotAdmitted { node, why });
    }

    /// Returns and records the refusal, if the peer closed the connection because it does not admit this node.
    pub(crate) fn expelled(&self, by: SocketAddr, error: &ConnectionError) -> Option<Refusal> {
        let ConnectionError::ApplicationClosed(close) = error else {
            return None;
        };
        (CloseCode::of(error) == Some(CloseCode::NotAdmitted)).then(|| {
            let why = greeting::printable(&String::from_utf8_lossy(&close.reason));
            let refusal = Refusal::NotAdmittedThere { why };
            self.refusals.note(by, &refusal);
            refusal
        })
    }

    /// Asks the peer to dial this node at `at`, and returns what the peer found there.
    pub(crate) async fn ask_to_dial_back(&self, contact: Contact, at: DialBack) -> Result<DialledBack, DialError> {
        match self.greet(&contact, &Greeting::DialBack(at)).await? {
            DialledBack::Failed(why) => Ok(DialledBack::Failed(greeting::printable(&why))),
            found => Ok(found),
        }
    }

    /// Says a greeting, and returns the reply in the peer's welcome.
    async fn greet<R: DeserializeOwned>(&self, contact: &Contact, greeting: &Greeting) -> Result<R, DialError> {
        let connection = &contact.connection;
        let exchange = async {
            let mut stream = connection.open_uni().await.ok()?;
            stream.write_all(&greeting::write(greeting)).await.ok()?;
            stream.finish().ok()?;
            let mut stream = connection.accept_uni().await.ok()?;
            stream.read_to_end(greeting::LEN_MAX).await.ok()
        };
        let welcome = timeout(GREETING_TIMEOUT, exchange)
            .await
            .map_err(|_| DialError::TimedOut)?;
        if let (None, Some(reason)) = (&welcome, connection.close_reason()) {
            return Err(self.ended(&self.credentials.load(), remote(connection), reason));
        }
        if let Some([WELCOME, _version, reply @ ..]) = welcome.as_deref()
            && let Some(reply) = greeting::read(reply)
        {
            return Ok(reply);
        }
        CloseCode::Malformed.close(connection);
        Err(DialError::Failed("the peer did not say welcome".into()))
    }

    /// The peers that were refused recently.
    pub(crate) fn refused(&self) -> Vec<RefusedPeer> {
        self.refusals.list()
    }

    /// Records that a peer was refused because this node already has `max` peers.
    pub(crate) fn note_crowded(&self, established: &Established, max: usize) {
        let refusal = Refusal::Crowded {
            node: established.identity.peer.node.clone(),
            max,
        };
        self.refusals.note(remote(&established.connection), &refusal);
    }

    /// Records that a peer sent malformed data on a connection.
    pub(crate) fn note_malformed(&self, connection: &quinn::Connection, node: &NodeId, why: String) {
        let refusal = Refusal::Malformed {
            node: node.clone(),
            why,
        };
        self.refusals.note(remote(connection), &refusal);
    }

    fn mistrusted(&self, credentials: &Credentials, addr: SocketAddr, mistrust: Mistrust) -> DialError {
        let ours = credentials.fingerprint().to_owned();
        let refusal = match (mistrust, credentials.sort()) {
            (Mistrust::OtherAuthority { theirs }, Sort::Secret) => Refusal::Secret { ours, theirs },
            (Mistrust::OtherAuthority { theirs }, Sort::Operator) => Refusal::Authority { ours, theirs },
            (Mistrust::OtherSort { theirs }, sort) => Refusal::Sort {
                ours: (sort, ours),
                theirs,
            },
            (Mistrust::Stranger, _) => Refusal::Certificate { from: addr },
            (Mistrust::Unfit { why }, _) => Refusal::Unfit { why, from: addr },
        };
        self.refusals.note(addr, &refusal);
        DialError::Refused(refusal)
    }

    /// Translates the close of an outgoing connection into a `DialError`, and records any refusal. The acceptor may reject our certificate
    /// after the handshake has already succeeded on our side.
    fn ended(&self, credentials: &Credentials, by: SocketAddr, error: ConnectionError) -> DialError {
        if let Some(refusal) = self.expelled(by, &error) {
            return DialError::Refused(refusal);
        }
        let alert = match &error {
            ConnectionError::ConnectionClosed(close) => tls_alert(close.error_code.into()),
            _ => None,
        };
        let why = match (credentials.sort(), alert) {
            (Sort::Operator, Some(ALERT_EXPIRED)) => "it has expired or is not valid yet".to_owned(),
            (Sort::Operator, Some(ALERT_UNKNOWN_AUTHORITY)) => {
                format!("its authority {} is not believed there", credentials.fingerprint())
            }
            (Sort::Operator | Sort::Secret, _) => return error.into(),
        };
        let refusal = Refusal::Ours { why, by };
        self.refusals.note(by, &refusal);
        DialError::Refused(refusal)
    }

    /// Completes the handshake of an incoming connection. Returns `None` if that fails, after recording the failure. On success the caller
    /// must still send the welcome or close the connection.
    pub(crate) async fn accept(&self, incoming: quinn::Incoming) -> Option<Caller> {
        let from = canonical(incoming.remote_address());
        match timeout(DIAL_TIMEOUT, self.accept_unbounded(incoming)).await {
            Ok(Ok(contact)) => self.hear_greeting(contact).await,
            Ok(Err(Some(refusal))) => {
                self.refusals.note(from, &refusal);
                None
            }
            Ok(Err(None)) => None,
            Err(_) => {
                debug!(peer_addr = %from, "a handshake was not completed in time");
                None
            }
        }
    }

    /// Reads the dialler's greeting to learn what it wants. `None` if the greeting is a refusal, malformed or missing, as from a dialler
    /// that only checked who is here.
    async fn hear_greeting(&self, contact: Contact) -> Option<Caller> {
        let connection = &contact.connection;
        let heard = async {
            connection
                .accept_uni()
                .await
                .ok()?
                .read_to_end(greeting::LEN_MAX)
                .await
                .ok()
        };
        let bytes = timeout(GREETING_TIMEOUT, heard).await.ok()??;
        match greeting::read(&bytes) {
            Some(Greeting::Join(sight)) => return Some(Caller::Joining(contact.establish(Begun::ByThem, sight))),
            Some(Greeting::DialBack(at)) => return Some(Caller::Asking(contact, at)),
            Some(Greeting::Refuse(why)) => {
                let why = greeting::printable(&why);
                self.refusals
                    .note(remote(connection), &Refusal::NotAdmittedThere { why });
                CloseCode::Gone.close(connection);
            }
            None => CloseCode::Malformed.close(connection),
        }
        None
    }

    async fn accept_unbounded(&self, incoming: quinn::Incoming) -> Result<Contact, Option<Refusal>> {
        let from = canonical(incoming.remote_address());
        let credentials = self.credentials.load_full();
        let mut connecting = incoming
            .accept()
            .map_err(|error| self.turned_away(&credentials, from, None, &error))?;
        let mut server_name = None;
        let mut kind = None;
        let handshake = connecting
            .handshake_data()
            .await
            .map_err(|error| self.turned_away(&credentials, from, None, &error))?;
        if let Ok(data) = handshake.downcast::<HandshakeData>() {
            kind = data.protocol.as_deref().and_then(Kind::of);
            server_name = data.server_name;
        }
        let connection = connecting
            .await
            .map_err(|error| self.turned_away(&credentials, from, server_name.as_deref(), &error))?;
        let identity = match self.identify(&credentials, &connection).await {
            Ok(identity) => identity,
            Err(DialError::Refused(refusal)) => {
                let code = match refusal {
                    Refusal::ClusterName { .. } | Refusal::Certificate { .. } => CloseCode::OtherCluster,
                    _ => CloseCode::NotBelieved,
                };
                if credentials.sort() == Sort::Operator {
                    // A connection that is closed drops what it has not sent yet, and the dialler is to hear our hello and judge it too.
                    let _ = timeout(HELLO_GRACE, connection.closed()).await;
                }
                code.close(&connection);
                return Err(Some(refusal));
            }
            Err(error) => {
                debug!(peer_addr = %from, %error, "a peer did not say who it is");
                CloseCode::Malformed.close(&connection);
                return Err(None);
            }
        };
        let Some(kind) = kind else {
            CloseCode::Malformed.close(&connection);
            return Err(None);
        };
        if identity.peer.life() == self.local.peer.life() {
            CloseCode::Ourselves.close(&connection);
            return Err(None);
        }
        let (uni, bidi) = kind.streams_max();
        connection.set_max_concurrent_uni_streams(uni);
        connection.set_max_concurrent_bi_streams(bidi);
        Ok(Contact {
            connection,
            identity,
            kind,
        })
    }

    /// Works out why an incoming handshake failed. `None` if the network was at fault.
    fn turned_away(
        &self,
        credentials: &Credentials,
        from: SocketAddr,
        server_name: Option<&str>,
        error: &ConnectionError,
    ) -> Option<Refusal> {
        let (by_them, alert) = match error {
            ConnectionError::TransportError(error) => (false, tls_alert(error.code.into())),
            ConnectionError::ConnectionClosed(close) => (true, tls_alert(close.error_code.into())),
            // The dialler closed the connection because it does not accept this node's certificate.
            ConnectionError::ApplicationClosed(_) => (true, None),
            _ => (true, None),
        };
        let Some(alert) = alert else {
            debug!(peer_addr = %from, %error, "a handshake was not completed");
            return None;
        };
        let (sort, ours) = (credentials.sort(), credentials.fingerprint().to_owned());
        Some(match server_name.and_then(tls::authority_in) {
            Some((theirs_sort, theirs)) if theirs_sort != sort => Refusal::Sort {
                ours: (sort, ours),
                theirs: theirs.to_owned(),
            },
            Some((Sort::Secret, theirs)) if !credentials.believes(theirs) => Refusal::Secret {
                ours,
                theirs: theirs.to_owned(),
            },
            Some((Sort::Operator, theirs)) if !credentials.believes(theirs) => Refusal::Authority {
                ours,
                theirs: theirs.to_owned(),
            },
            Some((Sort::Operator, _)) => match (by_them, alert) {
                (false, ALERT_EXPIRED) => Refusal::Unfit {
                    why: "it has expired or is not valid yet".to_owned(),
                    from,
                },
                (true, ALERT_EXPIRED) => Refusal::Ours {
                    why: "it has expired or is not valid yet".to_owned(),
                    by: from,
                },
                (true, ALERT_UNKNOWN_AUTHORITY) => Refusal::Ours {
                    why: format!("its authority {ours} is not believed there"),
                    by: from,
                },
                _ => Refusal::Certificate { from },
            },
            Some((Sort::Secret, _)) | None => Refusal::Certificate { from },
        })
    }

    /// Identifies the peer of a connection whose certificate has been verified. The identity comes from the certificate itself or, with
    /// operator-provided certificates, from the peer's hello message. The caller must apply a timeout.
    async fn identify(&self, credentials: &Credentials, connection: &quinn::Connection) -> Result<Identity, DialError> {
        let from = remote(connection);
        let stranger = || DialError::Refused(Refusal::Certificate { from });
        let chain = connection
            .peer_identity()
            .and_then(|chain| chain.downcast::<Vec<CertificateDer<'static>>>().ok());
        let leaf = chain.as_deref().and_then(|chain| chain.first()).ok_or_else(stranger)?;
        let (identity, cluster_name) = match credentials.sort() {
            Sort::Secret => tls::identify(leaf).ok_or_else(stranger)?,
            Sort::Operator => {
                let hello = hello::exchange(connection, &self.hello).await?;
                let identity = hello
                    .identity()
                    .ok_or_else(|| DialError::Failed("the peer's hello makes no sense".into()))?;
                if !certificates::names(leaf, &identity.peer.node) {
                    let node = identity.peer.node;
                    return Err(DialError::Refused(Refusal::Node { node, from }));
                }
                // It would be let in, and the players' tokens that it signs would not.
                let shares_secret = hello.secrets.iter().any(|theirs| self.hello.secrets.contains(theirs));
                if !shares_secret {
                    return Err(DialError::Refused(Refusal::Secret {
                        ours: self.hello.secrets[0].clone(),
                        theirs: hello.secrets.first().cloned().unwrap_or_else(|| "none".to_owned()),
                    }));
                }
                (identity, hello.cluster)
            }
        };
        if cluster_name != self.cluster_name {
            return Err(DialError::Refused(Refusal::ClusterName {
                ours: self.cluster_name.clone(),
                theirs: cluster_name,
            }));
        }
        if identity.peer.generation > GENERATION_MAX {
            return Err(DialError::Refused(Refusal::Generation {
                node: identity.peer.node,
                generation: identity.peer.generation,
            }));
        }
        Ok(identity)
    }
}

/// Extracts the TLS alert from a QUIC error code, if the code carries one (RFC 9001, 4.8).
fn tls_alert(code: u64) -> Option<u64> {
    (0x100..0x200).contains(&code).then(|| code - 0x100)
}

fn server_config(credentials: &Credentials) -> Result<quinn::ServerConfig, Box<dyn std::error::Error + Send + Sync>> {
    let mut server = quinn::ServerConfig::with_crypto(Arc::new(credentials.server_config()?));
    // An acceptor learns the kind during the handshake, and then allows what a control connection needs beyond this.
    server
        .transport_config(Arc::new(transport_config(Kind::Data, ACCEPTOR_KEEP_ALIVE)))
        .migration(false)
        // Handshakes are taken up or turned away at once (`handshake_limiter.rs`), so what waits for that is little.
        .max_incoming(INCOMING_MAX)
        .incoming_buffer_size(INCOMING_BYTES_MAX)
        .incoming_buffer_size_total(INCOMING_BYTES_TOTAL_MAX);
    Ok(server)
}

fn transport_config(kind: Kind, keep_alive: Duration) -> TransportConfig {
    let (uni, bidi) = kind.streams_max();
    let mut config = TransportConfig::default();
    config
        .max_idle_timeout(Some(IdleTimeout::from(VarInt::from_u32(IDLE_TIMEOUT_MS))))
        .keep_alive_interval(Some(keep_alive))
        .initial_rtt(INITIAL_RTT)
        .max_concurrent_uni_streams(uni)
        .max_concurrent_bidi_streams(bidi)
        .stream_receive_window(VarInt::from_u32(STREAM_WINDOW))
        .receive_window(VarInt::from_u32(RECEIVE_WINDOW))
        .send_window(SEND_WINDOW);
    acknowledgements::ride_along(&mut config);
    config
}

/// Builds the endpoint's configuration, with stateless-reset and connection-id keys that depend only on the secret and the node's name. A
/// restarted node thus recognises the connections of its previous run and resets them. Peers then notice the restart in 22 ms instead of
/// waiting for a timeout.
fn endpoint_config(secret: &Secret, local: &Identity) -> EndpointConfig {
    let reset_key = secret.derive_key(&format!("stateless reset {}", local.peer.node));
    let id_key = secret.derive_key(&format!("connection id {}", local.peer.node));
    let id_key = u64::from_le_bytes(*id_key.first_chunk().expect("a key has 32 bytes"));
    let mut config = EndpointConfig::new(Arc::new(ring::hmac::Key::new(ring::hmac::HMAC_SHA256, &reset_key)));
    config.cid_generator(move || Box::new(HashedConnectionIdGenerator::from_key(id_key)));
    config
}

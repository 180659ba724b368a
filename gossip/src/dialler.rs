//! Reaches a peer at one of its addresses (from `address_book.rs`), and dials back a peer that wants its own address tested. It only
//! performs handshakes: `control.rs` and `data_link.rs` turn them into connections.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::time::{Instant, sleep, timeout};

use crate::address_book::AddressBook;
use crate::discovery::Target;
use crate::discovery::dns::Resolver;
use crate::examine::EXAMINER_GENERATION;
use crate::identity::{Life, Peer};
use crate::quic::greeting::{DialBack, DialledBack};
use crate::quic::{self, Contact, DIAL_TIMEOUT, DialError, Kind, Quic, Welcome};

/// How long a dial runs before the next address is tried in parallel, as in Happy Eyeballs (RFC 8305). It is shortened if needed, so that
/// all start within `ALL_BEGUN_WITHIN`.
const HEAD_START: Duration = Duration::from_millis(250);
const ALL_BEGUN_WITHIN: Duration = Duration::from_secs(1);

/// The timeout for reaching a peer at any of its addresses. It is slightly below the dial timeout, so that the failure is recorded before a
/// data connection's dial gives up.
const FIND_TIMEOUT: Duration = DIAL_TIMEOUT.saturating_sub(Duration::from_millis(50));

/// The timeout for dialling a peer back, including the DNS look-up. The requester waits a second longer.
const DIAL_BACK_TIMEOUT: Duration = Duration::from_secs(3);

/// The most addresses of a name that are dialled back.
const DIAL_BACKS_MAX: usize = 4;

pub(crate) struct Dialler {
    quic: Arc<Quic>,
    resolver: Resolver,
    book: Mutex<AddressBook>,
    started_at: Instant,
}

impl Dialler {
    pub(crate) fn new(quic: Arc<Quic>, resolver: Resolver, started_at: Instant) -> Self {
        Self {
            quic,
            resolver,
            book: Mutex::default(),
            started_at,
        }
    }

    pub(crate) fn book(&self) -> MutexGuard<'_, AddressBook> {
        self.book.lock().expect("nothing panics under this lock")
    }

    /// The first contact with the life's node, in whichever life it is now.
    pub(crate) async fn find(&self, life: &Life, kind: Kind) -> Result<Contact, DialError> {
        let ways = self.book().ways(life);
        let found = timeout(FIND_TIMEOUT, self.race(life, &ways, kind)).await;
        let found = found.unwrap_or(Err(DialError::TimedOut));
        found.inspect_err(|error| self.note_failure(life, &ways, error))
    }

    /// Records a failed dial to a peer, which starts its backoff.
    pub(crate) fn note_failure(&self, life: &Life, ways: &[SocketAddr], error: &DialError) {
        let at = ways.first().map(|addr| format!("at {addr}, ")).unwrap_or_default();
        let (why, jitter) = (format!("{at}{}", error.explained()), rand::random_range(0.8..1.2));
        self.book().failed(self.started_at.elapsed(), life, why, jitter);
    }

    async fn race(&self, life: &Life, ways: &[SocketAddr], kind: Kind) -> Result<Contact, DialError> {
        let head_start = HEAD_START.min(ALL_BEGUN_WITHIN / ways.len().max(1) as u32);
        let (mut waiting, mut under_way, mut first_error) = (ways.iter(), FuturesUnordered::new(), None);
        loop {
            under_way.extend(waiting.next().map(|addr| self.quic.contact(*addr, kind)));
            let ended = tokio::select! {
                ended = under_way.next() => ended,
                () = sleep(head_start), if waiting.len() > 0 => continue,
            };
            let error = match ended {
                Some(Ok(contact)) if is_node(&contact, life) => return Ok(contact),
                Some(Ok(contact)) => DialError::Failed(format!("node {} answers", contact.identity.peer.node)),
                Some(Err(error)) => error,
                None => {
                    return Err(first_error.unwrap_or_else(|| DialError::Failed("another node has its address".into())));
                }
            };
            first_error.get_or_insert(error);
        }
    }

    /// Asks a peer to dial this node back at `at`, and returns its result. `None` if the peer could not be asked.
    pub(crate) async fn ask_to_dial_back(&self, peer: &Life, at: DialBack) -> Option<DialledBack> {
        let contact = self.find(peer, Kind::Control).await.ok()?;
        self.quic.ask_to_dial_back(contact, at).await.ok()
    }

    /// Dials a peer back at the address that it asked for, and reports to it what answered there.
    pub(crate) async fn dial_back(&self, asker: Contact, mut at: DialBack) {
        let Some(welcome) = Welcome::prepare(&asker.connection).await else {
            return;
        };
        if at.addr.ip().is_unspecified() {
            let port = at.addr.port();
            at.addr = quic::remote(&asker.connection);
            at.addr.set_port(port);
        }
        let mut found = None;
        let _ = timeout(DIAL_BACK_TIMEOUT, self.look_for(&asker.identity.peer, &at, &mut found)).await;
        let found = found.unwrap_or_else(|| DialledBack::Failed(DialError::TimedOut.to_string()));
        welcome.say(found).await;
        // Closing would drop what has not been sent yet.
        let _ = timeout(DIAL_TIMEOUT, asker.connection.closed()).await;
    }

    /// Dials the requester's addresses, and leaves the most informative result in `found`. The addresses that its name resolves to here
    /// take precedence over the one that the requester resolved.
    async fn look_for(&self, asker: &Peer, at: &DialBack, found: &mut Option<DialledBack>) {
        let named = async {
            let name = at.name.as_deref().and_then(Target::parse)?;
            self.resolver.look_up(&name).await.ok()
        };
        let mut ways = timeout(DIAL_BACK_TIMEOUT - DIAL_TIMEOUT, named)
            .await
            .ok()
            .flatten()
            .unwrap_or_default();
        ways.truncate(DIAL_BACKS_MAX);
        let own = (!ways.contains(&at.addr)).then_some(at.addr);
        let mut looks: FuturesUnordered<_> = ways.iter().chain(&own).map(|addr| self.look(asker, *addr)).collect();
        while let Some((addr, result)) = looks.next().await {
            let is_named = ways.is_empty() || ways.contains(&addr);
            if matches!(result, DialledBack::Reached(_)) {
                *found = Some(result);
                return;
            } else if is_named && matches!(found, None | Some(DialledBack::Failed(_))) {
                *found = Some(result);
            }
        }
    }

    async fn look(&self, asker: &Peer, addr: SocketAddr) -> (SocketAddr, DialledBack) {
        let is_asker =
            |peer: &Peer| peer.node == asker.node && [EXAMINER_GENERATION, peer.generation].contains(&asker.generation);
        let found = match self.quic.contact(addr, Kind::Control).await {
            Ok(contact) if is_asker(&contact.identity.peer) => DialledBack::Reached(addr),
            Ok(contact) => DialledBack::Other(addr, contact.identity.peer.node),
            Err(DialError::Ourselves) => DialledBack::Other(addr, self.quic.local().peer.node.clone()),
            Err(error @ (DialError::Family(_) | DialError::FromLoopback(_))) => {
                DialledBack::Failed(error.to_string().replace("this node", "that node"))
            }
            Err(error) => DialledBack::Failed(error.to_string()),
        };
        (addr, found)
    }
}

fn is_node(contact: &Contact, life: &Life) -> bool {
    let peer = &contact.identity.peer;
    peer.node == life.node && peer.generation != EXAMINER_GENERATION
}

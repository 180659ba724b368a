//! Manages control connections: one to each peer, for gossip, pings, probes and requests. It dials, asks the application to admit peers,
//! keeps one of two simultaneous connections (`collision.rs`), and tells the membership task who is connected.
//!
//! It does not know who is a member, and guarantees no ordering: ordered messages go through `data_link.rs`.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::net::{Ipv6Addr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use bytes::Bytes;
use quinn::{Connection, ConnectionError, ReadToEndError, RecvStream, SendDatagramError, SendStream, VarInt};
use rand::seq::IteratorRandom;
use tokio::runtime::Handle;
use tokio::sync::{Notify, OwnedSemaphorePermit, mpsc};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tracing::{debug, warn};

use crate::address_book::BACKOFF_MIN;
use crate::budget::{Budget, Budgets, NotRead};
use crate::collision::{self, Begun, Present, Ruling};
use crate::dial_limiter::DialLimiter;
use crate::dialler::Dialler;
use crate::error::RequestError;
use crate::examine::EXAMINER_GENERATION;
use crate::identity::{Identity, Life, NodeId, Peer};
use crate::inbound::Inbound;
use crate::latest_lives::LatestLives;
use crate::quic::{self, ADMIT_TIMEOUT, CloseCode, Contact, DialError, Established, Kind, Quic, Welcome};
use crate::silence::Traffic;
use crate::stats::Counters;
use crate::suspicion::Time;
use crate::view::Parting;

/// The capacity of each peer's outgoing gossip queue. When full, it drops the oldest message, as old gossip only delays new gossip.
const GOSSIP_QUEUE_LEN: usize = 16;

/// The maximum size of a gossip message. The library stays within 64 KiB except for its digest, which grows by 55 bytes per node.
const GOSSIP_LEN_MAX: usize = 1 << 20;

/// How long a stream with a gossip message or a probe may take.
const STREAM_TIMEOUT: Duration = Duration::from_secs(5);

/// How long a replaced connection stays open, so that its work in progress can finish.
const REPLACED_GRACE: Duration = Duration::from_secs(1);

/// The most outgoing control handshakes in progress at once. An unanswered one frees its slot after `DIAL_PATIENCE`. A new node dials all
/// members, and discovery may add hundreds of addresses that all drop packets. Four such dials block the others for 250 ms, so sixteen
/// start per second, picked at random. With sixteen at once, a hundred nodes on half a processor kept timing out and never formed one
/// cluster.
const DIALS_AT_ONCE: usize = 4;
const DIAL_PATIENCE: Duration = Duration::from_millis(250);

/// How long a node that probes on another's behalf waits before reporting that the target is silent so far. It keeps probing until
/// `HELPER_TIMEOUT`, the end of the requester's round in either profile.
const NACK_AFTER: Duration = Duration::from_millis(400);
const HELPER_TIMEOUT: Duration = Duration::from_millis(1000);

/// The pause between two attempts of a probe, when an attempt fails immediately.
pub(crate) const PROBE_PAUSE: Duration = Duration::from_millis(100);

/// The first byte of a stream or datagram that carries gossip. The other `TAG_` constants mark the other kinds.
const TAG_GOSSIP: u8 = 2;
const TAG_REQUEST: u8 = 3;
const TAG_PROBE: u8 = 4;
const TAG_PROBE_FOR: u8 = 5;
const TAG_FORGET: u8 = 6;
/// The first byte of a ping datagram, whose only answer is QUIC's acknowledgement. The second byte says for how many tenths of a second the
/// receiver should be alert (ping all members at a high rate).
const TAG_PING: u8 = 7;

/// The positive answer to a direct or indirect probe. A node probing on another's behalf may send `SILENT` first and `ALIVE` later.
const ALIVE: u8 = 1;
const SILENT: u8 = 0;

/// The timeout for receiving a request; `ANSWER_TIMEOUT` is for delivering its answer. 4 MiB in that time is a tenth of what the slowest
/// link between two nodes should carry. Requesters give up much sooner.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);
const ANSWER_TIMEOUT: Duration = Duration::from_secs(15);

/// The stream error code for a request that is too long. Such codes let the requester tell a refusal from a broken connection.
const STOP_TOO_LONG: VarInt = VarInt::from_u32(1);
const STOP_NO_ROOM: VarInt = VarInt::from_u32(2);
const STOP_TOO_SLOW: VarInt = VarInt::from_u32(3);
/// The stream error code for a request of a kind that this node does not know. `STOP_FAILED` means that handling it failed.
const STOP_UNKNOWN: VarInt = VarInt::from_u32(4);
const STOP_FAILED: VarInt = VarInt::from_u32(5);

/// A received gossip message: its sender's [`handle`], its bytes, and the permit that counts it against the sender's queue quota.
pub(crate) type ReceivedGossip = (SocketAddr, Bytes, OwnedSemaphorePermit);

/// An event that the control connections report to the membership task.
#[derive(Debug)]
pub(crate) enum Event {
    Connected(Established),
    Disconnected {
        life: Life,
        parting: Parting,
        /// The addresses known to belong to the disconnected peer.
        addrs: Vec<SocketAddr>,
    },
    /// A dial to a known peer has failed.
    DialFailed,
    /// A peer is alert (pinging all members at a high rate), and asks this node to be so for this long.
    Alert(Life, Duration),
    /// The peer was seen on a data connection.
    Seen(Life),
    /// An operator asked, through another node, to remove this departed peer from all member lists.
    Forget(Life),
    /// A newer process has the name of this node.
    Superseded {
        by_generation: Option<u64>,
    },
}

/// The parts of the mesh that control connections depend on.
pub(crate) struct ControlContext {
    pub(crate) quic: Arc<Quic>,
    pub(crate) dialler: Arc<Dialler>,
    pub(crate) counters: Arc<Counters>,
    pub(crate) inbound: Arc<dyn Inbound>,
    pub(crate) events: mpsc::Sender<Event>,
    pub(crate) gossip_inbox: mpsc::Sender<ReceivedGossip>,
    pub(crate) message_bytes_max: usize,
    /// How many peers may be connected.
    pub(crate) peers_max: usize,
    pub(crate) started_at: Instant,
    pub(crate) runtime: Handle,
    pub(crate) tracker: TaskTracker,
    pub(crate) stop: CancellationToken,
}

pub(crate) struct Control {
    context: ControlContext,
    table: Mutex<Table>,
    budgets: Budgets,
    /// Notified when somebody has connected or a dial has ended.
    changed: Notify,
    dial_limiter: Arc<DialLimiter>,
}

/// The target of a dial: an address, or a specific node process at any of its addresses.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Aim {
    /// Any node that answers at this address, as for a seed.
    Address(SocketAddr),
    Life(Life),
}

/// The table of active control connections and dials in progress. Lock it before the address book.
#[derive(Default)]
struct Table {
    active: BTreeMap<NodeId, Active>,
    by_handle: BTreeMap<SocketAddr, NodeId>,
    dialling: BTreeSet<Aim>,
    /// The peers with which a greeting (the step after the TLS handshake) is in progress. Only one per peer is allowed, or each end might
    /// keep a different connection.
    greeting: BTreeSet<Aim>,
    latest_lives: LatestLives,
}

struct Active {
    identity: Identity,
    connection: Connection,
    begun: Begun,
    since: Instant,
    gossip: Arc<GossipQueue>,
}

#[derive(Default)]
struct GossipQueue {
    messages: Mutex<VecDeque<Bytes>>,
    ready: Notify,
}

/// A snapshot of one control connection's id and traffic counters.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Connected {
    pub(crate) number: usize,
    pub(crate) traffic: Traffic,
}

/// Returns the synthetic address by which the gossip library knows a connected node. The library identifies nodes by their advertised
/// address, which may be the same for all. A handle has port 0, so it never clashes with an advertised address.
pub(crate) fn handle(node: &NodeId) -> SocketAddr {
    let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(node);
    (Ipv6Addr::from_bits(hash.into()), 0).into()
}

impl Control {
    pub(crate) fn new(context: ControlContext) -> Arc<Self> {
        Arc::new(Self {
            budgets: Budgets::new(context.message_bytes_max),
            context,
            table: Mutex::default(),
            changed: Notify::new(),
            dial_limiter: DialLimiter::new(DIALS_AT_ONCE, DIAL_PATIENCE),
        })
    }

    fn table(&self) -> MutexGuard<'_, Table> {
        self.table.lock().expect("nothing panics under this lock")
    }

    /// Returns a snapshot of each connected peer's control connection.
    pub(crate) fn connected(&self) -> BTreeMap<Life, Connected> {
        let table = self.table();
        let connected = table.active.values().map(|active| {
            let connected = Connected {
                number: active.connection.stable_id(),
                traffic: quic::traffic(&active.connection),
            };
            (active.identity.peer.life(), connected)
        });
        connected.collect()
    }

    fn is_connected(&self, life: &Life) -> bool {
        self.table().active(life).is_some()
    }

    pub(crate) fn is_dialling(&self, life: &Life) -> bool {
        self.table().dialling.contains(&Aim::Life(life.clone()))
    }

    /// Returns the gossip addresses (`handle`) of up to `count` connected peers, chosen at random.
    pub(crate) fn partners(&self, count: usize) -> Vec<SocketAddr> {
        self.table().by_handle.keys().copied().sample(&mut rand::rng(), count)
    }

    /// The connected node with this [`handle`].
    pub(crate) fn node_of(&self, handle: SocketAddr) -> Option<NodeId> {
        self.table().by_handle.get(&handle).cloned()
    }

    /// The round trip to each connected peer.
    pub(crate) fn round_trips(&self) -> BTreeMap<NodeId, Duration> {
        self.table()
            .active
            .iter()
            .map(|(node, active)| (node.clone(), active.connection.rtt()))
            .collect()
    }

    /// Passes a gossip message on to the node with this [`handle`], if it is connected. Never waits.
    pub(crate) fn gossip(&self, to: SocketAddr, bytes: Bytes) {
        let table = self.table();
        let active = table.by_handle.get(&to).and_then(|node| table.active.get(node));
        let dropped = active.map_or(1, |active| active.gossip.push(bytes));
        self.context.counters.gossip_dropped.add(dropped);
    }

    /// Sends a ping, which also asks the receiver to be alert (ping all members at a high rate) for `alert_for`.
    pub(crate) fn ping(&self, node: &NodeId, alert_for: Duration) {
        if let Some(active) = self.table().active.get(node) {
            let tenths = u8::try_from(alert_for.as_millis() / 100).unwrap_or(u8::MAX);
            // An error is one of the connection, which its reader reports.
            let _ = active.connection.send_datagram(vec![TAG_PING, tenths].into());
        }
    }

    /// Closes the control connection to a node because it has gone silent.
    pub(crate) fn close_silent(&self, node: &NodeId) {
        if let Some(active) = self.table().active.get(node) {
            CloseCode::Silent.close(&active.connection);
        }
    }

    /// Starts dialling a peer, unless it is connected or in backoff after failures.
    pub(crate) fn seek(self: &Arc<Self>, life: &Life) {
        let mut table = self.table();
        if table.active(life).is_none() && !self.context.dialler.book().is_backed_off(self.now(), life) {
            self.begin_dial(&mut table, life);
        }
    }

    fn begin_dial(self: &Arc<Self>, table: &mut Table, life: &Life) {
        if self.context.stop.is_cancelled() || !table.dialling.insert(Aim::Life(life.clone())) {
            return;
        }
        let (control, life) = (self.clone(), life.clone());
        let dial = async move {
            if let Err(error) = control.finish_dial(Aim::Life(life.clone())).await {
                debug!(node = %life.node, %error, "no control connection");
                control.tell(Event::DialFailed).await;
            }
        };
        self.context.tracker.spawn_on(
            self.context.stop.clone().run_until_cancelled_owned(dial),
            &self.context.runtime,
        );
    }

    /// Connects to whichever node is at `addr`, and returns its identity.
    pub(crate) async fn dial(self: &Arc<Self>, addr: SocketAddr) -> Result<Identity, DialError> {
        {
            let mut table = self.table();
            if let Some(active) = self
                .context
                .dialler
                .book()
                .holder(addr)
                .and_then(|life| table.active(life))
            {
                return Ok(active.identity.clone());
            }
            if !table.dialling.insert(Aim::Address(addr)) {
                return Err(DialError::UnderWay);
            }
        }
        self.finish_dial(Aim::Address(addr)).await
    }

    /// Performs a dial that the caller has already registered as in progress.
    async fn finish_dial(self: &Arc<Self>, aim: Aim) -> Result<Identity, DialError> {
        let _guard = DialGuard::new(self, aim.clone());
        let permit = self.dial_limiter.acquire().await;
        let dialler = &self.context.dialler;
        let contact = match &aim {
            Aim::Address(addr) => permit.run(self.context.quic.contact(*addr, Kind::Control)).await,
            Aim::Life(life) => {
                // The peer may have dialled this node meanwhile.
                if let Some(active) = self.table().active(life) {
                    return Ok(active.identity.clone());
                }
                permit.run(dialler.find(life, Kind::Control)).await
            }
        };
        let is_contact = contact.is_ok();
        let result = match contact {
            Ok(contact) => self.join(contact).await,
            Err(error) => Err(error),
        };
        match (&result, &aim) {
            // The peer is dialling this node: there will be a connection in a moment.
            (Ok(_) | Err(DialError::Closed(CloseCode::Duplicate) | DialError::Ourselves | DialError::UnderWay), _) => {
                return result;
            }
            (Err(error), Aim::Life(life)) if is_contact => dialler.note_failure(life, &[], error),
            (Err(_), _) => {}
        }
        self.context.counters.dial_failures.add(1);
        result
    }

    /// Turns a completed handshake into the control connection to its node, unless that node already has one.
    async fn join(self: &Arc<Self>, contact: Contact) -> Result<Identity, DialError> {
        let (life, addr) = (contact.identity.peer.life(), quic::remote(&contact.connection));
        let _claim = Claim::take(self, |table| &mut table.greeting, Aim::Life(life.clone()))?;
        if life.generation == EXAMINER_GENERATION {
            return Err(DialError::Failed("`rookery doctor` answers".into()));
        }
        if let Err(why) = self.admit(&contact.identity.peer).await {
            return Err(self.context.quic.turn_down(contact, why).await);
        }
        if self.is_connected(&life) {
            self.also_at(&life, addr);
            return Ok(contact.identity);
        }
        let joined = self.context.quic.join(contact).await;
        if joined.as_ref().err() == Some(&DialError::Closed(CloseCode::Superseded)) {
            self.tell(Event::Superseded { by_generation: None }).await;
        }
        let established = joined?;
        let identity = established.identity.clone();
        match self.adopt(&established) {
            Ok(queue) => {
                self.serve(established, queue).await;
                Ok(identity)
            }
            Err(CloseCode::Duplicate) => {
                self.also_at(&life, addr);
                self.yield_to_the_other(established);
                Ok(identity)
            }
            Err(code) => {
                code.close(&established.connection);
                Err(DialError::Closed(code))
            }
        }
    }

    fn also_at(&self, life: &Life, addr: SocketAddr) {
        let table = self.table();
        if table.active(life).is_some() {
            self.context.dialler.book().also_at(life, addr);
        }
    }

    /// Asks the application (`Inbound::admit`) whether a peer may become a member, unless it was admitted before.
    async fn admit(&self, peer: &Peer) -> Result<(), String> {
        if self.context.dialler.book().is_admitted(&peer.life()) {
            return Ok(());
        }
        let asked = timeout(ADMIT_TIMEOUT, self.context.inbound.admit(peer.clone()));
        // A namesake that is let in ends this node.
        let is_namesake = peer.node == self.context.quic.local().peer.node;
        let undecided = if is_namesake {
            Err("it bears this node's name, and could not be checked".to_owned())
        } else {
            Ok(())
        };
        asked.await.unwrap_or(undecided)
    }

    /// Returns whether the application admits a peer that has dialled this node. If not, closes the connection.
    pub(crate) async fn admits(&self, established: &Established) -> bool {
        let peer = &established.identity.peer;
        if let Err(why) = self.admit(peer).await {
            self.context.quic.expel(&established.connection, &peer.node, why);
            return false;
        }
        true
    }

    /// Asks the application again whether a connected peer is admitted. Returns whether the connection was closed as a result.
    pub(crate) async fn recheck(&self, node: &NodeId) -> bool {
        let active = self.table().active.get(node).map(|active| active.identity.peer.clone());
        let Some(peer) = active else {
            self.context.dialler.book().ask_again(node);
            return false;
        };
        let Err(why) = self.context.inbound.admit(peer.clone()).await else {
            return false;
        };
        let table = self.table();
        self.context.dialler.book().ask_again(node);
        let active = table.active(&peer.life());
        active
            .inspect(|active| self.context.quic.expel(&active.connection, node, why))
            .is_some()
    }

    /// Gives up the connection that this node dialled in favour of the one that the peer dialled. The peer uses the first until its own
    /// dial completes, so it is served for a grace period. If it were closed at once, the peer would consider this node gone.
    fn yield_to_the_other(self: &Arc<Self>, established: Established) {
        self.close_later(established.connection.clone());
        let control = self.clone();
        let reader = async move {
            control.read(&established).await;
        };
        self.context.tracker.spawn_on(reader, &self.context.runtime);
    }

    /// Accepts a control connection that a peer initiated.
    pub(crate) async fn accept(self: &Arc<Self>, established: Established) {
        let Some(welcome) = Welcome::prepare(&established.connection).await else {
            return;
        };
        match self.adopt(&established) {
            Ok(queue) => {
                welcome.let_in(&self.context.quic, &established).await;
                self.serve(established, queue).await;
            }
            Err(code) => {
                let peer = &established.identity.peer;
                if code == CloseCode::Crowded {
                    self.context.quic.note_crowded(&established, self.context.peers_max);
                }
                if code == CloseCode::Superseded {
                    self.context.counters.refused_superseded.add(1);
                    warn!(%peer, addr = %quic::remote(&established.connection), "peer refused: a newer process bears its name");
                }
                if peer.node == self.context.quic.local().peer.node && code == CloseCode::Gone {
                    self.tell(Event::Superseded {
                        by_generation: Some(peer.generation),
                    })
                    .await;
                }
                code.close(&established.connection);
            }
        }
    }

    /// Returns the close code for refusing this node process, if a newer process of that node is known or it has this node's own name.
    pub(crate) fn turn_away(&self, life: &Life) -> Option<CloseCode> {
        let local = &self.context.quic.local().peer;
        if life.node == local.node {
            // Of two nodes with the same name the newer one stays, so only the older one is told that it is superseded.
            return Some(if life.generation < local.generation {
                CloseCode::Superseded
            } else {
                CloseCode::Gone
            });
        }
        let is_over = self.table().latest_lives.is_superseded(self.now(), life);
        is_over.then_some(CloseCode::Superseded)
    }

    fn now(&self) -> Time {
        self.context.started_at.elapsed()
    }

    /// Makes this the active control connection to its peer, or returns the code with which to close it.
    fn adopt(&self, established: &Established) -> Result<Arc<GossipQueue>, CloseCode> {
        let Established {
            connection,
            identity,
            begun,
            sight,
            ..
        } = established;
        let life = identity.peer.life();
        if let Some(code) = self.turn_away(&life) {
            return Err(code);
        }
        let mut table = self.table();
        if !table.active.contains_key(&life.node) && table.active.len() >= self.context.peers_max {
            return Err(CloseCode::Crowded);
        }
        let present = table.active.get(&life.node).map(|active| Present {
            generation: active.identity.peer.generation,
            begun: active.begun,
            age: active.since.elapsed(),
        });
        match collision::rule(&self.context.quic.local().peer.node, &life, present.as_ref(), *begun) {
            Ruling::Use => {}
            Ruling::Duplicate => return Err(CloseCode::Duplicate),
            Ruling::Superseded => return Err(CloseCode::Superseded),
        }
        let queue = Arc::new(GossipQueue::default());
        let active = Active {
            identity: identity.clone(),
            connection: connection.clone(),
            begun: *begun,
            since: Instant::now(),
            gossip: queue.clone(),
        };
        table.latest_lives.arrived(&life);
        let mut book = self.context.dialler.book();
        if let Some(replaced) = table.active.insert(life.node.clone(), active) {
            // The earlier connection may have been broken, and its addresses another node's by now.
            book.disconnected(&replaced.identity.peer.life());
            self.replaced(&replaced, life.generation);
        }
        book.connected(&life, identity.gossip_addr, (quic::remote(connection), *begun), *sight);
        table.by_handle.insert(handle(&life.node), life.node);
        self.context.counters.control_connections.set(table.active.len() as u64);
        Ok(queue)
    }

    fn replaced(&self, active: &Active, by_generation: u64) {
        let connection = active.connection.clone();
        if active.identity.peer.generation < by_generation {
            CloseCode::Superseded.close(&connection);
            return;
        }
        self.close_later(connection);
    }

    fn close_later(&self, connection: Connection) {
        let close = async move {
            tokio::select! {
                _ = connection.closed() => {}
                () = sleep(REPLACED_GRACE) => CloseCode::Duplicate.close(&connection),
            }
        };
        self.context.tracker.spawn_on(close, &self.context.runtime);
    }

    /// Starts the tasks that read and write a connection until it ends.
    async fn serve(self: &Arc<Self>, established: Established, queue: Arc<GossipQueue>) {
        self.tell(Event::Connected(established.clone())).await;
        self.changed.notify_waiters();
        let writer = write_gossip(established.connection.clone(), queue);
        self.context.tracker.spawn_on(writer, &self.context.runtime);
        let control = self.clone();
        let reader = async move {
            let error = control.read(&established).await;
            control.ended(&established, &error).await;
        };
        self.context.tracker.spawn_on(reader, &self.context.runtime);
    }

    async fn tell(&self, event: Event) {
        // The membership has stopped: so do we.
        let _ = self.context.events.send(event).await;
    }

    /// Tells the membership task that a peer was seen on a data connection.
    pub(crate) async fn seen(&self, life: Life) {
        self.tell(Event::Seen(life)).await;
    }

    async fn read(self: &Arc<Self>, established: &Established) -> ConnectionError {
        let Established {
            connection, identity, ..
        } = established;
        let budget = self.budgets.of(&identity.peer.node);
        let from = handle(&identity.peer.node);
        loop {
            tokio::select! {
                stream = connection.accept_uni() => match stream {
                    Ok(stream) => {
                        let (control, budget) = (self.clone(), budget.clone());
                        self.spawn_on_connection(connection, async move { control.read_uni(from, stream, &budget).await });
                    }
                    Err(error) => return error,
                },
                stream = connection.accept_bi() => match stream {
                    Ok((send, receive)) => {
                        let (control, identity, budget) = (self.clone(), identity.clone(), budget.clone());
                        self.spawn_on_connection(connection, async move { control.answer(identity, budget, send, receive).await });
                    }
                    Err(error) => return error,
                },
                datagram = connection.read_datagram() => match datagram {
                    Ok(datagram) => match datagram[..] {
                        [TAG_PING, tenths @ 1..=u8::MAX, ..] => {
                            let alert = Event::Alert(identity.peer.life(), Duration::from_millis(100) * tenths.into());
                            // With a full queue the next ping says it again.
                            let _ = self.context.events.try_send(alert);
                        }
                        _ => self.take_gossip(from, datagram, &budget),
                    },
                    Err(error) => return error,
                },
            }
        }
    }

    /// Spawns a task that is cancelled when the connection closes. The number of such tasks is bounded by the streams that a peer may open.
    fn spawn_on_connection(&self, connection: &Connection, task: impl Future<Output = ()> + Send + 'static) {
        let connection = connection.clone();
        let task = async move {
            tokio::select! {
                () = task => {}
                _ = connection.closed() => {}
            }
        };
        self.context.tracker.spawn_on(task, &self.context.runtime);
    }

    async fn ended(self: &Arc<Self>, established: &Established, error: &ConnectionError) {
        let life = established.identity.peer.life();
        let code = CloseCode::of(error);
        if code == Some(CloseCode::Superseded) {
            self.tell(Event::Superseded { by_generation: None }).await;
        }
        self.context.quic.expelled(quic::remote(&established.connection), error);
        let addrs = {
            let mut table = self.table();
            let id = established.connection.stable_id();
            let was_active = table
                .active(&life)
                .is_some_and(|active| active.connection.stable_id() == id);
            was_active.then(|| self.remove(&mut table, &life))
        };
        if let Some(addrs) = addrs {
            debug!(peer = %established.identity.peer, %error, "control connection lost");
            let parting = if code == Some(CloseCode::Leaving) {
                Parting::Goodbye
            } else {
                Parting::Lost
            };
            self.tell(Event::Disconnected { life, parting, addrs }).await;
        }
    }

    /// Removes a peer's connection from the table, and returns the addresses that belonged to that peer.
    fn remove(&self, table: &mut Table, life: &Life) -> Vec<SocketAddr> {
        table.active.remove(&life.node);
        table.by_handle.remove(&handle(&life.node));
        self.context.counters.control_connections.set(table.active.len() as u64);
        self.context.dialler.book().disconnected(life)
    }

    /// Lets processes with a lower generation use this node name again, after an operator has declared this one dead.
    pub(crate) fn free_name(&self, life: &Life) {
        self.table().latest_lives.free_name(life);
    }

    /// Closes the connection to a node process that has departed.
    pub(crate) fn retire(&self, life: &Life) {
        let mut table = self.table();
        table.latest_lives.departed(self.now(), life);
        if let Some(active) = table.active(life) {
            CloseCode::Gone.close(&active.connection);
            self.remove(&mut table, life);
        }
    }

    /// Records that a node process is a member, so that it supersedes older ones of the same name.
    pub(crate) fn note_arrival(&self, life: &Life) {
        self.table().latest_lives.arrived(life);
    }

    async fn read_uni(&self, from: SocketAddr, mut stream: RecvStream, budget: &Budget) {
        match timeout(STREAM_TIMEOUT, stream.read_to_end(GOSSIP_LEN_MAX)).await {
            Ok(Ok(bytes)) => match bytes.split_first() {
                Some((&TAG_FORGET, life)) => {
                    if let Some((life, _)) = decode_suspect(life) {
                        self.tell(Event::Forget(life)).await;
                    }
                }
                _ => self.take_gossip(from, bytes.into(), budget),
            },
            Ok(Err(error)) => debug!(%error, "a gossip message did not come"),
            Err(_) => debug!("a gossip message did not come in time"),
        }
    }

    /// Tells every connected peer to remove a departed node from its member list. Unconnected nodes list it until it expires.
    pub(crate) fn forget_everywhere(&self, life: &Life, addr: SocketAddr) {
        let mut framed = vec![TAG_FORGET];
        framed.extend(encode_suspect(life, addr));
        let framed = Bytes::from(framed);
        for active in self.table().active.values() {
            let (connection, framed) = (active.connection.clone(), framed.clone());
            let telling = async move {
                // An error of the stream is one of the connection, of which others take care.
                let _ = timeout(STREAM_TIMEOUT, write_stream(&connection, framed)).await;
            };
            self.context.tracker.spawn_on(
                self.context.stop.clone().run_until_cancelled_owned(telling),
                &self.context.runtime,
            );
        }
    }

    fn take_gossip(&self, from: SocketAddr, mut bytes: Bytes, budget: &Budget) {
        if bytes.first() != Some(&TAG_GOSSIP) {
            // A ping, or something of a later version.
            return;
        }
        let message = bytes.split_off(1);
        let Some(place) = budget.gossip(message.len()) else {
            self.context.counters.limited_gossip.add(1);
            return;
        };
        if self.context.gossip_inbox.try_send((from, message, place)).is_err() {
            self.context.counters.gossip_dropped.add(1);
        }
    }

    async fn answer(self: Arc<Self>, from: Identity, budget: Arc<Budget>, send: SendStream, mut receive: RecvStream) {
        let mut tag = [0];
        if timeout(STREAM_TIMEOUT, receive.read_exact(&mut tag))
            .await
            .is_ok_and(|read| read.is_ok())
        {
            match tag[0] {
                TAG_REQUEST => self.answer_request(from, budget, send, receive).await,
                TAG_PROBE => reply(send, &[ALIVE]).await,
                TAG_PROBE_FOR => self.answer_helper(send, receive).await,
                // Of a later version. A stream that is dropped ends like one that is written to its end, and the asker would take that for
                // an empty answer.
                _ => no_answer(send, STOP_UNKNOWN),
            }
        }
    }

    async fn answer_request(&self, from: Identity, budget: Arc<Budget>, mut send: SendStream, mut receive: RecvStream) {
        let max = self.context.message_bytes_max;
        let (request, room) = match timeout(REQUEST_TIMEOUT, budget.read(&mut receive, max)).await {
            Ok(Ok(read)) => read,
            Ok(Err(NotRead::TooLong)) => {
                // The asker checks the length as well; one that does not finds its stream stopped.
                let _ = receive.stop(STOP_TOO_LONG);
                return no_answer(send, STOP_TOO_LONG);
            }
            Ok(Err(NotRead::NoRoom)) => {
                self.context.counters.limited_requests.add(1);
                let _ = receive.stop(STOP_NO_ROOM);
                return no_answer(send, STOP_NO_ROOM);
            }
            Ok(Err(NotRead::Broken)) => return,
            Err(_) => {
                self.context.counters.limited_slow.add(1);
                return no_answer(send, STOP_TOO_SLOW);
            }
        };
        let Some(place) = budget.request() else {
            self.context.counters.limited_requests.add(1);
            return no_answer(send, STOP_NO_ROOM);
        };
        let answering = self.context.inbound.request(from.peer.clone(), request);
        let whole_budget = budget.clone();
        let answering = async move {
            let answer = answering.await;
            // Only now: a share is taken for as long as the work is under way, whatever becomes of the connection.
            drop((room, place, whole_budget));
            answer
        };
        // In a task of its own: what a request began must not stop half-way because the asker's connection broke.
        let Ok(answer) = self.context.tracker.spawn_on(answering, &self.context.runtime).await else {
            return no_answer(send, STOP_FAILED);
        };
        if answer.len() > max {
            warn!(peer = %from.peer.node, len = answer.len(), "an answer is too long to be sent");
            return no_answer(send, STOP_TOO_LONG);
        }
        let Some(_room) = budget.bytes(answer.len()) else {
            self.context.counters.limited_requests.add(1);
            return no_answer(send, STOP_NO_ROOM);
        };
        match timeout(ANSWER_TIMEOUT, send.write_all(&answer)).await {
            Ok(Ok(())) => drop(send.finish()),
            // Who asked and went away needs no answer.
            Ok(Err(_)) => {}
            Err(_) => {
                self.context.counters.limited_slow.add(1);
                no_answer(send, STOP_TOO_SLOW);
            }
        }
    }

    /// Probes a node on behalf of another one.
    async fn answer_helper(self: &Arc<Self>, send: SendStream, mut receive: RecvStream) {
        let Ok(Ok(bytes)) = timeout(STREAM_TIMEOUT, read_rest(&mut receive, 256)).await else {
            return;
        };
        let Some((life, _)) = decode_suspect(&bytes) else {
            return;
        };
        // A life that was never known here is not dialled because another node asks for it.
        if !self.context.dialler.book().knows(&life) {
            reply(send, &[SILENT]).await;
            return;
        }
        self.help(&life, send).await;
    }

    /// Probes a peer on another node's behalf, and reports an answer at once. If there is none soon, it reports that too, so that the
    /// requester knows that this node is alive.
    async fn help(self: &Arc<Self>, life: &Life, mut send: SendStream) {
        let probing = async {
            while !self.probe(life).await {
                sleep(PROBE_PAUSE).await;
            }
        };
        tokio::pin!(probing);
        if timeout(NACK_AFTER, &mut probing).await.is_ok() {
            return reply(send, &[ALIVE]).await;
        }
        // Who asked may have gone away meanwhile.
        if send.write_all(&[SILENT]).await.is_err() {
            return;
        }
        match timeout(HELPER_TIMEOUT - NACK_AFTER, probing).await {
            Ok(()) => reply(send, &[ALIVE]).await,
            Err(_) => reply(send, &[]).await,
        }
    }

    /// Probes a peer directly, and returns whether it answered. The caller must apply a timeout.
    pub(crate) async fn probe(self: &Arc<Self>, life: &Life) -> bool {
        self.ask(life, &[&[TAG_PROBE]], 1)
            .await
            .is_ok_and(|answer| answer[..] == [ALIVE])
    }

    /// Asks `helper` to probe `life`. Its replies come from [`HelperReplies::next`]; none when it cannot be asked. The caller bounds the time.
    pub(crate) async fn probe_through(
        self: &Arc<Self>,
        helper: &Life,
        life: &Life,
        addr: SocketAddr,
    ) -> Option<HelperReplies> {
        let suspect = encode_suspect(life, addr);
        let question: [&[u8]; 2] = [&[TAG_PROBE_FOR], &suspect];
        let asked = self.put(helper, &question).await;
        asked.ok().map(HelperReplies)
    }

    /// Sends a request and waits for its answer.
    pub(crate) async fn request(
        self: &Arc<Self>,
        to: &Life,
        request: Bytes,
        deadline: Duration,
    ) -> Result<Bytes, RequestError> {
        let max = self.context.message_bytes_max;
        if request.len() > max {
            return Err(RequestError::TooLarge { max });
        }
        let question: [&[u8]; 2] = [&[TAG_REQUEST], &request];
        let asked = self.ask(to, &question, max);
        tokio::select! {
            answer = timeout(deadline, asked) => answer.unwrap_or(Err(RequestError::Deadline)).map(Bytes::from),
            () = self.context.stop.cancelled() => Err(RequestError::Closed),
        }
    }

    async fn ask(
        self: &Arc<Self>,
        life: &Life,
        question: &[&[u8]],
        answer_len_max: usize,
    ) -> Result<Vec<u8>, RequestError> {
        let mut receive = self.put(life, question).await?;
        receive.read_to_end(answer_len_max).await.map_err(|error| match error {
            ReadToEndError::TooLong => RequestError::TooLarge { max: answer_len_max },
            ReadToEndError::Read(_) => RequestError::Lost,
        })
    }

    /// Opens a stream to a peer, writes a request to it, and returns the stream on which the answer will arrive.
    async fn put(self: &Arc<Self>, life: &Life, question: &[&[u8]]) -> Result<RecvStream, RequestError> {
        let connection = self.connection(life).await.ok_or_else(|| RequestError::UnknownNode {
            node: life.node.clone(),
        })?;
        let (mut send, receive) = connection.open_bi().await.map_err(|_| RequestError::Lost)?;
        for part in question {
            send.write_all(part).await.map_err(|_| RequestError::Lost)?;
        }
        send.finish().map_err(|_| RequestError::Lost)?;
        Ok(receive)
    }

    /// Returns the control connection to a peer, dialling until there is one. Returns `None` if a different process of that node is
    /// connected, or if other nodes hold all its addresses. The caller must apply a timeout.
    async fn connection(self: &Arc<Self>, life: &Life) -> Option<Connection> {
        loop {
            let changed = self.changed.notified();
            tokio::pin!(changed);
            changed.as_mut().enable();
            {
                let mut table = self.table();
                if let Some(active) = table.active.get(&life.node) {
                    return (active.identity.peer.generation == life.generation).then(|| active.connection.clone());
                }
                if self.context.dialler.book().ways(life).is_empty() {
                    return None;
                }
                self.begin_dial(&mut table, life);
            }
            // A dial that failed notifies as well; the pause keeps a peer that refuses this node from being dialled in a loop.
            changed.await;
            if !self.table().active.contains_key(&life.node) {
                sleep(BACKOFF_MIN).await;
            }
        }
    }
}

/// The stream of replies from a node that is probing a suspect on our behalf.
pub(crate) struct HelperReplies(RecvStream);

impl HelperReplies {
    /// Waits for the helper's next report, and returns whether the suspect has answered it. `None` when there are no more reports.
    pub(crate) async fn next(&mut self) -> Option<bool> {
        let mut word = [SILENT];
        self.0.read_exact(&mut word).await.ok()?;
        Some(word == [ALIVE])
    }
}

impl Table {
    /// Returns the connection to this node, only if it is to the same generation.
    fn active(&self, life: &Life) -> Option<&Active> {
        let active = self.active.get(&life.node);
        active.filter(|active| active.identity.peer.generation == life.generation)
    }
}

/// A guard for an entry in the table's `dialling` or `greeting` set. Dropping it removes the entry, also if the dial is cancelled.
struct Claim<'a> {
    control: &'a Control,
    set: fn(&mut Table) -> &mut BTreeSet<Aim>,
    aim: Aim,
}

impl<'a> Claim<'a> {
    fn take(control: &'a Control, set: fn(&mut Table) -> &mut BTreeSet<Aim>, aim: Aim) -> Result<Self, DialError> {
        if !set(&mut control.table()).insert(aim.clone()) {
            return Err(DialError::UnderWay);
        }
        Ok(Self { control, set, aim })
    }
}

impl Drop for Claim<'_> {
    fn drop(&mut self) {
        (self.set)(&mut self.control.table()).remove(&self.aim);
        self.control.changed.notify_waiters();
    }
}

/// A guard that counts a dial, already registered in the table, as in progress.
struct DialGuard<'a>(Claim<'a>);

impl<'a> DialGuard<'a> {
    fn new(control: &'a Control, aim: Aim) -> Self {
        control.context.counters.dials_under_way.add(1);
        Self(Claim {
            control,
            set: |table| &mut table.dialling,
            aim,
        })
    }
}

impl Drop for DialGuard<'_> {
    fn drop(&mut self) {
        self.0.control.context.counters.dials_under_way.subtract(1);
    }
}

impl GossipQueue {
    /// Queues a gossip message, and returns how many older ones were dropped to make room.
    fn push(&self, message: Bytes) -> u64 {
        let dropped = enqueue(
            &mut self.messages.lock().expect("nothing panics under this lock"),
            message,
        );
        self.ready.notify_one();
        dropped
    }
}

fn enqueue(queue: &mut VecDeque<Bytes>, message: Bytes) -> u64 {
    queue.push_back(message);
    let dropped = queue.len().saturating_sub(GOSSIP_QUEUE_LEN);
    queue.drain(..dropped);
    dropped as u64
}

async fn write_gossip(connection: Connection, queue: Arc<GossipQueue>) {
    loop {
        let message = queue
            .messages
            .lock()
            .expect("nothing panics under this lock")
            .pop_front();
        let Some(message) = message else {
            tokio::select! {
                () = queue.ready.notified() => continue,
                _ = connection.closed() => return,
            }
        };
        let mut framed = Vec::with_capacity(1 + message.len());
        framed.push(TAG_GOSSIP);
        framed.extend_from_slice(&message);
        let framed = Bytes::from(framed);
        match connection.send_datagram(framed.clone()) {
            Ok(()) => {}
            Err(SendDatagramError::ConnectionLost(_)) => return,
            Err(SendDatagramError::TooLarge | SendDatagramError::UnsupportedByPeer | SendDatagramError::Disabled) => {
                // An error of the stream is one of the connection, and then the loop ends at the next turn.
                let _ = timeout(STREAM_TIMEOUT, write_stream(&connection, framed)).await;
            }
        }
    }
}

async fn write_stream(connection: &Connection, bytes: Bytes) -> Result<(), quinn::WriteError> {
    let mut stream = connection.open_uni().await?;
    stream.write_chunk(bytes).await?;
    let _ = stream.finish();
    Ok(())
}

/// Resets the stream with the code `why`, to tell the requester that there will be no answer.
fn no_answer(mut send: SendStream, why: VarInt) {
    // An error says that the asker has gone.
    let _ = send.reset(why);
}

/// Reads the rest of a stream whose first byte was already read. It avoids `RecvStream::read_to_end`, which reads out of order. If the same
/// data arrived in two packets, quinn 0.11 then returns the first byte again, which corrupts the request and, with overflow checks, panics
/// when the stream is dropped.
async fn read_rest(stream: &mut RecvStream, len_max: usize) -> Result<Vec<u8>, ReadToEndError> {
    let mut bytes = Vec::new();
    while let Some(chunk) = stream
        .read_chunk(usize::MAX, true)
        .await
        .map_err(ReadToEndError::Read)?
    {
        if bytes.len() + chunk.bytes.len() > len_max {
            return Err(ReadToEndError::TooLong);
        }
        bytes.extend_from_slice(&chunk.bytes);
    }
    Ok(bytes)
}

async fn reply(mut send: SendStream, bytes: &[u8]) {
    // Who asked and went away needs no answer.
    if send.write_all(bytes).await.is_ok() {
        let _ = send.finish();
    }
}

/// `generation|address|node`. No receiver uses the address, but those of 0.5.0 refuse a message without it.
pub(crate) fn encode_suspect(life: &Life, addr: SocketAddr) -> Vec<u8> {
    format!("{}|{addr}|{}", life.generation, life.node).into_bytes()
}

pub(crate) fn decode_suspect(bytes: &[u8]) -> Option<(Life, SocketAddr)> {
    let mut parts = std::str::from_utf8(bytes).ok()?.splitn(3, '|');
    let generation = parts.next()?.parse().ok()?;
    let addr = parts.next()?.parse().ok()?;
    let node = parts.next()?.parse().ok()?;
    Some((Life { node, generation }, addr))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_suspect_survives_the_wire() {
        let life = Life {
            node: "n-1".parse().unwrap(),
            generation: u64::MAX,
        };
        let addr = "[::1]:7701".parse().unwrap();
        assert_eq!(decode_suspect(&encode_suspect(&life, addr)), Some((life, addr)));
        for wrong in [&b""[..], b"1|2|3", b"1|1.2.3.4:5|a b", b"x|1.2.3.4:5|a", b"\xff"] {
            assert_eq!(decode_suspect(wrong), None);
        }
    }

    #[test]
    fn a_full_gossip_queue_drops_the_oldest() {
        let mut queue = VecDeque::new();
        let dropped: u64 = (0..20u8)
            .map(|index| enqueue(&mut queue, Bytes::copy_from_slice(&[index])))
            .sum();
        assert_eq!(dropped, 4);
        assert_eq!((queue.len(), queue[0][0]), (GOSSIP_QUEUE_LEN, 4));
    }
}

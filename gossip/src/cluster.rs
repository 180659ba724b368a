//! The public handle to the mesh: starts it, lists its members, and sends to them. The task behind it is in `cluster/task.rs`.

mod certificates;
mod gossip;
#[cfg(test)]
mod hostile;
mod task;

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use arc_swap::ArcSwap;
use bytes::Bytes;
use tokio::runtime::Handle;
use tokio::sync::{Notify, mpsc, oneshot, watch};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use self::gossip::Gossip;
use self::task::Command;
use crate::broadcast::{Broadcast, GroupNodes, write_broadcast};
use crate::config::{CLUSTER_NAME_LEN_MAX, Config};
use crate::control::{self, Control};
use crate::data_link::{self, DataLinks};
use crate::dialler::Dialler;
use crate::discovery::dns::Resolver;
use crate::discovery::{Discovery, SourceStatus, Target};
use crate::error::{FactError, GroupError, JoinPeerError, RequestError, SendError, StartError};
use crate::handshake_limiter::{HandshakeLimiter, HandshakeRuling};
use crate::identity::{GENERATION_MAX, Identity, NodeId, Peer};
use crate::inbound::{Channel, Inbound};
use crate::member::{Member, MemberState, Members};
use crate::own::{self, Own};
use crate::own_address::OwnAddress;
use crate::quic::{Caller, CloseCode, DialError, Kind, Quic, Trust};
use crate::reach::Reach;
use crate::refusal::{Refusals, RefusedPeer};
use crate::report::ClusterReport;
use crate::setup;
use crate::stats::{Counters, Stats};
use crate::suspicion::Time;
use crate::transport;

/// The capacity of the event and command queues to the membership task. Senders wait when one is full; none of them is on a message path.
const EVENTS_LEN_MAX: usize = 1_024;

/// How long leaving waits for queued messages to arrive, and for the goodbyes to be sent.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);
const GOODBYE_TIMEOUT: Duration = Duration::from_millis(500);

/// For how long after startup no warning is logged about seeds that do not answer or resolve, since they may still be starting.
const SEEDS_START_WITHIN: Duration = Duration::from_secs(5);

/// How long joining through a peer waits for a dial that is already under way.
const JOIN_TIMEOUT: Duration = Duration::from_secs(5);

/// A node's handle to the mesh. Cloning is cheap. Dropping the handles does not stop the mesh: it runs until `leave` is called or its
/// cancellation token is cancelled.
#[derive(Clone)]
pub struct Cluster {
    shared: Arc<Shared>,
}

/// The state shared by all `Cluster` handles and the mesh's tasks.
struct Shared {
    local: Identity,
    started_at: Instant,
    quic: Arc<Quic>,
    control: Arc<Control>,
    links: DataLinks,
    dialler: Arc<Dialler>,
    resolver: Resolver,
    reach: watch::Sender<Reach>,
    counters: Arc<Counters>,
    own: Arc<Mutex<Own>>,
    own_changed: Notify,
    members: watch::Sender<Arc<Members>>,
    isolated: watch::Sender<bool>,
    group_nodes: ArcSwap<GroupNodes>,
    /// The state of the seeds and DNS names, and when it was taken.
    discovery_status: Mutex<(Time, Vec<SourceStatus>)>,
    commands: mpsc::Sender<Command>,
    fault: watch::Sender<Option<Fault>>,
    keys_soft: usize,
    keys_hard: usize,
    peers_max: usize,
    tracker: TaskTracker,
    stop: CancellationToken,
}

/// The reason why the mesh stopped by itself. The node should then stop too.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    /// The gossip library's task ended.
    #[error("gossip ended: {why}")]
    Gossip {
        /// The error with which the gossip library's task ended.
        why: String,
    },
    /// One of the mesh's own essential tasks ended.
    #[error("the mesh's {task} task ended")]
    Task {
        /// The name of the task that ended.
        task: &'static str,
    },
    /// A newer process has the name of this node, and replaces it.
    #[error("a newer process bears the name of this node")]
    Superseded,
}

/// A guard that keeps this node in a group. Dropping it leaves the group.
pub struct Membership {
    shared: Arc<Shared>,
    group: String,
}

impl Membership {}

impl Drop for Membership {
    fn drop(&mut self) {
        let now = self.shared.now();
        self.shared.with_own(|own| own.leave(now, &self.group));
    }
}

impl Shared {
    fn own(&self) -> MutexGuard<'_, Own> {
        self.own.lock().expect("nothing panics under this lock")
    }

    /// Modifies what this node publishes in gossip, and wakes the membership task if anything changed.
    fn with_own<R>(&self, change: impl FnOnce(&mut Own) -> R) -> R {
        let mut own = self.own();
        let result = change(&mut own);
        let is_changed = own.is_changed();
        drop(own);
        if is_changed {
            self.own_changed.notify_one();
        }
        result
    }

    fn now(&self) -> Time {
        self.started_at.elapsed()
    }

    /// Records the fault, unless one is already recorded, and stops the mesh.
    fn fail(&self, fault: Fault) {
        if self.stop.is_cancelled() {
            return;
        }
        self.fault.send_if_modified(|present| {
            let first = present.is_none();
            present.get_or_insert(fault);
            first
        });
        self.stop.cancel();
    }
}

impl Cluster {
    /// Starts the mesh on a bound socket, and begins looking for other nodes. Finding none is not an error. Cancelling `shutdown` stops the
    /// mesh at once; `leave` stops it gracefully.
    pub async fn start(
        config: Config,
        inbound: Arc<dyn Inbound>,
        shutdown: CancellationToken,
    ) -> Result<Cluster, StartError> {
        if config.cluster_name.is_empty() || config.cluster_name.len() > CLUSTER_NAME_LEN_MAX {
            return Err(StartError::ClusterName {
                max: CLUSTER_NAME_LEN_MAX,
            });
        }
        if config.generation > GENERATION_MAX {
            return Err(StartError::Generation {
                generation: config.generation,
                max: GENERATION_MAX,
            });
        }
        let mut discovery = Discovery::new(config.poll_interval, rand::random());
        for (text, kind, target) in setup::sources(&config.seeds, &config.dns)? {
            discovery.source(text, kind, target);
        }
        let (certificates, contents) = setup::certificates(config.certificates.as_ref(), &config.node)?.unzip();
        let bound = config.listen.local_addr().map_err(StartError::Socket)?;
        let gossip_addr = setup::resolve_advertised(&config.advertise, bound).await?;
        // The advertised address may be another node's by mistake, so it is dialled until a peer has confirmed it.
        discovery.own(bound);
        discovery.warn_from(SEEDS_START_WITHIN);
        let own_address = OwnAddress::new(config.advertise.clone(), gossip_addr, config.is_advertise_guessed);
        let peer = Peer {
            node: config.node,
            generation: config.generation,
            addr: config.advertise.clone(),
        };
        let local = Identity { peer, gossip_addr };
        let counters = Arc::new(Counters::default());
        if let Some(certificates) = &certificates {
            counters.certificate_expiry_s.set(certificates.not_after_s);
        }
        let quic = Arc::new(Quic::new(
            config.listen,
            Trust {
                secret: &config.secret,
                secret_next: config.secret_next.as_ref(),
                certificates,
            },
            &config.cluster_name,
            (local.clone(), config.is_advertise_guessed),
            Refusals::new(counters.clone()),
        )?);
        let started_at = Instant::now();
        let (runtime, tracker, stop) = (Handle::current(), TaskTracker::new(), shutdown.child_token());
        let (events, event_inbox) = mpsc::channel(EVENTS_LEN_MAX);
        let (commands, command_inbox) = mpsc::channel(EVENTS_LEN_MAX);
        let (gossip_sender, gossip_inbox) = mpsc::channel(transport::INBOX_LEN_MAX);
        let resolver = Resolver::new(config.dns_server);
        let dialler = Arc::new(Dialler::new(quic.clone(), resolver.clone(), started_at));
        let control = Control::new(control::ControlContext {
            quic: quic.clone(),
            dialler: dialler.clone(),
            counters: counters.clone(),
            inbound: inbound.clone(),
            events,
            gossip_inbox: gossip_sender,
            message_bytes_max: config.limits.message_bytes,
            peers_max: config.limits.peers,
            started_at,
            runtime: runtime.clone(),
            tracker: tracker.clone(),
            stop: stop.clone(),
        });
        let mut own = Own::new(config.advertise, config.limits.clone());
        own.set_addresses(&own_address);
        let keys = own.keys();
        let own = Arc::new(Mutex::new(own));
        let links = DataLinks::new(data_link::LinkContext {
            quic: quic.clone(),
            control: control.clone(),
            dialler: dialler.clone(),
            counters: counters.clone(),
            inbound,
            own: own.clone(),
            started_at,
            queue_bytes_max: config.limits.queue_bytes,
            message_bytes_max: config.limits.message_bytes,
            peers_max: config.limits.peers,
            runtime,
            tracker: tracker.clone(),
            stop: stop.clone(),
        });
        let gossip = Gossip::start(
            &config.cluster_name,
            config.profile,
            &local,
            keys,
            control.clone(),
            gossip_inbox,
            counters.clone(),
        )
        .await?;
        let shared = Arc::new(Shared {
            members: watch::Sender::new(Arc::new(Members::default())),
            isolated: watch::Sender::new(false),
            local,
            started_at,
            quic,
            control,
            links,
            dialler,
            resolver,
            reach: watch::Sender::new(Reach::Reached),
            counters,
            own,
            own_changed: Notify::new(),
            group_nodes: ArcSwap::default(),
            discovery_status: Mutex::new((Time::ZERO, discovery.status(Time::ZERO))),
            commands,
            fault: watch::Sender::new(None),
            keys_soft: config.limits.keys_soft,
            keys_hard: config.limits.keys_hard,
            peers_max: config.limits.peers,
            tracker,
            stop,
        });
        let itself = own_member(&shared);
        let by_node = BTreeMap::from([(itself.peer.node.clone(), itself)]);
        let members = Members { by_node };
        shared.members.send_replace(Arc::new(members));
        task::spawn(
            shared.clone(),
            gossip,
            (discovery, own_address),
            config.profile,
            event_inbox,
            command_inbox,
        );
        shared.tracker.spawn(accept(shared.clone()));
        if let Some((files, contents)) = config.certificates.zip(contents) {
            shared
                .tracker
                .spawn(certificates::watch(shared.clone(), files, contents));
        }
        Ok(Cluster { shared })
    }

    /// Returns this node as its peers know it.
    pub fn local(&self) -> &Peer {
        &self.shared.local.peer
    }

    /// Returns a watch on whether the other members can reach this node. It is updated until the node is ready.
    pub fn reach(&self) -> watch::Receiver<Reach> {
        self.shared.reach.subscribe()
    }

    /// Returns a peer's address, if any socket can reach it there. Only such an address can show whether the peer's port is closed.
    pub fn open_address(&self, peer: &Peer) -> Option<SocketAddr> {
        self.shared.dialler.book().open_address(&peer.life())
    }

    /// Calls [`Inbound::admit`] again for a connected peer, and closes its connections if it is now refused. A refused or unconnected peer
    /// is checked again at its next dial.
    pub fn recheck(&self, node: &NodeId) {
        let (shared, node) = (self.shared.clone(), node.clone());
        let recheck = async move {
            if shared.control.recheck(&node).await {
                shared.links.close(&node, CloseCode::NotAdmitted);
            }
        };
        self.shared
            .tracker
            .spawn(self.shared.stop.clone().run_until_cancelled_owned(recheck));
    }

    /// Returns a watch on the members. Round-trip times are refreshed without notifying the watchers.
    pub fn members(&self) -> watch::Receiver<Arc<Members>> {
        self.shared.members.subscribe()
    }

    /// Returns whether this node may itself be cut off, and so distrusts its view of the members. When it then finds others dead (`Dead`,
    /// `LinkEvent::Gone`), the fault is probably its own: a caller that would take something over waits until this is false and looks
    /// again. It is true
    /// - after this node was late (its timer ran more than a second late: it was stopped, starved, or its clock jumped), until every
    ///   member has given a sign of life since, or has been judged by probes that began since;
    /// - while, of two members or more, more than half are suspect or died within the last five seconds;
    /// - while the only other member is suspect.
    ///
    /// Each of these counts for at most five seconds from its beginning. Then the view is trusted, right or wrong, because a node that is
    /// left alone must be able to go on. So this does not replace a fence when something is taken over.
    pub fn is_isolated(&self) -> bool {
        *self.shared.isolated.borrow()
    }

    /// Returns a watch on [`is_isolated`](Self::is_isolated).
    pub fn isolation(&self) -> watch::Receiver<bool> {
        self.shared.isolated.subscribe()
    }

    /// Publishes this node's state to the cluster. `Suspect` and `Dead` are ignored, since only other nodes can conclude them.
    pub fn set_state(&self, state: MemberState) {
        if MemberState::stated(state.as_str()).is_some() {
            self.shared.with_own(|own| own.set_state(state));
        }
    }

    /// Publishes a key-value fact about this node to all others. Keys have up to 126 printable ASCII characters, values 1,000 bytes.
    pub fn set_fact(&self, key: &str, value: &str) -> Result<(), FactError> {
        let now = self.shared.now();
        self.shared.with_own(|own| own.set_fact(now, key, value))
    }

    /// Removes a fact that this node has published.
    pub fn remove_fact(&self, key: &str) {
        let now = self.shared.now();
        self.shared.with_own(|own| own.remove_fact(now, key));
    }

    /// Joins the cluster through the peer at `addr` (`host:port`), and returns that peer. The address is kept as a seed even on failure.
    pub async fn join_peer(&self, addr: &str) -> Result<Peer, JoinPeerError> {
        let malformed = || JoinPeerError::Malformed { addr: addr.to_owned() };
        let target = match Target::parse(addr).ok_or_else(malformed)? {
            Target::Service(_) => return Err(malformed()),
            target => target,
        };
        let command = Command::AddSeed {
            text: addr.to_owned(),
            target: target.clone(),
        };
        self.shared
            .commands
            .send(command)
            .await
            .map_err(|_| JoinPeerError::Closed)?;
        let unresolved = |why| JoinPeerError::Unresolved {
            addr: addr.to_owned(),
            why,
        };
        let candidates = self.shared.resolver.look_up(&target).await.map_err(unresolved)?;
        let mut why = String::new();
        for candidate in candidates {
            match self.dial(candidate).await {
                Ok(identity) => return Ok(identity.peer),
                Err(error) => why = error.explained(),
            }
        }
        Err(JoinPeerError::NoAnswer {
            addr: addr.to_owned(),
            why,
        })
    }

    async fn dial(&self, addr: SocketAddr) -> Result<Identity, DialError> {
        let deadline = Instant::now() + JOIN_TIMEOUT;
        loop {
            match self.shared.control.dial(addr).await {
                Err(DialError::UnderWay | DialError::Closed(CloseCode::Duplicate)) if Instant::now() < deadline => {
                    sleep(Duration::from_millis(50)).await;
                }
                result => return result,
            }
        }
    }

    /// Joins a broadcast group. Each call adds one membership, even if this node is already in the group.
    ///
    /// Every node learns it by gossip, within one to three gossip intervals, and forgets it when this node leaves or dies.
    /// `Limits::groups_max` says how many groups a node may be in.
    pub fn join(&self, group: &str) -> Result<Membership, GroupError> {
        let now = self.shared.now();
        self.shared.with_own(|own| own.join(now, group))?;
        Ok(Membership {
            shared: self.shared.clone(),
            group: group.to_owned(),
        })
    }

    /// Returns how many memberships this node holds in the group.
    pub fn local_members(&self, group: &str) -> u32 {
        self.shared.own().members_of(group)
    }

    /// Returns the nodes with members in the group, this one included, as far as this node knows now. What other nodes joined a moment ago
    /// may be missing.
    pub fn nodes(&self, group: &str) -> Vec<NodeId> {
        let group_nodes = self.shared.group_nodes.load();
        // A node whose link has just ended may still be named.
        let others = group_nodes.of(group).iter();
        let mut nodes: Vec<NodeId> = others
            .filter(|node| self.shared.links.is_linked(node))
            .cloned()
            .collect();
        if self.local_members(group) > 0 {
            nodes.push(self.shared.local.peer.node.clone());
        }
        nodes
    }

    /// Sends one copy to each other node with members in the group; each gets it by `Inbound::broadcast`. The caller must deliver to
    /// members on this node itself.
    ///
    /// Never waits. Broadcasts of one group from one node to another keep their order; after a break of the connection, or when a queue
    /// is full, some are missing. None comes twice.
    pub fn broadcast(&self, group: &str, bytes: &Bytes) -> Broadcast {
        let mut outcome = Broadcast::default();
        let group_nodes = self.shared.group_nodes.load();
        let recipients = group_nodes.of(group);
        if recipients.is_empty() {
            return outcome;
        }
        let message = write_broadcast(group, bytes);
        for node in recipients {
            match self.shared.links.send(node, Channel::BROADCAST, message.clone()) {
                Ok(()) => outcome.copies += 1,
                Err(SendError::UnknownNode { .. } | SendError::Closed) => {}
                Err(SendError::Full | SendError::TooLarge { .. }) => {
                    outcome.refused += 1;
                    self.shared.counters.dropped.add(1);
                }
            }
        }
        outcome
    }

    /// Queues a message to another node. Never waits. Messages on one channel arrive in order and none twice; after a break of the
    /// connection `LinkEvent::Lost` says what may be missing. A node cannot send to itself.
    pub fn send(&self, to: &NodeId, channel: Channel, bytes: Bytes) -> Result<(), SendError> {
        self.shared.links.send(to, channel, bytes)
    }

    /// Sends a request to another node, and waits for its answer until the deadline. Requests are not ordered.
    pub async fn request(&self, to: &NodeId, bytes: Bytes, deadline: Duration) -> Result<Bytes, RequestError> {
        if self.shared.stop.is_cancelled() {
            return Err(RequestError::Closed);
        }
        let unknown = || RequestError::UnknownNode { node: to.clone() };
        let life = self.shared.links.life(to).ok_or_else(unknown)?;
        self.shared.control.request(&life, bytes, deadline).await
    }

    /// Returns the mesh's counters and gauges, for metrics.
    pub fn stats(&self) -> Stats {
        let stats = self.shared.counters.snapshot(self.shared.control.round_trips());
        let own = self.shared.own();
        let (groups_in_gossip, groups_refused_total) = own.group_counts();
        Stats {
            own_keys: own.key_count() as u64,
            groups_in_gossip,
            groups_refused_total,
            ..stats
        }
    }

    /// Returns a diagnostic report on the mesh for operators, or `None` if the mesh has stopped.
    pub async fn report(&self) -> Option<ClusterReport> {
        let (answer, report) = oneshot::channel();
        self.shared.commands.send(Command::Report { answer }).await.ok()?;
        report.await.ok()
    }

    /// Probes a peer whose messages have stopped, and marks it suspect if it does not answer. A dead peer is then detected at the early end
    /// of the profile's range, however slow its heartbeats were. The future need not be awaited. It completes when the peer has answered or
    /// is marked suspect.
    pub fn check(&self, peer: &Peer) -> impl Future<Output = ()> + use<> {
        let (under_way, over) = oneshot::channel();
        // With a full queue it is left to gossip.
        let _ = self.shared.commands.try_send(Command::Check(peer.life(), under_way));
        async { over.await.unwrap_or_default() }
    }

    /// Probes a peer whose host reports that its port is closed. In either profile, it is declared dead after half a second if other
    /// members confirm that it does not answer.
    pub fn check_closed(&self, peer: &Peer) {
        let _ = self.shared.commands.try_send(Command::CheckClosed(peer.life()));
    }

    /// Removes a departed node from the member list, here and on all connected nodes that also see it as departed. It is listed again if it
    /// comes back. Returns whether this node listed it as departed.
    pub async fn forget(&self, node: &NodeId) -> bool {
        let (answer, forgotten) = oneshot::channel();
        let node = node.clone();
        let asked = self.shared.commands.send(Command::Forget { node, answer }).await;
        asked.is_ok() && forgotten.await.unwrap_or(false)
    }

    /// Returns which peers this node has refused within the last ten minutes, at most some dozens.
    pub fn refused_peers(&self) -> Vec<RefusedPeer> {
        self.shared.quic.refused()
    }

    /// Returns the state of each seed and DNS name.
    pub fn discovery_status(&self) -> Vec<SourceStatus> {
        let (at, mut status) = self
            .shared
            .discovery_status
            .lock()
            .expect("nothing panics under this lock")
            .clone();
        let since = self.shared.now().saturating_sub(at);
        for address in status.iter_mut().flat_map(|source| &mut source.addresses) {
            // One that is connected answers now as well.
            if let Some(ago) = address.answered_ago.as_mut().filter(|ago| !ago.is_zero()) {
                *ago += since;
            }
        }
        status
    }

    /// Waits until the mesh stops by itself, and returns the reason. Never returns if the mesh is stopped on purpose.
    pub async fn closed(&self) -> Fault {
        let mut fault = self.shared.fault.subscribe();
        loop {
            if let Some(fault) = fault.borrow_and_update().clone() {
                return fault;
            }
            if fault.changed().await.is_err() {
                std::future::pending::<()>().await;
            }
        }
    }

    /// Leaves the cluster gracefully and stops. Queued messages are flushed for up to 1 s, and then all peers see it leave at once.
    pub async fn leave(&self) {
        self.set_state(MemberState::Leaving);
        // What does not arrive in time is lost; whoever needs more waits for its own confirmation before it leaves.
        let _ = timeout(FLUSH_TIMEOUT, self.shared.links.flush()).await;
        // Before the endpoint is closed, so that no task takes that for a fault.
        self.shared.stop.cancel();
        self.shared.quic.close();
        let _ = timeout(GOODBYE_TIMEOUT, self.shared.quic.drained()).await;
        self.shared.tracker.close();
        let _ = timeout(GOODBYE_TIMEOUT, self.shared.tracker.wait()).await;
    }

    /// Cuts all of this node's data connections, simulating a network fault, for tests and operators' drills. They reconnect when there is
    /// something to send.
    #[doc(hidden)]
    pub fn cut_data_links(&self) {
        self.shared.links.cut();
    }
}

/// A guard for an admitted incoming handshake. Dropping it frees its slot in the limiter.
struct OpenHandshake {
    limiter: Arc<Mutex<HandshakeLimiter>>,
    addr: IpAddr,
}

impl Drop for OpenHandshake {
    fn drop(&mut self) {
        self.limiter
            .lock()
            .expect("nothing panics under this lock")
            .done(self.addr);
    }
}

/// Accepts incoming connections from other hosts.
async fn accept(shared: Arc<Shared>) {
    let _vital = task::Vital::new(shared.clone(), "accept");
    let limiter = Arc::new(Mutex::new(HandshakeLimiter::default()));
    loop {
        let incoming = tokio::select! {
            incoming = shared.quic.incoming() => incoming,
            () = shared.stop.cancelled() => return,
        };
        let Some(incoming) = incoming else {
            return;
        };
        let (addr, proved) = (incoming.remote_address().ip(), incoming.remote_address_validated());
        let ruling = limiter
            .lock()
            .expect("nothing panics under this lock")
            .admit(shared.now(), addr, proved);
        let counters = &shared.counters;
        match ruling {
            HandshakeRuling::Admit => {}
            HandshakeRuling::Prove => {
                counters.limited_proved.add(1);
                // An address that is not proved may be asked to prove itself.
                let _ = incoming.retry();
                continue;
            }
            HandshakeRuling::Busy => {
                counters.limited_busy.add(1);
                incoming.refuse();
                continue;
            }
            HandshakeRuling::TooFast => {
                counters.limited_too_fast.add(1);
                incoming.refuse();
                continue;
            }
        }
        let handshake = OpenHandshake {
            limiter: limiter.clone(),
            addr,
        };
        let accepting = shared.clone();
        shared.tracker.spawn(async move {
            // Until the welcome is sent: a dialler that does not read it would otherwise dial again and again.
            let _handshake = handshake;
            match accepting.quic.accept(incoming).await {
                Some(Caller::Joining(established)) if accepting.control.admits(&established).await => {
                    match established.kind {
                        Kind::Control => accepting.control.accept(established).await,
                        Kind::Data => accepting.links.accept(established).await,
                    }
                }
                Some(Caller::Asking(asker, at)) => accepting.dialler.dial_back(asker, at).await,
                Some(Caller::Joining(_)) | None => {}
            }
        });
    }
}

/// This node as its own member list shows it.
fn own_member(shared: &Shared) -> Member {
    let own = shared.own();
    Member {
        peer: Peer {
            addr: own.addr().to_owned(),
            ..shared.local.peer.clone()
        },
        state: own.state(),
        facts: Arc::clone(own.facts()),
        departed: false,
        mesh_version: own::MESH_VERSION,
        rtt: None,
    }
}

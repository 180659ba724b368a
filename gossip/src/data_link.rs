//! Implements data links, which carry ordered messages between this node and one life (process run) of another node. A link has a bounded
//! queue for each channel, and at most one data connection, which is dialled when there is something to send and has one long-lived stream
//! for each channel and direction. One task writes them all (`together.rs`).
//!
//! The invariants:
//! - A message is written to one connection only, so it is never duplicated. What was written when a connection broke may be lost, and
//!   `Lost` says so for each channel that had been written to; what was still queued goes out on the next connection.
//! - A new connection is taken into use under the same lock that delivery holds, so nothing from an older connection is delivered
//!   after anything from a newer one.
//! - Both ends take connections into use in the same order (`choice.rs` decides), so crossing dials neither reorder nor lose anything.
//! - What a connection in use has acknowledged before its peer's goodbye is delivered before `Gone`, unless that takes longer than
//!   `READ_TO_END_TIMEOUT` or a newer life of the peer arrives meanwhile.
//!
//! Locks are taken in the order `telling`, `delivering`, `state`, outbox. The application (`Inbound`) is called under the first two only,
//! and may send from there.

mod choice;
mod together;

use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use arc_swap::ArcSwap;
use bytes::Bytes;
use quinn::{Connection, RecvStream};
use tokio::runtime::Handle;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tracing::{debug, warn};

use self::choice::Choice;
use self::together::write_together;
use crate::broadcast::read_broadcast;
use crate::collision::Begun;
use crate::control::Control;
use crate::dial_limiter::DialLimiter;
use crate::dialler::Dialler;
use crate::error::SendError;
use crate::frame::{Decoder, Encoder};
use crate::identity::{Identity, Life, NodeId};
use crate::inbound::{Channel, Inbound, LinkEvent};
use crate::own::Own;
use crate::quic::{self, CloseCode, DIAL_TIMEOUT, DialError, Established, Kind, Quic, Welcome};
use crate::silence::Silence;
use crate::stats::Counters;

/// The number of channels: the application's, plus the mesh's own for broadcasts.
const CHANNELS: usize = Channel::COUNT as usize + 1;

/// How much a writer takes out of the queue at once. Larger batches gain nothing and are lost together when the connection breaks.
const BATCH_BYTES: usize = 256 << 10;

/// The overhead in bytes charged for each queued message, so that empty messages cannot grow a queue without bound.
const MESSAGE_COST: usize = 32;

/// How much a reader takes from a stream at once.
const READ_BYTES: usize = 256 << 10;

/// How long a peer's goodbye waits for its earlier messages to be delivered. They have already arrived, so only a starved node times out.
const READ_TO_END_TIMEOUT: Duration = Duration::from_secs(2);

/// The initial backoff before a broken connection is redialled. It doubles up to 2 s, with jitter.
const REDIAL_MIN: Duration = Duration::from_millis(50);
const REDIAL_MAX: Duration = Duration::from_secs(2);

/// The most outgoing data handshakes in progress at once. More gain nothing on one processor, and a waiting dial becomes unnecessary if the
/// peer connects first. Without this limit, a hundred nodes that all sent to each other at once, in one process on two cores, had not
/// finished after two minutes. An unanswered dial frees its slot after a while, but that is rare, since the peers are members.
const DIALS_AT_ONCE: usize = 3;
const DIAL_PATIENCE: Duration = Duration::from_secs(1);

/// The first byte of a channel's stream, before the channel's number.
const TAG_CHANNEL: u8 = 6;

/// The parts of the mesh that data links depend on.
pub(crate) struct LinkContext {
    pub(crate) quic: Arc<Quic>,
    pub(crate) control: Arc<Control>,
    pub(crate) dialler: Arc<Dialler>,
    pub(crate) counters: Arc<Counters>,
    pub(crate) inbound: Arc<dyn Inbound>,
    /// What this node publishes in gossip, including its groups.
    pub(crate) own: Arc<Mutex<Own>>,
    pub(crate) queue_bytes_max: usize,
    pub(crate) message_bytes_max: usize,
    /// How many peers may be linked.
    pub(crate) peers_max: usize,
    pub(crate) started_at: Instant,
    pub(crate) runtime: Handle,
    pub(crate) tracker: TaskTracker,
    pub(crate) stop: CancellationToken,
}

/// The links to all members.
pub(crate) struct DataLinks {
    context: Arc<LinkContext>,
    /// The links by node name. Read on every send, and replaced only when members arrive or depart.
    by_node: ArcSwap<HashMap<NodeId, Arc<DataLink>>>,
    changing: Mutex<()>,
    dial_limiter: Arc<DialLimiter>,
}

impl DataLinks {
    pub(crate) fn new(context: LinkContext) -> Self {
        Self {
            context: Arc::new(context),
            by_node: ArcSwap::default(),
            changing: Mutex::new(()),
            dial_limiter: DialLimiter::new(DIALS_AT_ONCE, DIAL_PATIENCE),
        }
    }

    /// Returns the node process that is linked under this name, if any.
    pub(crate) fn life(&self, node: &NodeId) -> Option<Life> {
        self.by_node.load().get(node).map(|link| link.life.clone())
    }

    /// Whether a node is linked: a member, and not gone.
    pub(crate) fn is_linked(&self, node: &NodeId) -> bool {
        self.by_node.load().contains_key(node)
    }

    pub(crate) fn send(&self, to: &NodeId, channel: Channel, message: Bytes) -> Result<(), SendError> {
        if self.context.stop.is_cancelled() {
            return Err(SendError::Closed);
        }
        match self.by_node.load().get(to) {
            Some(link) => link.send(channel, message),
            None => Err(SendError::UnknownNode { node: to.clone() }),
        }
    }

    /// Gets or creates the link to this node process, ending any link to an older process. `None` if a newer one is linked.
    pub(crate) fn ensure(&self, identity: &Identity) -> Option<Arc<DataLink>> {
        let changing = self.changing.lock().expect("nothing panics under this lock");
        let life = identity.peer.life();
        let links = self.by_node.load_full();
        let older = match links.get(&life.node) {
            Some(link) if link.life.generation > life.generation => return None,
            Some(link) if link.life.generation == life.generation => return Some(link.clone()),
            older => older.cloned(),
        };
        self.context.dialler.book().hear(&life, identity.gossip_addr, None);
        let link = Arc::new(DataLink::new(
            self.context.clone(),
            self.dial_limiter.clone(),
            identity.clone(),
        ));
        let mut links = (*links).clone();
        links.insert(life.node, link.clone());
        // The older life is over before a message can go to the newer one.
        if let Some(older) = older {
            older.end();
        }
        self.by_node.store(Arc::new(links));
        drop(changing);
        Some(link)
    }

    /// Closes the connection to a peer that said goodbye, and waits until everything received from it is delivered. A node leaves once QUIC
    /// has acknowledged its messages, which may be before they are read here.
    pub(crate) async fn read_to_end(&self, life: &Life) {
        let link = self.by_node.load().get(&life.node).cloned();
        let Some(link) = link.filter(|link| link.life == *life) else {
            return;
        };
        // The peer's own close may be lost. A closed connection still gives what it has received, and then its readers end.
        if let Some(connection) = &link.state().current {
            CloseCode::Gone.close(connection);
        }
        link.readers.close();
        if timeout(READ_TO_END_TIMEOUT, link.readers.wait()).await.is_err() {
            warn!(peer = %link.identity.peer, "the last messages of a node that left were not read in time");
        }
    }

    /// Ends the link to a node process that has departed.
    pub(crate) fn retire(&self, life: &Life) {
        let _changing = self.changing.lock().expect("nothing panics under this lock");
        let links = self.by_node.load_full();
        let Some(link) = links.get(&life.node).filter(|link| link.life == *life) else {
            return;
        };
        let mut links = (*links).clone();
        links.remove(&life.node);
        self.by_node.store(Arc::new(links));
        link.end();
    }

    /// Accepts a data connection that a peer initiated.
    pub(crate) async fn accept(&self, established: Established) {
        let Some(welcome) = Welcome::prepare(&established.connection).await else {
            return;
        };
        match self.admit(&established) {
            Ok(link) => {
                welcome.let_in(&self.context.quic, &established).await;
                self.context.control.seen(link.life.clone()).await;
            }
            Err(code) => code.close(&established.connection),
        }
    }

    fn admit(&self, established: &Established) -> Result<Arc<DataLink>, CloseCode> {
        let links = self.by_node.load();
        if links.len() >= self.context.peers_max && !links.contains_key(&established.identity.peer.node) {
            self.context.quic.note_crowded(established, self.context.peers_max);
            return Err(CloseCode::Crowded);
        }
        if let Some(code) = self.context.control.turn_away(&established.identity.peer.life()) {
            return Err(code);
        }
        let link = self.ensure(&established.identity).ok_or(CloseCode::Superseded)?;
        link.adopt(established)?;
        Ok(link)
    }

    /// Closes the data connection to a node if it has been silent for too long. Returns whether an acknowledgement is outstanding on it.
    /// `ran` is as for [`Silence::look`].
    pub(crate) fn look(&self, node: &NodeId, ran: Duration) -> bool {
        let links = self.by_node.load();
        let Some(link) = links.get(node) else { return false };
        let state = &mut *link.state();
        let Some(connection) = &state.current else { return false };
        state.silence.look(ran, quic::traffic(connection));
        if state.silence.is_broken() {
            CloseCode::Silent.close(connection);
        }
        state.silence.is_owed()
    }

    /// Closes the connection to one node.
    pub(crate) fn close(&self, node: &NodeId, code: CloseCode) {
        if let Some(link) = self.by_node.load().get(node) {
            link.close(code);
        }
    }

    /// Cuts all data connections, simulating a network fault. They reconnect when there is something to send.
    pub(crate) fn cut(&self) {
        for link in self.by_node.load().values() {
            link.close(CloseCode::Cut);
        }
    }

    /// Waits until every queue is empty and all that was written has been received.
    pub(crate) async fn flush(&self) {
        let links = self.by_node.load_full();
        for link in links.values() {
            link.finish();
        }
        for link in links.values() {
            link.finished().await;
        }
    }
}

/// The ordered message link to one run of a peer's process.
pub(crate) struct DataLink {
    context: Arc<LinkContext>,
    dial_limiter: Arc<DialLimiter>,
    identity: Identity,
    life: Life,
    /// Held while link events are reported to the application, so that they are delivered one at a time.
    telling: Mutex<()>,
    state: Mutex<State>,
    channels: [ChannelState; CHANNELS],
    /// The tasks that read this link's connections and their streams.
    readers: TaskTracker,
    over: CancellationToken,
}

struct State {
    choice: Choice,
    current: Option<Connection>,
    /// Tracks how long an acknowledgement has been outstanding on the current connection.
    silence: Silence,
    /// Whether a task is dialling the peer. It continues until there is a connection.
    dialling: bool,
    over: bool,
}

#[derive(Default)]
struct ChannelState {
    out: Mutex<Outbox>,
    /// Notified when an empty queue gets a message.
    ready: Notify,
    /// The number of the connection whose messages may be delivered. The lock is held during delivery.
    delivering: Mutex<u64>,
}

#[derive(Default)]
struct Outbox {
    queue: VecDeque<Bytes>,
    bytes: usize,
    full: bool,
    /// The number of the connection whose writer drains this queue.
    writer: Option<u64>,
    /// Whether any message of this channel was written to the current connection.
    written: bool,
    finishing: bool,
    finished: bool,
    over: bool,
}

/// A sentinel connection number, which means that no connection's messages may be delivered.
const NONE_MAY_DELIVER: u64 = u64::MAX;

impl DataLink {
    fn new(context: Arc<LinkContext>, dial_limiter: Arc<DialLimiter>, identity: Identity) -> Self {
        let choice = Choice::new(context.quic.local().peer.node < identity.peer.node);
        Self {
            life: identity.peer.life(),
            identity,
            context,
            dial_limiter,
            telling: Mutex::new(()),
            state: Mutex::new(State {
                choice,
                current: None,
                silence: Silence::default(),
                dialling: false,
                over: false,
            }),
            channels: Default::default(),
            readers: TaskTracker::new(),
            over: CancellationToken::new(),
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("nothing panics under this lock")
    }

    fn channel(&self, channel: Channel) -> &ChannelState {
        &self.channels[usize::from(channel.index())]
    }

    fn out(&self, channel: Channel) -> MutexGuard<'_, Outbox> {
        self.channel(channel)
            .out
            .lock()
            .expect("nothing panics under this lock")
    }

    fn every_channel() -> impl Iterator<Item = Channel> {
        (0..=Channel::BROADCAST.index()).filter_map(Channel::from_wire)
    }

    fn tell(&self, event: LinkEvent) {
        self.context.inbound.link(&self.identity.peer, event);
    }

    /// Tells the application which of its channels may have lost messages.
    fn tell_lost(&self, lost: Vec<Channel>) {
        for channel in lost.into_iter().filter(|channel| channel.is_owners()) {
            self.tell(LinkEvent::Lost { channel });
        }
    }

    fn tell_writable(&self, channel: Channel) {
        if !channel.is_owners() {
            return;
        }
        let _telling = self
            .telling
            .lock()
            .expect("an owner that panics when told ends the mesh");
        // Nothing is told after `Gone`.
        if !self.state().over {
            self.tell(LinkEvent::Writable { channel });
        }
    }

    /// Queues a message. Never waits.
    fn send(self: &Arc<Self>, channel: Channel, message: Bytes) -> Result<(), SendError> {
        let max = self.context.message_bytes_max;
        if message.len() > max {
            return Err(SendError::TooLarge {
                len: message.len(),
                max,
            });
        }
        let mut out = self.out(channel);
        if out.over {
            return Err(SendError::UnknownNode {
                node: self.life.node.clone(),
            });
        }
        let cost = message.len() + MESSAGE_COST;
        // An empty queue takes any message, so that a small limit cannot block a large message for ever.
        if out.bytes + cost > self.context.queue_bytes_max && !out.queue.is_empty() {
            out.full = true;
            self.context.counters.queue_full.add(1);
            return Err(SendError::Full);
        }
        let was_empty = out.queue.is_empty();
        out.queue.push_back(message);
        out.bytes += cost;
        let served = out.writer.is_some();
        drop(out);
        if !served {
            self.connect();
        } else if was_empty {
            self.channel(channel).ready.notify_one();
        }
        Ok(())
    }

    /// Starts dialling, unless a connection is just being adopted, whose writers will pick up the queued messages.
    fn connect(self: &Arc<Self>) {
        let mut state = self.state();
        if !state.choice.is_connected() {
            self.begin_dial(&mut state);
        }
    }

    fn spawn_writers(self: &Arc<Self>, number: u64, connection: Connection) {
        let link = self.clone();
        let write = async move {
            let (link, connection) = (&link, &connection);
            let writers = Self::every_channel().map(|channel| async move {
                if let Err(error) = link.write(channel, number, connection).await {
                    // The connection is broken: the task that reads it reports what is lost.
                    debug!(peer = %link.identity.peer, %error, "a channel's stream broke");
                }
            });
            tokio::select! {
                biased;
                () = write_together(writers) => {}
                // Otherwise the writers of idle channels would outlive their connection.
                _ = connection.closed() => {}
            }
        };
        self.context.tracker.spawn_on(write, &self.context.runtime);
    }

    fn begin_dial(self: &Arc<Self>, state: &mut State) {
        if state.dialling || state.over {
            return;
        }
        state.dialling = true;
        let link = self.clone();
        let dial = async move {
            tokio::select! {
                () = link.dial() => {}
                () = link.over.cancelled() => {}
                () = link.context.stop.cancelled() => {}
            }
        };
        self.context.tracker.spawn_on(dial, &self.context.runtime);
    }

    /// Dials until there is a connection, whichever end initiates it.
    async fn dial(self: &Arc<Self>) {
        let mut wait = REDIAL_MIN;
        loop {
            let permit = self.dial_limiter.acquire().await;
            // Only now: the peer may have dialled this node meanwhile.
            if !self.state().choice.begin_attempt() {
                break;
            }
            // One limit for both steps: the other end counts on it (`choice.rs`).
            let result = permit.run(timeout(DIAL_TIMEOUT, self.dial_once())).await;
            match result.unwrap_or(Err(DialError::TimedOut)) {
                Ok(established) => match self.adopt(&established) {
                    Ok(()) => return,
                    Err(code) => code.close(&established.connection),
                },
                // The other end decides, and is dialling this node.
                Err(DialError::Closed(CloseCode::Duplicate)) => {}
                Err(error) => {
                    self.context.counters.dial_failures.add(1);
                    debug!(peer = %self.identity.peer, %error, "no data connection");
                }
            }
            self.state().choice.attempt_failed();
            sleep(wait.mul_f64(rand::random_range(0.8..1.2))).await;
            wait = (wait * 2).min(REDIAL_MAX);
        }
        // If the connection has already broken again, its reader saw a dial under way and left the redial to this task.
        let mut state = self.state();
        state.dialling = false;
        if !state.choice.is_connected() && self.has_something_to_send() {
            self.begin_dial(&mut state);
        }
    }

    fn has_something_to_send(&self) -> bool {
        Self::every_channel().any(|channel| !self.out(channel).queue.is_empty())
    }

    async fn dial_once(&self) -> Result<Established, DialError> {
        let contact = self.context.dialler.find(&self.life, Kind::Data).await?;
        if contact.identity.peer.life() != self.life {
            // Another life has this address now; the control connection will notice it, too.
            CloseCode::Gone.close(&contact.connection);
            return Err(DialError::Closed(CloseCode::Gone));
        }
        self.context.quic.join(contact).await
    }

    /// Makes this the link's active connection, or returns the code with which to close it.
    fn adopt(self: &Arc<Self>, established: &Established) -> Result<(), CloseCode> {
        // The peer may be writing already, so its goodbye waits from here on.
        let _adopting = self.readers.token();
        let _telling = self
            .telling
            .lock()
            .expect("an owner that panics when told ends the mesh");
        let (number, replaced) = {
            let mut state = self.state();
            if state.over {
                return Err(CloseCode::Gone);
            }
            let now = self.context.started_at.elapsed();
            if !state.choice.admits(now, established.begun) {
                return Err(CloseCode::Duplicate);
            }
            (state.choice.take(now, established.begun), state.current.take())
        };
        // Not under the state's lock: the owner may send a message while it is handed one. What is sent meanwhile stays queued.
        self.only_deliver(number);
        let mut state = self.state();
        state.current = Some(established.connection.clone());
        state.silence = Silence::default();
        if established.begun == Begun::ByUs {
            state.dialling = false;
        }
        let lost = self.take_lost();
        for channel in Self::every_channel() {
            self.out(channel).writer = Some(number);
        }
        self.spawn_writers(number, established.connection.clone());
        drop(state);
        match replaced {
            Some(replaced) => {
                CloseCode::Duplicate.close(&replaced);
                self.context.counters.links_lost.add(1);
            }
            None => self.context.counters.data_connections.add(1),
        }
        self.tell_lost(lost);
        self.tell(LinkEvent::Connected);
        let read = self.clone().read(number, established.connection.clone());
        let read = self.readers.track_future(read);
        self.context.tracker.spawn_on(read, &self.context.runtime);
        Ok(())
    }

    /// Restricts delivery to messages from the connection with this number. The caller holds the `telling` lock, so calls never overlap.
    fn only_deliver(&self, number: u64) {
        for channel in &self.channels {
            *channel
                .delivering
                .lock()
                .expect("an owner that panics on a message ends the mesh") = number;
        }
    }

    /// Returns the channels that were written to on the connection that has ended, and clears their `written` flags.
    fn take_lost(&self) -> Vec<Channel> {
        let lost = |channel: &Channel| std::mem::take(&mut self.out(*channel).written);
        Self::every_channel().filter(lost).collect()
    }

    /// Handles the loss of the connection with this number.
    fn lost(self: &Arc<Self>, number: u64) {
        let _telling = self
            .telling
            .lock()
            .expect("an owner that panics when told ends the mesh");
        let mut state = self.state();
        if state.over || !state.choice.lost(number) {
            return;
        }
        state.current = None;
        self.context.counters.data_connections.subtract(1);
        self.context.counters.links_lost.add(1);
        for channel in Self::every_channel() {
            self.out(channel).writer = None;
        }
        let lost = self.take_lost();
        if self.has_something_to_send() {
            self.begin_dial(&mut state);
        }
        drop(state);
        self.tell_lost(lost);
    }

    /// Ends the link because the peer has departed. Nothing more is delivered from it, and its queued messages are dropped.
    fn end(&self) {
        let _telling = self
            .telling
            .lock()
            .expect("an owner that panics when told ends the mesh");
        if std::mem::replace(&mut self.state().over, true) {
            return;
        }
        self.over.cancel();
        self.only_deliver(NONE_MAY_DELIVER);
        let mut state = self.state();
        if let Some(connection) = state.current.take() {
            CloseCode::Gone.close(&connection);
            self.context.counters.data_connections.subtract(1);
        }
        for channel in &self.channels {
            let mut out = channel.out.lock().expect("nothing panics under this lock");
            self.context.counters.dropped.add(out.queue.len() as u64);
            *out = Outbox {
                over: true,
                finished: true,
                ..Outbox::default()
            };
            channel.ready.notify_one();
        }
        drop(state);
        self.tell(LinkEvent::Gone);
    }

    fn close(&self, code: CloseCode) {
        if let Some(connection) = &self.state().current {
            code.close(connection);
        }
    }

    /// Lets writers end once their queues are empty.
    fn finish(&self) {
        for channel in &self.channels {
            let mut out = channel.out.lock().expect("nothing panics under this lock");
            out.finishing = true;
            out.finished = out.queue.is_empty() && !out.written;
            channel.ready.notify_one();
        }
    }

    /// Waits until all channels are flushed after `finish`. The caller must apply a timeout.
    async fn finished(&self) {
        while !Self::every_channel().all(|channel| self.out(channel).finished) {
            sleep(Duration::from_millis(5)).await;
        }
    }

    async fn write(
        self: &Arc<Self>,
        channel: Channel,
        number: u64,
        connection: &Connection,
    ) -> Result<(), quinn::WriteError> {
        // Most channels of most links are never used, and get no stream.
        loop {
            match self.outbox_of(channel, number).map(|out| out.queue.is_empty()) {
                Some(true) => self.channel(channel).ready.notified().await,
                Some(false) => break,
                None => return Ok(()),
            }
        }
        let mut stream = connection.open_uni().await?;
        stream.write_all(&[TAG_CHANNEL, channel.index()]).await?;
        let mut encoder = Encoder::default();
        loop {
            match self.take_batch(channel, number, &mut encoder) {
                Batch::Some { has_room_again } => {
                    if has_room_again {
                        self.tell_writable(channel);
                    }
                    stream.write_all_chunks(&mut encoder.take()).await?;
                }
                Batch::None => self.channel(channel).ready.notified().await,
                Batch::Finished => {
                    let _ = stream.finish();
                    let _ = stream.stopped().await;
                    self.out(channel).finished = true;
                    return Ok(());
                }
                Batch::NotOurs => return Ok(()),
            }
        }
    }

    /// The channel's outbox, if the connection with this number still serves it.
    fn outbox_of(&self, channel: Channel, number: u64) -> Option<MutexGuard<'_, Outbox>> {
        let out = self.out(channel);
        if out.writer != Some(number) {
            // A writer may have been woken in the place of its successor.
            drop(out);
            self.channel(channel).ready.notify_one();
            return None;
        }
        Some(out)
    }

    fn take_batch(&self, channel: Channel, number: u64, encoder: &mut Encoder) -> Batch {
        let Some(mut out) = self.outbox_of(channel, number) else {
            return Batch::NotOurs;
        };
        let (mut bytes, mut count) = (0, 0);
        while bytes < BATCH_BYTES {
            let Some(message) = out.queue.pop_front() else {
                break;
            };
            bytes += message.len() + MESSAGE_COST;
            count += 1;
            encoder.push(message);
        }
        if count == 0 {
            return if out.finishing { Batch::Finished } else { Batch::None };
        }
        out.bytes -= bytes;
        out.written = true;
        self.context.counters.messages_sent.add(count);
        // Half empty, so that a sender which waits can then send more than one message.
        let has_room_again = out.full && out.bytes <= self.context.queue_bytes_max / 2;
        if has_room_again {
            out.full = false;
        }
        Batch::Some { has_room_again }
    }

    async fn read(self: Arc<Self>, number: u64, connection: Connection) {
        let error = loop {
            match connection.accept_uni().await {
                Ok(stream) => {
                    let (link, connection) = (self.clone(), connection.clone());
                    let read = async move {
                        if let Err(why) = link.read_channel(number, stream).await
                            && connection.close_reason().is_none()
                        {
                            let node = &link.identity.peer.node;
                            link.context.quic.note_malformed(&connection, node, why);
                            CloseCode::Malformed.close(&connection);
                        }
                    };
                    let read = self.readers.track_future(read);
                    self.context.tracker.spawn_on(read, &self.context.runtime);
                }
                Err(error) => break error,
            }
        };
        debug!(peer = %self.identity.peer, %error, "data connection lost");
        self.lost(number);
    }

    async fn read_channel(self: &Arc<Self>, number: u64, mut stream: RecvStream) -> Result<(), String> {
        let mut head = [0; 2];
        stream.read_exact(&mut head).await.map_err(|error| error.to_string())?;
        let channel = match head {
            [TAG_CHANNEL, channel] => Channel::from_wire(channel).ok_or("no such channel")?,
            // Of a later version.
            _ => return Ok(()),
        };
        let mut decoder = Decoder::new(self.context.message_bytes_max);
        while let Some(chunk) = stream
            .read_chunk(READ_BYTES, true)
            .await
            .map_err(|error| error.to_string())?
        {
            decoder.feed(chunk.bytes);
            if !self.deliver(channel, number, &mut decoder)? {
                return Ok(());
            }
        }
        Ok(())
    }

    /// Delivers the decoder's complete messages. Returns false if this connection's messages may no longer be delivered.
    fn deliver(&self, channel: Channel, number: u64, decoder: &mut Decoder) -> Result<bool, String> {
        let delivering = self
            .channel(channel)
            .delivering
            .lock()
            .expect("an owner that panics on a message ends the mesh");
        if *delivering != number {
            return Ok(false);
        }
        let mut count = 0;
        while let Some(message) = decoder.next().map_err(|error| error.to_string())? {
            count += 1;
            if channel == Channel::BROADCAST {
                let (group, message) = read_broadcast(message).ok_or("a broadcast that cannot be read")?;
                // Its sender may not have heard yet that we left.
                if self.is_member(&group) {
                    self.context.inbound.broadcast(&self.identity.peer, &group, message);
                }
            } else {
                self.context.inbound.message(&self.identity.peer, channel, message);
            }
        }
        self.context.counters.messages_received.add(count);
        Ok(true)
    }

    /// Whether this node has members in the group.
    fn is_member(&self, group: &str) -> bool {
        let own = self.context.own.lock().expect("nothing panics under this lock");
        own.members_of(group) > 0
    }
}

enum Batch {
    Some {
        has_room_again: bool,
    },
    None,
    /// The queue is empty, and will get no more messages.
    Finished,
    /// Another connection's writer has taken over the queue.
    NotOurs,
}

//! Implements the gossip library's transport over our control connections. No other file exchanges messages with the library.
//!
//! `send` only queues a message. The library's single task awaits it between receiving and ticking, so dialling there would block the
//! failure detector for seconds.
//!
//! At each tick the library tries to gossip with three nodes at their advertised addresses. Those messages are dropped: the membership task
//! is notified of the tick, and chooses the partners itself (`pace.rs`).

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use chitchat::transport::{Socket, Transport};
use chitchat::{ChitchatMessage, Deserializable, Serializable};
use tokio::sync::{Notify, mpsc};
use tokio::time::Instant;
use tracing::warn;

use crate::control::{Control, ReceivedGossip};
use crate::gossip_filter;
use crate::gossip_filter::life_limiter::LifeLimiter;
use crate::identity::{Life, NodeId};
use crate::inbound::BoxFuture;
use crate::stats::Counters;
use crate::tick_monitor::TickMonitor;

/// How many received gossip messages may wait for the gossip library. Further ones are dropped, which gossip recovers from by itself.
pub(crate) const INBOX_LEN_MAX: usize = 256;

/// A gossip tick delayed by more than this counts as late. On a machine with spare capacity, network and scheduler delays are smaller.
const LATE_AFTER: Duration = Duration::from_millis(20);

/// Refused messages are logged at most once in this time: a peer that sends one sends many.
const WARN_EVERY: Duration = Duration::from_secs(10);

/// The state shared between the gossip library's socket and the membership task.
#[derive(Debug, Default)]
pub(crate) struct Turns {
    /// Notified when the library has ticked, or has taken a message.
    pub(crate) turned: Notify,
    pub(crate) has_ticked: AtomicBool,
    pub(crate) has_received: AtomicBool,
    /// The highest version of this node's own gossip state.
    pub(crate) stated_up_to: AtomicU64,
}

/// The transport that the gossip library is started with. It provides a single socket, backed by the control connections.
pub(crate) struct GossipTransport {
    local: Life,
    control: Arc<Control>,
    inbox: Mutex<Option<mpsc::Receiver<ReceivedGossip>>>,
    counters: Arc<Counters>,
    interval: Duration,
    pub(crate) turns: Arc<Turns>,
}

impl GossipTransport {
    /// Creates the transport. `interval` is how often the gossip library ticks.
    pub(crate) fn new(
        local: Life,
        control: Arc<Control>,
        inbox: mpsc::Receiver<ReceivedGossip>,
        counters: Arc<Counters>,
        interval: Duration,
    ) -> Self {
        Self {
            local,
            control,
            inbox: Mutex::new(Some(inbox)),
            counters,
            interval,
            turns: Arc::default(),
        }
    }
}

impl Transport for GossipTransport {
    fn open<'life, 'future>(&'life self, _: SocketAddr) -> BoxFuture<'future, anyhow::Result<Box<dyn Socket>>>
    where
        'life: 'future,
        Self: 'future,
    {
        Box::pin(async {
            let inbox = self.inbox.lock().expect("nothing panics under this lock").take();
            let inbox = inbox.ok_or_else(|| anyhow::anyhow!("the mesh has one socket"))?;
            let socket: Box<dyn Socket> = Box::new(GossipSocket {
                local: self.local.clone(),
                lives: LifeLimiter::default(),
                warned_at: None,
                control: self.control.clone(),
                inbox,
                counters: self.counters.clone(),
                interval: self.interval,
                ticks: TickMonitor::new(self.interval),
                opened_at: Instant::now(),
                turns: self.turns.clone(),
                has_given: false,
            });
            Ok(socket)
        })
    }
}

struct GossipSocket {
    local: Life,
    lives: LifeLimiter,
    warned_at: Option<Instant>,
    control: Arc<Control>,
    inbox: mpsc::Receiver<ReceivedGossip>,
    counters: Arc<Counters>,
    interval: Duration,
    ticks: TickMonitor,
    opened_at: Instant,
    turns: Arc<Turns>,
    /// Whether the gossip library received a message in the previous iteration of its loop.
    has_given: bool,
}

impl GossipSocket {
    /// Validates and decodes an incoming gossip message. Returns `None`, and counts the refusal, if the message breaks a rule.
    fn read(&mut self, from: SocketAddr, bytes: &[u8]) -> Option<ChitchatMessage> {
        let mut read = || -> anyhow::Result<ChitchatMessage> {
            let bytes = gossip_filter::check(&self.local, self.turns.stated_up_to.load(Ordering::Acquire), bytes)?;
            self.lives.admit(self.opened_at.elapsed(), &bytes)?;
            ChitchatMessage::deserialize(&mut &bytes[..])
        };
        match read() {
            Ok(message) => Some(message),
            Err(error) => {
                self.counters.gossip_refused.add(1);
                if self.warned_at.is_none_or(|at| at.elapsed() >= WARN_EVERY) {
                    self.warned_at = Some(Instant::now());
                    let peer = self.control.node_of(from);
                    warn!(peer = peer.as_ref().map(NodeId::as_str), %error, "a gossip message is refused");
                }
                None
            }
        }
    }

    /// Called at the start of each iteration of the gossip library's loop. Notifies the membership task of a handled message or a tick, and
    /// records how late the tick was.
    fn turn(&mut self) {
        if std::mem::take(&mut self.has_given) {
            self.turns.has_received.store(true, Ordering::Release);
            self.turns.turned.notify_one();
        }
        let Some(late) = self.ticks.observe(self.opened_at.elapsed()) else {
            return;
        };
        self.turns.has_ticked.store(true, Ordering::Release);
        self.turns.turned.notify_one();
        let counters = &self.counters;
        counters.gossip_ticks.add(1);
        counters.gossip_ticks_late_20ms.add(u64::from(late > LATE_AFTER));
        counters.gossip_ticks_late_interval.add(u64::from(late > self.interval));
        let late_us = u64::try_from(late.as_micros()).unwrap_or(u64::MAX);
        counters.gossip_tick_late_max_us.raise_to(late_us);
    }
}

impl Socket for GossipSocket {
    fn send<'life, 'future>(
        &'life mut self,
        to: SocketAddr,
        message: ChitchatMessage,
    ) -> BoxFuture<'future, anyhow::Result<()>>
    where
        'life: 'future,
        Self: 'future,
    {
        if to.port() == 0 {
            let bytes = message.serialize_to_vec();
            if !gossip_filter::is_empty_ack(&bytes) {
                self.control.gossip(to, bytes.into());
            }
        }
        Box::pin(std::future::ready(Ok(())))
    }

    fn recv<'life, 'future>(&'life mut self) -> BoxFuture<'future, anyhow::Result<(SocketAddr, ChitchatMessage)>>
    where
        'life: 'future,
        Self: 'future,
    {
        self.turn();
        Box::pin(async {
            loop {
                let (from, bytes, _place) = self
                    .inbox
                    .recv()
                    .await
                    .ok_or_else(|| anyhow::anyhow!("the mesh has stopped"))?;
                if let Some(message) = self.read(from, &bytes) {
                    self.has_given = true;
                    return Ok((from, message));
                }
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks that gossip messages can be serialized. `chitchat` is pinned because later versions hide that API; this test fails to compile
    /// if the pin is lifted by mistake.
    #[test]
    fn gossip_messages_survive_the_wire() {
        let message = ChitchatMessage::BadCluster;
        let bytes = message.serialize_to_vec();
        assert_eq!(ChitchatMessage::deserialize(&mut &bytes[..]).unwrap(), message);
    }
}

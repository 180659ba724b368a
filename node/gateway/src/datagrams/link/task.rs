//! The task that serves a client's datagram link. It passes the client's datagrams to the WebSocket's intake, and makes the outbox write
//! when the sequencer has something due.

use std::pin::pin;
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use rookery_datagrams::Damaged;
use rookery_datagrams::webtransport::{Datagrams, Session};
use tokio::time::{Instant, sleep_until};
use tokio_util::task::AbortOnDropHandle;
use tracing::debug;

use super::Link;
use crate::datagrams::counters::{Counters, Outcome};
use crate::outbox::Outbox;

/// The retry delay for a flush that is due while the WebSocket is full.
const BLOCKED_PAUSE_MS: u64 = 20;

/// How often a link updates the metrics and checks the client's packet rate: the interval while datagrams arrive, and the longest interval.
const AUDIT_EVERY_MS: (u64, u64) = (500, 5_000);

/// The receiving side of a WebSocket connection, as its datagram link uses it.
pub(crate) trait Socket: Send + Sync {
    /// Routes the WebSocket's frames through `link` from now on. `None` if its session is over.
    fn attach(&self, link: &Arc<Link>) -> Option<Attached>;

    /// Takes a datagram, and handles the frames that are next in order.
    fn take_datagram(&self, now: Instant, datagram: &Bytes) -> Result<(), Damaged>;
}

/// What a WebSocket connection returns to a datagram link that has attached to it.
pub(crate) struct Attached {
    pub(crate) outbox: Arc<Outbox>,
    /// How many frames per second the connection's rate limits let the client send, including bursts.
    pub(crate) frames_per_s: u64,
}

/// The state of the task that serves a datagram link. When it is dropped, all frames fall back to the WebSocket.
pub(crate) struct Running {
    link: Arc<Link>,
    /// The WebSocket's receiving side. The reference is weak, so that the socket is closed when its own task ends.
    socket: Weak<dyn Socket>,
    outbox: Arc<Outbox>,
    frames_per_s: u64,
    audited: Audited,
}

/// QUIC's packet counts at the last check of the client's packet rate.
#[derive(Default)]
struct Audited {
    at_ms: u64,
    received: u64,
    sent: u64,
    lost: u64,
}

impl Running {
    /// Creates a datagram link and attaches it to a WebSocket. `None` if that socket is gone.
    pub(crate) fn attach(socket: Weak<dyn Socket>, datagrams: Datagrams, counters: &Arc<Counters>) -> Option<Self> {
        let link = Arc::new(Link::new(datagrams, counters));
        let Attached { outbox, frames_per_s } = socket.upgrade()?.attach(&link)?;
        Some(Self {
            link,
            socket,
            outbox,
            frames_per_s,
            audited: Audited::default(),
        })
    }

    /// Serves the session until its connection ends.
    pub(crate) async fn run(mut self, mut session: Session) {
        let (link, connection) = (Arc::clone(&self.link), session.connection().clone());
        // In a task of its own, or each datagram would have the stream read too. The session closes its connection when it is dropped.
        let _session = AbortOnDropHandle::new(tokio::spawn(async move { session.ended().await }));
        let mut timer = pin!(sleep_until(link.began));
        let (mut sooner, mut now) = (pin!(link.sooner.notified()), Instant::now());
        let fault = loop {
            let now_ms = link.ms(now);
            if now_ms >= self.audited.at_ms + AUDIT_EVERY_MS.0 && !self.audit(now_ms, &connection) {
                break Some(Damaged("there are too many"));
            }
            timer
                .as_mut()
                .reset(link.began + Duration::from_millis(self.flush_if_due(now_ms)));
            let datagram = tokio::select! {
                biased;
                datagram = link.datagrams.receive() => match datagram {
                    Some(datagram) => Some(datagram),
                    None => break None,
                },
                () = &mut timer => None,
                () = &mut sooner => {
                    sooner.set(link.sooner.notified());
                    None
                }
            };
            now = Instant::now();
            if let Some((datagram, socket)) = datagram.zip(self.socket.upgrade())
                && let Err(damaged) = socket.take_datagram(now, &datagram)
            {
                break Some(damaged);
            }
            tokio::task::consume_budget().await;
        };
        if let Some(error) = fault {
            debug!(
                peer = %connection.remote_address(), %error, "a client's datagrams are not taken any more"
            );
            link.counters.count(Outcome::Expelled);
        }
        self.audit(link.ms(now), &connection);
    }

    /// Flushes the link if its sequencer has something due. Returns the time at which the task must next wake.
    fn flush_if_due(&self, now_ms: u64) -> u64 {
        let mut state = self.link.state.lock();
        let mut due_ms = state.sequencer.next_wake();
        if due_ms.is_some_and(|due_ms| due_ms <= now_ms) {
            state.wake_ms = 0;
            drop(state);
            self.outbox.write_unless_awake();
            state = self.link.state.lock();
            let later = |due_ms| {
                if due_ms <= now_ms {
                    now_ms + BLOCKED_PAUSE_MS
                } else {
                    due_ms
                }
            };
            due_ms = state.sequencer.next_wake().map(later);
        }
        state.wake_ms = due_ms.unwrap_or(u64::MAX).min(self.audited.at_ms + AUDIT_EVERY_MS.1);
        state.wake_ms
    }

    /// Updates the metrics, and returns whether the client's packet rate is acceptable: no more than its frames, their repeats and its
    /// answers need. The session's rate limits count only frames, so this check bounds repeats and whatever else QUIC lets a client send.
    fn audit(&mut self, now_ms: u64, connection: &quinn::Connection) -> bool {
        let (stats, counters) = (connection.stats(), &self.link.counters);
        let now = Audited {
            at_ms: now_ms,
            received: stats.udp_rx.datagrams,
            sent: stats.udp_tx.datagrams,
            lost: stats.path.lost_packets,
        };
        let counts = self.link.state.lock().sequencer.take_counts();
        for (counter, by) in [
            (&counters.datagrams[0], counts.received),
            (&counters.datagrams[1], counts.sent),
            (&counters.lost[0], counts.missed),
            (&counters.lost[1], now.lost.saturating_sub(self.audited.lost)),
            (&counters.repairs, counts.repaired),
            (&counters.oversized, counts.oversized),
            (&counters.fallbacks, counts.fallbacks),
        ] {
            counter.inc_by(by);
        }
        let seconds = (now_ms - self.audited.at_ms).div_ceil(1_000);
        let allowed = 3 * self.frames_per_s * seconds + (now.sent - self.audited.sent).min(2_000 * seconds);
        let received = now.received - self.audited.received;
        self.audited = now;
        received <= allowed
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.link.leave_to_socket();
        self.outbox.write_unless_awake();
    }
}

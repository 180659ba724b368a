//! A socket's second way. The outbox sends through its sequencer and the intake receives through it, so both see the frames that a socket
//! alone would carry. One task reads the datagrams and keeps the sequencer's time.
//!
//! Locks are taken in the order intake, outbox, link. A link outlives its QUIC connection, because the socket's frames stay numbered.

use std::pin::pin;
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use rookery_datagrams::webtransport::{Datagrams, Session};
use rookery_datagrams::{Damaged, Sequencer, Transport, Wires};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until};
use tokio_util::task::AbortOnDropHandle;
use tracing::debug;

use super::{Counters, Outcome};
use crate::outbox::Outbox;

/// While the socket is full nothing can be flushed. What is due is tried again after this time.
const BLOCKED_PAUSE_MS: u64 = 20;

/// How often a link counts for the metrics and checks the client's packets: while datagrams come, and at the least.
const AUDIT_EVERY_MS: (u64, u64) = (500, 5_000);

/// What a link needs of its socket's receiving side.
pub(crate) trait Socket: Send + Sync {
    /// Has the socket's frames pass through the link from now on. None if its session is over.
    fn attach(&self, link: &Arc<Link>) -> Option<Attached>;

    /// Takes a datagram, and handles the frames that are next in order.
    fn take_datagram(&self, now: Instant, datagram: &Bytes) -> Result<(), Damaged>;
}

/// What a socket tells its new link.
pub(crate) struct Attached {
    pub(crate) outbox: Arc<Outbox>,
    /// How many frames its limits let the client send in a second, bursts included.
    pub(crate) frames_per_s: u64,
}

#[derive(Debug)]
pub(crate) struct Link {
    state: Mutex<State>,
    datagrams: Datagrams,
    began: Instant,
    /// A flush needs the task before it would wake.
    sooner: Notify,
    counters: Arc<Counters>,
}

#[derive(Debug, Default)]
struct State {
    sequencer: Sequencer,
    /// When the task wakes.
    wake_ms: u64,
    /// The transport under which the session is counted.
    counted: Transport,
}

struct Both<'a, F> {
    socket: F,
    datagrams: &'a Datagrams,
}

impl<F: FnMut(&[u8])> Wires for Both<'_, F> {
    fn socket(&mut self, frame: &[u8]) {
        (self.socket)(frame);
    }

    fn datagram(&mut self, datagram: &[u8]) {
        self.datagrams.send(datagram);
    }
}

impl Link {
    /// Makes the link of a socket. None if that is gone.
    pub(super) fn attach(socket: Weak<dyn Socket>, datagrams: Datagrams, counters: &Arc<Counters>) -> Option<Running> {
        let link = Arc::new(Self {
            state: Mutex::default(),
            datagrams,
            began: Instant::now(),
            sooner: Notify::new(),
            counters: Arc::clone(counters),
        });
        let Attached { outbox, frames_per_s } = socket.upgrade()?.attach(&link)?;
        Some(Running {
            link,
            socket,
            outbox,
            frames_per_s,
            audited: Audited::default(),
        })
    }

    /// Sends these frames and whatever else is due. What has to take the socket is given to `socket`.
    pub(crate) fn flush(&self, frames: impl Iterator<Item = Bytes>, socket: impl FnMut(&[u8])) {
        let (state, datagrams) = (&mut *self.state.lock(), &self.datagrams);
        frames.for_each(|frame| state.sequencer.push(frame));
        (state.sequencer).flush(self.ms(Instant::now()), &mut Both { socket, datagrams });
        self.count_transport(state);
        if let Some(sooner_ms) = state.sequencer.next_wake().filter(|at_ms| *at_ms < state.wake_ms) {
            state.wake_ms = sooner_ms;
            self.sooner.notify_one();
        }
    }

    /// Leaves all frames to the socket from the next flush on, the unconfirmed ones too.
    pub(crate) fn leave_to_socket(&self) {
        let state = &mut *self.state.lock();
        state.sequencer.close();
        self.count_transport(state);
    }

    /// Closes the QUIC connection, which ends the task.
    pub(crate) fn close(&self) {
        self.datagrams.close();
    }

    pub(crate) fn take_datagram(&self, now: Instant, datagram: &Bytes) -> Result<(), Damaged> {
        self.state.lock().sequencer.take_datagram(self.ms(now), datagram)
    }

    pub(crate) fn take_from_socket(&self, frame: &[u8]) -> Result<bool, Damaged> {
        self.state.lock().sequencer.take_from_socket(frame)
    }

    pub(crate) fn next_frame(&self) -> Option<Bytes> {
        self.state.lock().sequencer.next_frame()
    }

    fn count_transport(&self, state: &mut State) {
        let transport = state.sequencer.transport();
        if std::mem::replace(&mut state.counted, transport) != transport {
            (self.counters.sessions).add(if transport == Transport::Datagrams { 1 } else { -1 });
        }
    }

    fn ms(&self, now: Instant) -> u64 {
        (now - self.began).as_millis() as u64
    }
}

/// The task's side of a link. When it is dropped, the socket takes over.
pub(super) struct Running {
    link: Arc<Link>,
    /// Weak, so that the socket is closed when its own task ends.
    socket: Weak<dyn Socket>,
    outbox: Arc<Outbox>,
    frames_per_s: u64,
    audited: Audited,
}

/// QUIC's counts of packets at the last audit.
#[derive(Default)]
struct Audited {
    at_ms: u64,
    received: u64,
    sent: u64,
    lost: u64,
}

impl Running {
    /// Serves the session until its connection ends.
    pub(super) async fn run(mut self, mut session: Session) {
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
            debug!(peer = %connection.remote_address(), %error, "a client's datagrams are not taken any more");
            link.counters.count(Outcome::Expelled);
        }
        self.audit(link.ms(now), &connection);
    }

    /// Returns when the task has to wake.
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

    /// Moves the metrics. Returns whether the client has sent no more packets than its frames, their repeats and its answers need. The
    /// session's limits count only frames, so this bounds repeats and whatever else QUIC lets a client send.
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

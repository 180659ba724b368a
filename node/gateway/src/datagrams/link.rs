//! The datagram path (`Link`) that a client has in addition to its WebSocket. The outbox sends through its sequencer and the intake
//! receives through it, so both see the same frames as with a WebSocket alone. The link depends on neither of them: `task` connects the
//! three.
//!
//! Locks are taken in the order intake, outbox, link. A link outlives its QUIC connection, because the WebSocket's frames stay numbered.

pub(crate) mod task;

use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use rookery_datagrams::webtransport::Datagrams;
use rookery_datagrams::{Damaged, Sequencer, Transport, Wires};
use tokio::sync::Notify;
use tokio::time::Instant;

use super::counters::Counters;

#[derive(Debug)]
pub(crate) struct Link {
    state: Mutex<State>,
    datagrams: Datagrams,
    began: Instant,
    /// Notified when a flush needs the link's task to wake earlier than planned.
    sooner: Notify,
    counters: Arc<Counters>,
}

#[derive(Debug, Default)]
struct State {
    sequencer: Sequencer,
    /// When the link's task will next wake, in milliseconds since the link began.
    wake_ms: u64,
    /// The transport under which the session is currently counted in the metrics.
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
    fn new(datagrams: Datagrams, counters: &Arc<Counters>) -> Self {
        Self {
            state: Mutex::default(),
            datagrams,
            began: Instant::now(),
            sooner: Notify::new(),
            counters: Arc::clone(counters),
        }
    }

    /// Sends these frames and whatever else is due. Frames that must go over the WebSocket instead of datagrams are passed to `socket`.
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

    /// Sends all frames over the WebSocket from the next flush on, including those whose datagrams are unconfirmed.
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

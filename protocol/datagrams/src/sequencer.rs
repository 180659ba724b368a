//! One end of a connection that has both a socket and datagrams. It numbers the frames that it sends (`outgoing`), puts those that it gets
//! in order (`incoming`), and judges whether datagrams work (`path`). Both ends run the same machine.
//!
//! Pure. Times are milliseconds of any steady clock.

#![deny(clippy::disallowed_methods)]

mod incoming;
mod outgoing;
mod path;

use std::ops::Range;

use bytes::Bytes;

use self::incoming::Incoming;
use self::outgoing::{Outgoing, Repeats};
use self::path::Path;
use crate::envelope::{self, Damaged, Envelope};

/// On a lossy path, unacknowledged frames are resent after this long without a new frame. A game at 15 Hz or more never waits for it.
const REPEAT_MS: u64 = 70;

/// Shortly after a loss, new frames are sent a second time after this delay. A lost datagram then costs this delay instead of a whole tick,
/// which a match with paced inputs would add to the latency of all that player's inputs.
const COPY_MS: u64 = 20;

/// The transport over which one end of the connection currently sends its frames.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub enum Transport {
    #[default]
    WebSocket,
    /// Frames are sent in datagrams, except for large frames and bursts.
    Datagrams,
}

/// The two outputs that a [`Sequencer`] writes to: the WebSocket and the datagram channel.
pub trait Wires {
    /// Sends one message on the socket, which delivers them in order.
    fn socket(&mut self, frame: &[u8]);
    /// Sends a datagram, or drops it.
    fn datagram(&mut self, datagram: &[u8]);
}

/// The sequencer's traffic counters since they were last taken.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Counts {
    pub sent: u64,
    pub received: u64,
    /// The number of the peer's datagrams that had not arrived when a later one did.
    pub missed: u64,
    /// Frames that were sent again over the socket, because they were not confirmed in time.
    pub repaired: u64,
    /// The number of frames that were sent over the WebSocket because they were too large, or came in a burst.
    pub oversized: u64,
    pub fallbacks: u64,
}

/// One end of a connection that delivers frames in order and exactly once, over both a WebSocket and datagrams. After passing in a received
/// datagram or message, call [`Sequencer::next_frame`] until it returns `None`. Call [`Sequencer::flush`] after pushing frames, and at
/// [`Sequencer::next_wake`].
#[derive(Debug, Default)]
pub struct Sequencer {
    outgoing: Outgoing,
    incoming: Incoming,
    path: Path,
    /// When frames last left in a datagram.
    sent_at_ms: u64,
    copy_at_ms: Option<u64>,
    counts: Counts,
    datagram: Vec<u8>,
}

impl Sequencer {
    pub fn transport(&self) -> Transport {
        self.path.transport()
    }

    pub fn take_counts(&mut self) -> Counts {
        std::mem::take(&mut self.counts)
    }

    /// Queues a frame for the next flush.
    pub fn push(&mut self, frame: Bytes) {
        self.outgoing.push(frame);
    }

    /// Stops using datagrams, because no more can be sent or the WebSocket is about to close. The next flush sends all unacknowledged
    /// frames over the WebSocket.
    pub fn close(&mut self) {
        self.path.close();
        self.copy_at_ms = None;
    }

    /// Processes a datagram received from the peer.
    ///
    /// # Errors
    /// The peer has broken the rules. Nothing has changed.
    pub fn take_datagram(&mut self, now_ms: u64, datagram: &Bytes) -> Result<(), Damaged> {
        let envelope = Envelope::read(datagram)?;
        self.outgoing.confirm(envelope.header.received)?;
        self.counts.received += 1;
        self.counts.missed += self.path.heard(now_ms, envelope.header, envelope.first > 0);
        for (number, frame) in envelope.frames() {
            self.incoming.hold(number, || Bytes::copy_from_slice(frame));
        }
        Ok(())
    }

    /// Processes a message received on the WebSocket. Returns true if it is the next frame to deliver, and false for a duplicate or a mark
    /// (a message that only numbers frames).
    ///
    /// # Errors
    /// The peer has broken the rules, and the connection must end.
    pub fn take_from_socket(&mut self, frame: &[u8]) -> Result<bool, Damaged> {
        match envelope::read_mark(frame)? {
            Some(number) => self.incoming.mark(number).map(|()| false),
            None => Ok(self.incoming.count_on_socket()),
        }
    }

    /// Returns the next frame, if it has come in a datagram.
    pub fn next_frame(&mut self) -> Option<Bytes> {
        self.incoming.pop()
    }

    /// Returns when `flush` must next be called even if no frame is pushed. The time may be in the past.
    pub fn next_wake(&self) -> Option<u64> {
        [
            self.path.next_wake(),
            self.repair_at_ms(),
            self.repeat_at_ms(),
            self.copy_at_ms,
        ]
        .into_iter()
        .flatten()
        .min()
    }

    /// Sends the frames that were pushed, and whatever else is due.
    pub fn flush(&mut self, now_ms: u64, wires: &mut impl Wires) {
        self.counts.fallbacks += u64::from(self.path.give_up_if_silent(now_ms));
        let is_due = |at_ms: Option<u64>| at_ms.is_some_and(|at_ms| at_ms <= now_ms);
        let copies = self.copy_at_ms.take_if(|at_ms| *at_ms <= now_ms).is_some();
        if self.transport() == Transport::WebSocket || is_due(self.repair_at_ms()) {
            if !self.path.is_closed() {
                self.counts.repaired += self.outgoing.unconfirmed() as u64;
            }
            self.outgoing.send_on_socket(wires);
        } else if !self.outgoing.fits() {
            self.counts.oversized += self.outgoing.fresh() as u64;
            self.outgoing.send_on_socket(wires);
        } else if self.outgoing.fresh() > 0 || is_due(self.repeat_at_ms()) {
            let asks = self.outgoing.fresh() == 0;
            let repeats = match asks || self.path.has_loss(now_ms) {
                true => Repeats::All,
                false => Repeats::Last,
            };
            self.outgoing.begin(wires);
            self.send_frames(now_ms, repeats, asks, wires);
            self.sent_at_ms = now_ms;
            self.copy_at_ms = (!asks && self.path.has_fresh_loss(now_ms)).then_some(now_ms + COPY_MS);
        } else if copies {
            self.send_frames(now_ms, Repeats::Copy, false, wires);
        }
        let probes = self.path.take_probe(now_ms);
        if probes || self.path.owes_answer(now_ms) {
            self.send(now_ms, 0..0, probes, wires);
        }
    }

    fn send_frames(&mut self, now_ms: u64, repeats: Repeats, asks: bool, wires: &mut impl Wires) {
        self.outgoing.take_fresh(now_ms, repeats);
        while let Some(numbers) = self.outgoing.next_datagram() {
            self.send(now_ms, numbers, asks, wires);
        }
    }

    fn send(&mut self, now_ms: u64, numbers: Range<u64>, asks: bool, wires: &mut impl Wires) {
        let header = (self.path).header(now_ms, self.incoming.received(), asks, !numbers.is_empty());
        self.datagram.clear();
        envelope::write(&mut self.datagram, header, numbers.start, self.outgoing.frames(numbers));
        wires.datagram(&self.datagram);
        self.counts.sent += 1;
    }

    /// Returns when the unacknowledged frames are due to be resent over the WebSocket.
    fn repair_at_ms(&self) -> Option<u64> {
        let oldest_ms = self.outgoing.oldest_ms()?;
        Some(match self.transport() {
            Transport::WebSocket => oldest_ms,
            Transport::Datagrams => oldest_ms + self.path.overdue_ms(),
        })
    }

    /// Returns when the unacknowledged frames are due to be resent in a datagram, unless a new frame carries them along before then.
    fn repeat_at_ms(&self) -> Option<u64> {
        self.outgoing.oldest_ms()?;
        Some(match self.path.has_loss(self.sent_at_ms) {
            true => self.sent_at_ms + REPEAT_MS,
            false => self.sent_at_ms + self.path.answer_within_ms(),
        })
    }
}

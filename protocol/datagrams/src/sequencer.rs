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

/// On a path with loss, unconfirmed frames are repeated after so long without a new one. A game of 15 Hz or more never waits for it.
const REPEAT_MS: u64 = 70;

/// While loss is fresh, new frames are sent a second time after so long. A lost datagram then costs this and not a whole tick, which a paced
/// match would add to the delay of all that player's inputs.
const COPY_MS: u64 = 20;

/// The way that an end's frames take.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub enum Transport {
    #[default]
    WebSocket,
    /// All but large frames and bursts.
    Datagrams,
}

/// Where a [`Sequencer`] writes.
pub trait Wires {
    /// Sends one message on the socket, which delivers them in order.
    fn socket(&mut self, frame: &[u8]);
    /// Sends a datagram, or drops it.
    fn datagram(&mut self, datagram: &[u8]);
}

/// What has happened since the counts were last taken.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Counts {
    pub sent: u64,
    pub received: u64,
    /// Datagrams of the peer that had not come when a later one did.
    pub missed: u64,
    /// Frames that were sent again over the socket, because they were not confirmed in time.
    pub repaired: u64,
    /// Frames that took the socket because they were too large, or too many.
    pub oversized: u64,
    pub fallbacks: u64,
}

/// See the top of this file. After each call that takes something, call [`Sequencer::next_frame`] until it returns none. Call
/// [`Sequencer::flush`] after frames were pushed, and at [`Sequencer::next_wake`].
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

    /// No more datagrams can be sent, or the socket is about to be closed. The next flush puts all unconfirmed frames on the socket.
    pub fn close(&mut self) {
        self.path.close();
        self.copy_at_ms = None;
    }

    /// Takes a datagram.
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

    /// Takes a message from the socket. Returns whether it is the next frame, and neither a repeat nor a mark.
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

    /// When a flush has something to do without a new frame. It may be in the past.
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

    /// When the socket takes over the unconfirmed frames.
    fn repair_at_ms(&self) -> Option<u64> {
        let oldest_ms = self.outgoing.oldest_ms()?;
        Some(match self.transport() {
            Transport::WebSocket => oldest_ms,
            Transport::Datagrams => oldest_ms + self.path.overdue_ms(),
        })
    }

    /// When the unconfirmed frames are repeated, if no new frame takes them along.
    fn repeat_at_ms(&self) -> Option<u64> {
        self.outgoing.oldest_ms()?;
        Some(match self.path.has_loss(self.sent_at_ms) {
            true => self.sent_at_ms + REPEAT_MS,
            false => self.sent_at_ms + self.path.answer_within_ms(),
        })
    }
}

//! Numbers this end's frames, keeps those sent in datagrams until they are acknowledged, and chooses which frames each datagram carries.
//!
//! Invariant: before a frame is sent over the WebSocket, all earlier unacknowledged frames are too. So the WebSocket has no gaps, and
//! nothing sent over it needs to be kept.

#![deny(clippy::disallowed_methods)]

use std::collections::VecDeque;
use std::ops::Range;

use bytes::Bytes;

use super::Wires;
use super::incoming::WINDOW;
use crate::envelope::{self, Damaged, FRAMES_ROOM, room_for};

/// The most bytes of new frames that one flush sends in datagrams. More is a burst, which suits TCP's pacing and congestion control.
const FRESH_BYTES_MAX: usize = 3 * FRAMES_ROOM;

/// The maximum bytes of unacknowledged frames. At a round trip of 150 ms it allows about 1 Mbit/s.
const KEPT_BYTES_MAX: usize = 32 << 10;

/// Which earlier frames are resent together with new ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Repeats {
    /// Resends the frames that were new in the previous send, as far as there is room. A single lost datagram then causes no delay.
    Last,
    /// Resends all unacknowledged frames, using up to two extra datagrams: one for the newest remaining frames, and one for the oldest.
    All,
    /// Resends all frames that were new in the previous send. Used when there are no new frames.
    Copy,
}

#[derive(Debug, Default)]
pub(super) struct Outgoing {
    /// The unacknowledged frames with the times at which they were sent, followed by the frames that are not sent yet.
    kept: VecDeque<(Bytes, u64)>,
    /// The datagram space, in bytes, that the frames in `kept` take.
    kept_bytes: usize,
    fresh: usize,
    /// All frames up to this number have been acknowledged, or were sent over the WebSocket.
    settled: u64,
    /// The number that the peer gives to the next frame on the socket; none until frames have numbers.
    on_socket: Option<u64>,
    /// The number of the first frame that was new in the previous send.
    last_from: u64,
    /// The datagrams planned for this flush, each as a range of frame numbers, in reverse order of sending.
    planned: Vec<Range<u64>>,
}

impl Outgoing {
    pub(super) fn push(&mut self, frame: Bytes) {
        self.kept_bytes += room_for(&frame);
        self.kept.push_back((frame, 0));
        self.fresh += 1;
    }

    /// How many frames have not been sent yet.
    pub(super) fn fresh(&self) -> usize {
        self.fresh
    }

    /// How many frames were sent in datagrams and are not acknowledged yet.
    pub(super) fn unconfirmed(&self) -> usize {
        self.kept.len() - self.fresh
    }

    /// When the oldest unacknowledged frame was sent, if there is one.
    pub(super) fn oldest_ms(&self) -> Option<u64> {
        self.kept.front().filter(|_| self.unconfirmed() > 0).map(|kept| kept.1)
    }

    pub(super) fn confirm(&mut self, received: u64) -> Result<(), Damaged> {
        if received > self.settled + self.unconfirmed() as u64 {
            return Err(Damaged("it confirms frames that were not sent"));
        }
        while self.settled < received
            && let Some((frame, _)) = self.kept.pop_front()
        {
            self.kept_bytes -= room_for(&frame);
            self.settled += 1;
        }
        Ok(())
    }

    /// Whether the unsent frames are within the limits for sending in datagrams.
    pub(super) fn fits(&self) -> bool {
        let sizes = || self.kept.range(self.unconfirmed()..).map(|(frame, _)| room_for(frame));
        self.kept.len() <= WINDOW
            && self.kept_bytes <= KEPT_BYTES_MAX
            && sizes().sum::<usize>() <= FRESH_BYTES_MAX
            && sizes().all(|size| size <= FRAMES_ROOM)
    }

    /// Sends all unacknowledged and unsent frames over the WebSocket.
    pub(super) fn send_on_socket(&mut self, wires: &mut impl Wires) {
        if let Some(on_socket) = self.on_socket.as_mut().filter(|_| !self.kept.is_empty()) {
            if *on_socket != self.settled + 1 {
                wires.socket(&envelope::mark(self.settled + 1));
            }
            self.settled += self.kept.len() as u64;
            *on_socket = self.settled + 1;
        }
        self.kept.drain(..).for_each(|(frame, _)| wires.socket(&frame));
        self.kept.shrink_to(WINDOW);
        (self.kept_bytes, self.fresh) = (0, 0);
    }

    /// Tells the peer where on the socket the numbers begin, before the first frame leaves in a datagram.
    pub(super) fn begin(&mut self, wires: &mut impl Wires) {
        if self.on_socket.is_none() {
            wires.socket(&envelope::mark(1));
            self.on_socket = Some(1);
        }
    }

    /// Plans the datagrams that carry the unsent frames and the earlier frames that `repeats` selects. The frames must [fit](Self::fits).
    pub(super) fn take_fresh(&mut self, now_ms: u64, repeats: Repeats) {
        let (oldest, unconfirmed) = (self.settled + 1, self.unconfirmed());
        let (fresh_from, end) = (oldest + unconfirmed as u64, oldest + self.kept.len() as u64);
        let wanted = match repeats {
            Repeats::Last | Repeats::Copy => self.last_from.max(oldest),
            Repeats::All => oldest,
        };
        let (mut left, needed) = (wanted..end, if repeats == Repeats::Copy { wanted } else { fresh_from });
        while left.end > needed || (repeats == Repeats::All && !left.is_empty() && self.planned.len() < 2) {
            let from = left.end - self.fitting(left.clone().rev());
            self.planned.push(from..left.end);
            left.end = from;
        }
        if repeats == Repeats::All && !left.is_empty() {
            self.planned.push(oldest..oldest + self.fitting(left));
        }
        if self.fresh > 0 {
            self.last_from = fresh_from;
        }
        self.kept.range_mut(unconfirmed..).for_each(|kept| kept.1 = now_ms);
        self.fresh = 0;
    }

    /// The numbers of the frames for the next planned datagram.
    pub(super) fn next_datagram(&mut self) -> Option<Range<u64>> {
        self.planned.pop()
    }

    pub(super) fn frames(&self, numbers: Range<u64>) -> impl Iterator<Item = &[u8]> + Clone {
        numbers.map(|number| self.frame(number))
    }

    fn frame(&self, number: u64) -> &[u8] {
        &self.kept[(number - self.settled - 1) as usize].0
    }

    /// How many of these frames one datagram takes.
    fn fitting(&self, numbers: impl Iterator<Item = u64>) -> u64 {
        let mut bytes = 0;
        let fit = numbers.take_while(|number| {
            bytes += room_for(self.frame(*number));
            bytes <= FRAMES_ROOM
        });
        fit.count() as u64
    }
}

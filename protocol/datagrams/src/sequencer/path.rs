//! Monitors the datagram path: whether it works, its round-trip time, and whether it loses datagrams.
//!
//! Each datagram echoes the count of the last one that its sender received. A new echo is an answer, and proves that both directions work.
//!
//! Invariant: frames are sent in datagrams only after an answer, and never for longer than `patience_ms` without another.

#![deny(clippy::disallowed_methods)]

use std::collections::VecDeque;

use super::Transport;
use crate::envelope::Header;

/// The longest delay before a datagram with frames is acknowledged. Usually a frame going the other way carries the acknowledgement sooner.
const CONFIRM_MS: u64 = 100;

/// After a missed datagram the path counts as lossy for so long.
const LOSSY_FOR_MS: u64 = 30_000;

/// How long after a missed datagram the loss counts as fresh. That is nearly always the case at 2 % loss, and seldom at 0.1 %.
const FRESH_FOR_MS: u64 = 5_000;

/// The initial and maximum pause between probes of the datagram path. The pause doubles after each probe.
const PROBE_MS: (u64, u64) = (250, 2_000);

/// The initial and maximum time to stay on the WebSocket after datagrams have failed. The time doubles with each failure, because each is a
/// freeze for the player. It resets once datagrams have worked for the maximum time.
const REST_MS: (u64, u64) = (1_000, 30_000);

/// The cap on a round-trip sample. A longer one means that the answer was late for some other reason.
const ROUND_TRIP_MAX_MS: u64 = 1_000;

/// How many of the most recently sent datagrams are remembered for measuring the round trip.
const TIMED_MAX: usize = 32;

#[derive(Debug, Clone, Copy)]
enum Phase {
    /// Frames use the WebSocket while probes test the datagram path. An answer at `from_ms` or later ends this phase.
    Probing {
        from_ms: u64,
        probe_at_ms: u64,
        pause_ms: u64,
    },
    Working {
        since_ms: u64,
    },
    Closed,
}

#[derive(Debug)]
pub(super) struct Path {
    phase: Phase,
    rest_ms: u64,
    /// The sequence number of the last datagram that was sent. `echoed` is the last one that the peer has echoed.
    sent: u8,
    echoed: u8,
    /// The sequence number of the peer's last datagram to arrive. `newest_heard` is that of its newest, which differs after reordering.
    last_heard: u8,
    newest_heard: Option<u8>,
    /// When an acknowledgement must be sent to the peer, if one is pending.
    answer_at_ms: Option<u64>,
    /// When this end started waiting for an answer: the send time of the first datagram that needs one since the last answer.
    waits_since_ms: Option<u64>,
    /// The sequence numbers and send times of datagrams that await an answer, for measuring the round trip.
    timed: VecDeque<(u8, u64)>,
    /// The smoothed time from sending a datagram to its answer. It includes the time for which the peer delays its answers.
    round_trip_ms: Option<u64>,
    sees_loss_until_ms: u64,
    /// The header of the peer's newest datagram.
    of_peer: Header,
}

impl Default for Path {
    fn default() -> Self {
        Self {
            phase: probing(0),
            rest_ms: REST_MS.0,
            sent: 0,
            echoed: 0,
            last_heard: 0,
            newest_heard: None,
            answer_at_ms: None,
            waits_since_ms: None,
            timed: VecDeque::new(),
            round_trip_ms: None,
            sees_loss_until_ms: 0,
            of_peer: Header::default(),
        }
    }
}

fn probing(from_ms: u64) -> Phase {
    Phase::Probing {
        from_ms,
        probe_at_ms: from_ms,
        pause_ms: PROBE_MS.0,
    }
}

impl Path {
    pub(super) fn transport(&self) -> Transport {
        match self.phase {
            Phase::Working { .. } => Transport::Datagrams,
            Phase::Probing { .. } | Phase::Closed => Transport::WebSocket,
        }
    }

    pub(super) fn close(&mut self) {
        self.phase = Phase::Closed;
    }

    pub(super) fn is_closed(&self) -> bool {
        matches!(self.phase, Phase::Closed)
    }

    /// Whether either direction has lost datagrams of late. Loss in one is a good sign of loss in the other.
    pub(super) fn has_loss(&self, now_ms: u64) -> bool {
        self.of_peer.sees_loss || now_ms < self.sees_loss_until_ms
    }

    pub(super) fn has_fresh_loss(&self, now_ms: u64) -> bool {
        self.of_peer.sees_fresh_loss || self.sees_fresh_loss(now_ms)
    }

    fn sees_fresh_loss(&self, now_ms: u64) -> bool {
        now_ms + LOSSY_FOR_MS - FRESH_FOR_MS < self.sees_loss_until_ms
    }

    /// The time within which a datagram's answer is expected. After that, the answer counts as missing.
    pub(super) fn answer_within_ms(&self) -> u64 {
        self.round_trip_ms() + CONFIRM_MS + 50
    }

    /// The time without any answer after which the datagram path counts as failed. It allows for one resend and its answer.
    fn patience_ms(&self) -> u64 {
        2 * self.round_trip_ms() + 400
    }

    /// The time after which an unacknowledged frame is resent over the WebSocket. If a frame stays unacknowledged this long although
    /// answers arrive, resending it in datagrams will not help.
    pub(super) fn overdue_ms(&self) -> u64 {
        self.patience_ms() + self.answer_within_ms()
    }

    fn round_trip_ms(&self) -> u64 {
        self.round_trip_ms.unwrap_or(CONFIRM_MS)
    }

    pub(super) fn next_wake(&self) -> Option<u64> {
        let due_ms = match self.phase {
            Phase::Probing { probe_at_ms, .. } => Some(probe_at_ms),
            Phase::Working { .. } => self.waits_since_ms.map(|since_ms| since_ms + self.patience_ms()),
            Phase::Closed => return None,
        };
        due_ms.into_iter().chain(self.answer_at_ms).min()
    }

    /// Processes the header of a datagram from the peer. Returns how many datagrams before it are missing.
    pub(super) fn heard(&mut self, now_ms: u64, header: Header, has_frames: bool) -> u64 {
        let ahead = (self.newest_heard).map_or(1, |newest| header.count.wrapping_sub(newest));
        let is_newest = (1..=128).contains(&ahead);
        let missed = if is_newest { ahead - 1 } else { 0 };
        if is_newest {
            (self.newest_heard, self.of_peer) = (Some(header.count), header);
        }
        self.last_heard = header.count;
        // The peer must learn of a first loss at once: its repeats may not reach back far enough.
        let is_urgent = header.asks || (missed > 0 && now_ms >= self.sees_loss_until_ms);
        if missed > 0 {
            self.sees_loss_until_ms = now_ms + LOSSY_FOR_MS;
        }
        if is_urgent {
            self.answer_at_ms = Some(now_ms);
        } else if has_frames {
            self.answer_at_ms.get_or_insert(now_ms + CONFIRM_MS);
        }
        if std::mem::replace(&mut self.echoed, header.echo) != header.echo {
            self.answered(now_ms);
        }
        missed.into()
    }

    fn answered(&mut self, now_ms: u64) {
        self.waits_since_ms = None;
        if let Some(place) = self.timed.iter().rposition(|(count, _)| *count == self.echoed) {
            let took_ms = now_ms.saturating_sub(self.timed[place].1).min(ROUND_TRIP_MAX_MS);
            self.round_trip_ms = Some(self.round_trip_ms.map_or(took_ms, |ms| (3 * ms + took_ms) / 4));
            self.timed.drain(..=place);
        }
        if matches!(self.phase, Phase::Probing { from_ms, .. } if now_ms >= from_ms) {
            self.phase = Phase::Working { since_ms: now_ms };
        }
    }

    /// Falls back to the WebSocket if no answer has arrived within `patience_ms`, and returns whether it did.
    pub(super) fn give_up_if_silent(&mut self, now_ms: u64) -> bool {
        let (Phase::Working { since_ms }, Some(waits_since_ms)) = (self.phase, self.waits_since_ms) else {
            return false;
        };
        if now_ms < waits_since_ms + self.patience_ms() {
            return false;
        }
        if now_ms >= since_ms + REST_MS.1 {
            self.rest_ms = REST_MS.0;
        }
        self.phase = probing(now_ms + self.rest_ms);
        self.rest_ms = (2 * self.rest_ms).min(REST_MS.1);
        true
    }

    /// Returns whether a probe is due, which the caller then sends.
    pub(super) fn take_probe(&mut self, now_ms: u64) -> bool {
        match &mut self.phase {
            Phase::Probing {
                probe_at_ms, pause_ms, ..
            } if now_ms >= *probe_at_ms => {
                (*probe_at_ms, *pause_ms) = (now_ms + *pause_ms, (2 * *pause_ms).min(PROBE_MS.1));
                true
            }
            Phase::Probing { .. } | Phase::Working { .. } | Phase::Closed => false,
        }
    }

    pub(super) fn owes_answer(&self, now_ms: u64) -> bool {
        !self.is_closed() && self.answer_at_ms.is_some_and(|at_ms| at_ms <= now_ms)
    }

    /// Returns the header of a datagram that leaves now.
    pub(super) fn header(&mut self, now_ms: u64, received: u64, asks: bool, has_frames: bool) -> Header {
        self.sent = self.sent.wrapping_add(1);
        self.answer_at_ms = None;
        if asks || has_frames {
            self.waits_since_ms.get_or_insert(now_ms);
            if self.timed.len() == TIMED_MAX {
                self.timed.pop_front();
            }
            self.timed.push_back((self.sent, now_ms));
        }
        Header {
            sees_loss: now_ms < self.sees_loss_until_ms,
            sees_fresh_loss: self.sees_fresh_loss(now_ms),
            asks,
            count: self.sent,
            echo: self.last_heard,
            received,
        }
    }
}

//! The gateway's end of a match owner's audience stream. It requests missing data, and holds beats (the visible changes of one event) back
//! for the watching delay.
//!
//! Pure logic, without IO. Invariants: beats leave in order and once each, and a scene (full snapshot) replaces any that are lost. No beat
//! leaves sooner than the delay after its event.

#![deny(clippy::disallowed_methods)]

use std::collections::VecDeque;
use std::sync::Arc;

use rookery_protocol::NodeLife;
use rookery_protocol::peer::audience::{Beat, Change, RENEWED_EVERY_MS, Roster, Subscription};
use rookery_protocol::peer::{DownFrame, Item, Over};

/// How long without a frame before the match's owner is looked up again. A working owner answers every subscription renewal.
const SILENT_AFTER_MS: u64 = 2 * RENEWED_EVERY_MS;

const HELD_BYTES_MAX: usize = 64 << 20;

/// The memory budget for the delayed events of all watched matches on this node. Above it, each match is limited to an equal share.
const SHARED_BYTES: usize = 1 << 30;

pub(super) struct Feed {
    pub(super) owner: NodeLife,
    pub(super) epoch: u64,
    /// The match's current players. `None` until the owner has answered.
    pub(super) roster: Option<Arc<Roster>>,
    /// The minimum watching delay, which is that of the module's newest version.
    pub(super) least_delay_ms: u64,
    last: u64,
    has_gap: bool,
    /// The beats (visible changes of one event) that are held back for the delay. Each has its event's time by this node's clock, which may
    /// be overestimated.
    held: VecDeque<(i64, Arc<Beat>)>,
    pub(super) held_bytes: usize,
    pub(super) held_bytes_max: usize,
    /// Whether the buffer of delayed events is full. It then accepts no more until it has shrunk to three quarters of its limit.
    pub(super) is_full: bool,
    has_begun: bool,
    ask_at_ms: u64,
    heard_at_ms: u64,
    /// Whether the node that was asked for the stream has answered that it does not have the match.
    is_astray: bool,
}

/// Returns how many bytes of delayed events each feed may hold, given the bytes that each of them holds now.
pub(super) fn share_of(held_bytes: impl ExactSizeIterator<Item = usize>) -> usize {
    let feeds = held_bytes.len();
    match held_bytes.sum::<usize>() > SHARED_BYTES {
        true => HELD_BYTES_MAX.min(SHARED_BYTES / feeds),
        false => HELD_BYTES_MAX,
    }
}

impl Feed {
    pub(super) fn new(now_ms: u64, owner: NodeLife, epoch: u64) -> Self {
        Self {
            owner,
            epoch,
            roster: None,
            least_delay_ms: 0,
            last: 0,
            has_gap: true,
            held: VecDeque::new(),
            held_bytes: 0,
            held_bytes_max: HELD_BYTES_MAX,
            is_full: false,
            has_begun: false,
            ask_at_ms: now_ms,
            heard_at_ms: now_ms,
            is_astray: false,
        }
    }

    pub(super) fn delay_ms(&self) -> u64 {
        let running_ms = self.roster.as_ref().map_or(0, |roster| roster.delay_ms);
        running_ms.max(self.least_delay_ms)
    }

    /// Returns the match's end, if it has been received but is still held back for the watching delay.
    pub(super) fn held_end(&self) -> Option<&Over> {
        match self.held.back()?.1.changes.last()? {
            Change::Over(over) => Some(over),
            Change::Step(_) | Change::Output(_) | Change::Scene(_) => None,
        }
    }

    pub(super) fn has_end(&self) -> bool {
        self.last == u64::MAX
    }

    pub(super) fn receive(&mut self, now_ms: u64, from: &NodeLife, mut frame: DownFrame) {
        let Some(Item::Audience(part)) = frame.items.pop().filter(|_| frame.epoch >= self.epoch) else {
            return;
        };
        self.located(from.clone(), frame.epoch);
        (self.heard_at_ms, self.is_astray) = (now_ms, false);
        self.roster = part.roster.or(self.roster.take());
        self.is_full = self.held_bytes > self.held_bytes_max / 4 * if self.is_full { 3 } else { 4 };
        if frame.prev > self.last || self.roster.is_none() || self.is_full {
            if !std::mem::replace(&mut self.has_gap, true) {
                self.ask_at_ms = 0;
            }
            return;
        }
        self.has_gap = false;
        for beat in part.beats {
            self.hold(now_ms as i64 - part.now_ms.saturating_sub(beat.at_ms) as i64, beat);
        }
    }

    pub(super) fn located(&mut self, owner: NodeLife, epoch: u64) {
        if epoch >= self.epoch {
            if owner != self.owner {
                (self.ask_at_ms, self.has_gap) = (0, true);
            }
            (self.owner, self.epoch) = (owner, epoch);
        }
    }

    pub(super) fn not_here(&mut self) {
        self.is_astray = true;
    }

    /// Queues the match's end for the watchers, when that was read from the match's database row.
    pub(super) fn end(&mut self, now_ms: u64, over: Over) {
        self.hold(now_ms as i64, Arc::new(Beat::end(0, over)));
    }

    /// Drops all delayed events, and requests the stream again, starting with a full snapshot.
    pub(super) fn restart(&mut self) {
        self.held.clear();
        (self.last, self.held_bytes, self.ask_at_ms) = (0, 0, 0);
        (self.has_gap, self.has_begun) = (true, false);
    }

    /// Returns the subscription request to send to the match's owner, if one is due.
    pub(super) fn ask(&mut self, now_ms: u64, watchers: u32) -> Option<Subscription> {
        (now_ms >= self.ask_at_ms && !self.has_end()).then(|| {
            self.ask_at_ms = now_ms + RENEWED_EVERY_MS;
            Subscription {
                watchers,
                last: self.last,
                has_gap: self.has_gap && !self.is_full,
            }
        })
    }

    pub(super) fn lacks_owner(&self, now_ms: u64) -> bool {
        !self.has_end() && (self.is_astray || now_ms >= self.heard_at_ms + SILENT_AFTER_MS)
    }

    /// Returns why the watchers' stream is paused, as the reason for `match.waiting`: `owner` or `delay`. `None` if it is not paused.
    pub(super) fn waits_for(&self, now_ms: u64) -> Option<&'static str> {
        match self.held.is_empty() {
            true => self.lacks_owner(now_ms).then_some("owner"),
            false => (!self.has_begun).then_some("delay"),
        }
    }

    /// Removes and returns the next beat (the visible changes of one event) whose watching delay has passed.
    pub(super) fn release(&mut self, now_ms: u64) -> Option<Arc<Beat>> {
        let shown_ms = now_ms as i64 - self.delay_ms() as i64;
        let (_, beat) = self.held.pop_front_if(|(happened_ms, _)| *happened_ms <= shown_ms)?;
        self.held_bytes -= beat.bytes();
        self.has_begun = true;
        Some(beat)
    }

    fn hold(&mut self, happened_ms: i64, beat: Arc<Beat>) {
        if beat.place > self.last {
            self.last = beat.place;
            self.held_bytes += beat.bytes();
            self.held.push_back((happened_ms, beat));
        }
    }
}

#[cfg(test)]
mod tests;

//! A gateway's end of the owner's stream: it asks for what is missing, and holds beats back for the delay.
//!
//! Pure. Invariants: beats leave in order, each once, and a scene stands for any that are lost. None leaves sooner than the delay after its
//! event.

#![deny(clippy::disallowed_methods)]

use std::collections::VecDeque;
use std::sync::Arc;

use rookery_protocol::NodeLife;
use rookery_protocol::peer::audience::{Beat, Change, RENEWED_EVERY_MS, Roster, Subscription};
use rookery_protocol::peer::{DownFrame, Item, Over};

/// The owner answers each subscription. After so long without a frame it is looked for.
const SILENT_AFTER_MS: u64 = 2 * RENEWED_EVERY_MS;

const HELD_BYTES_MAX: usize = 64 << 20;

/// Feeds that hold more than this together get equal shares of it.
const SHARED_BYTES: usize = 1 << 30;

pub(super) struct Feed {
    pub(super) owner: NodeLife,
    pub(super) epoch: u64,
    /// None until the owner has answered.
    pub(super) roster: Option<Arc<Roster>>,
    /// The delay of the module's newest version.
    pub(super) least_delay_ms: u64,
    last: u64,
    has_gap: bool,
    /// Each with the time of its event by this node's clock, or a later one.
    held: VecDeque<(i64, Arc<Beat>)>,
    pub(super) held_bytes: usize,
    pub(super) held_bytes_max: usize,
    /// It takes no beats until a quarter of them has left.
    pub(super) is_full: bool,
    has_begun: bool,
    ask_at_ms: u64,
    heard_at_ms: u64,
    /// The node that was asked does not have the match.
    is_astray: bool,
}

/// What each feed may hold back, given what all of them hold.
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

    /// The match's end, while it is held back.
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

    /// The match's row has its end.
    pub(super) fn end(&mut self, now_ms: u64, over: Over) {
        self.hold(now_ms as i64, Arc::new(Beat::end(0, over)));
    }

    /// Drops all beats, and begins with a scene.
    pub(super) fn restart(&mut self) {
        self.held.clear();
        (self.last, self.held_bytes, self.ask_at_ms) = (0, 0, 0);
        (self.has_gap, self.has_begun) = (true, false);
    }

    /// The subscription that is due, if any.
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

    /// Why the picture stands still, as `match.waiting` says it.
    pub(super) fn waits_for(&self, now_ms: u64) -> Option<&'static str> {
        match self.held.is_empty() {
            true => self.lacks_owner(now_ms).then_some("owner"),
            false => (!self.has_begun).then_some("delay"),
        }
    }

    /// The next beat whose delay is over.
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

//! Puts the lines of one channel in order on this node: each line is delivered once and by number, an early line is held, and a gap is read
//! from the store. Pure: the caller gives the time and reads the store.
//!
//! Not here: which sessions receive the lines. Invariants: the delivered numbers are consecutive, from
//! the number at which the channel was opened, except for lines that the store has deleted; and a
//! session that joins is served up to a number and receives every line above it, none of them twice.
#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, VecDeque};

use rookery_protocol::client::ChatLine;
use rookery_store::ChannelView;

/// How long a missing line may still arrive before it is read from the store. Two
/// nodes that commit lines send them independently, so lines may arrive out of order.
pub(super) const GAP_MS: u64 = 100;

/// The delay before retrying a failed database read of missing lines.
pub(super) const AGAIN_MS: u64 = 500;

/// The most out-of-order lines that are buffered behind a gap. Further lines are dropped, and read from the database later.
const HELD_MAX: usize = 1_024;

/// How many recently delivered lines are kept. A joining session needs the lines delivered during its database read.
const RECENT_MAX: usize = 128;

/// The reorder buffer of one chat channel, which delivers its lines once each and in order.
#[derive(Debug, Default)]
pub(super) struct Order {
    /// The number of the last delivered line. `None` until the channel's last line number has been read from the database.
    delivered: Option<u64>,
    held: BTreeMap<u64, ChatLine>,
    recent: VecDeque<ChatLine>,
    /// The highest line number known to exist.
    last_known: u64,
    /// When the missing lines after the last delivered one should be read from the database.
    gap_due_ms: Option<u64>,
    reading: bool,
    /// A caller is reading the channel's last number.
    opening: bool,
}

/// Missing lines: those above `after` up to `through` are to be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Gap {
    pub(super) after: u64,
    pub(super) through: u64,
}

/// What a joining session gets: the lines that it missed, and then every line numbered above `last`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Entry {
    pub(super) last: u64,
    pub(super) missed: Vec<ChatLine>,
}

impl Order {
    /// The number of the last delivered line. `None` before the channel is open.
    pub(super) fn delivered(&self) -> Option<u64> {
        self.delivered
    }

    /// The highest line number known to exist.
    pub(super) fn last_known(&self) -> u64 {
        self.last_known
    }

    /// Whether the channel is not open and no caller is opening it. The caller that gets `true` must call [`Order::open`].
    pub(super) fn begin_opening(&mut self) -> bool {
        self.delivered.is_none() && !std::mem::replace(&mut self.opening, true)
    }

    /// Opens the channel at line number `last`. Lines up to it count as delivered, and buffered lines that follow it are appended to `out`.
    pub(super) fn open(&mut self, now_ms: u64, last: u64, out: &mut Vec<ChatLine>) {
        if self.delivered.is_none() {
            self.delivered = Some(last);
            self.last_known = self.last_known.max(last);
            self.held = self.held.split_off(&(last + 1));
            self.advance(now_ms, out);
        }
    }

    /// Takes a line that any node has written. Appends the lines that can be delivered now to `out`.
    pub(super) fn receive(&mut self, now_ms: u64, line: ChatLine, out: &mut Vec<ChatLine>) {
        let number = line.message;
        self.last_known = self.last_known.max(number);
        match self.delivered {
            Some(delivered) if number <= delivered => return,
            Some(delivered) if number == delivered + 1 && self.held.is_empty() => {
                self.deliver(line, out);
                self.settle(now_ms);
                return;
            }
            Some(_) | None => {}
        }
        self.held.insert(number, line);
        if self.held.len() > HELD_MAX {
            self.held.pop_last();
        }
        self.advance(now_ms, out);
    }

    /// Records that the database has lines up to `last`. Missing ones may still arrive, so they are read only after the usual gap delay.
    pub(super) fn set_last_known(&mut self, now_ms: u64, last: u64) {
        self.last_known = self.last_known.max(last);
        self.settle(now_ms);
    }

    /// The time from which [`Order::due_gap`] will return a gap. `None` if there is no gap, or a read is in progress.
    pub(super) fn next_wake(&self) -> Option<u64> {
        self.gap_due_ms.filter(|_| !self.reading)
    }

    /// Returns the range of missing lines to read from the database now, if one is due. No other is returned until [`Order::fill`] or
    /// [`Order::read_failed`] is called.
    pub(super) fn due_gap(&mut self, now_ms: u64) -> Option<Gap> {
        let after = self.delivered?;
        self.next_wake().filter(|due_ms| *due_ms <= now_ms)?;
        let first_held = self.held.first_key_value().map(|(number, _)| *number - 1);
        let through = first_held.unwrap_or(self.last_known);
        if through <= after {
            self.gap_due_ms = None;
            return None;
        }
        self.reading = true;
        Some(Gap { after, through })
    }

    /// Fills a gap with the lines read from the database, and appends the deliverable lines to `out`. The read covered up to `through`;
    /// numbers without a line were deleted.
    pub(super) fn fill(&mut self, now_ms: u64, gap: Gap, lines: Vec<ChatLine>, out: &mut Vec<ChatLine>) {
        let Gap { after, through } = gap;
        if self.delivered.is_none_or(|delivered| delivered < after) {
            // The channel was closed since, and opened again at a lower number: this read does not cover the lines between.
            return;
        }
        self.reading = false;
        for line in lines {
            if self.delivered.is_some_and(|delivered| line.message > delivered) {
                self.deliver(line, out);
            }
        }
        if let Some(delivered) = &mut self.delivered {
            *delivered = (*delivered).max(through);
            self.held = self.held.split_off(&(*delivered + 1));
        }
        self.gap_due_ms = None;
        self.advance(now_ms, out);
        // More lines are missing than one read returns: read the next ones at once.
        if let Some(due_ms) = &mut self.gap_due_ms
            && self.held.is_empty()
        {
            *due_ms = now_ms;
        }
    }

    /// Reports that reading the missing lines from the database failed, which schedules a retry.
    pub(super) fn read_failed(&mut self, now_ms: u64) {
        self.reading = false;
        self.gap_due_ms = Some(now_ms + AGAIN_MS);
    }

    /// Computes what a joining session gets. `since` is the last line that it has, or `None` if it wants no past lines. `view` is a fresh
    /// database read with the lines above `since`. Returns `None` if more lines have been delivered since that read than are kept: the
    /// caller must read the view again.
    ///
    /// The database may be ahead of this node. So may the client, if it comes from a node that received its last line earlier. Such a line
    /// is still on its way here, and the session would receive it twice if it joined at the number that this node has delivered.
    pub(super) fn enter(&self, since: Option<u64>, view: ChannelView) -> Option<Entry> {
        let delivered = self.delivered?;
        let Some(since) = since else {
            let (last, missed) = (delivered, Vec::new());
            return Some(Entry { last, missed });
        };
        let mut missed = view.lines;
        if delivered > view.last {
            let recent = self.recent_after(view.last)?;
            missed.extend(recent.filter(|line| line.message > since).cloned());
        }
        let last = delivered.max(view.last);
        Some(Entry { last, missed })
    }

    /// The delivered lines above `after`, if all of them are still kept.
    fn recent_after(&self, after: u64) -> Option<impl Iterator<Item = &ChatLine>> {
        let delivered = self.delivered?;
        let first = self.recent.front().map_or(delivered + 1, |line| line.message);
        (after + 1 >= first).then(|| self.recent.iter().filter(move |line| line.message > after))
    }

    fn advance(&mut self, now_ms: u64, out: &mut Vec<ChatLine>) {
        while let Some(delivered) = self.delivered
            && let Some(line) = self.held.remove(&(delivered + 1))
        {
            self.deliver(line, out);
        }
        self.settle(now_ms);
    }

    fn deliver(&mut self, line: ChatLine, out: &mut Vec<ChatLine>) {
        self.delivered = Some(line.message);
        if self.recent.len() == RECENT_MAX {
            self.recent.pop_front();
        }
        // The kept lines must be consecutive: after deleted lines the list begins anew.
        if self.recent.back().is_some_and(|last| last.message + 1 != line.message) {
            self.recent.clear();
        }
        self.recent.push_back(line.clone());
        out.push(line);
    }

    /// Sets the wake-up for a new gap, and removes that of a gap that has closed.
    fn settle(&mut self, now_ms: u64) {
        match self.delivered {
            Some(delivered) if self.last_known > delivered => {
                self.gap_due_ms.get_or_insert(now_ms + GAP_MS);
            }
            Some(_) | None => self.gap_due_ms = None,
        }
    }
}

#[cfg(test)]
mod tests;

//! Estimates the server's time as an offset from the caller's monotonic clock. It samples the answers that carry a time, and decides when a
//! ping is due.
//!
//! The node reads its clock at an unknown point in a round trip, so the fastest recent round trip gives the best estimate.
//! `clients/typescript/src/server_clock.ts` has the same rules.

#![deny(clippy::disallowed_methods)]

use super::Time;

/// The most pings sent for clock synchronization right after a session opens, since the opening itself is too slow to be a good sample.
/// They stop early once one is as fast as [`FAST_MS`].
const PINGS_MAX: u32 = 3;
const FAST_MS: Time = 10;
/// The interval between clock synchronization pings, as a busy connection has no others. Clocks drift a few milliseconds in this time.
const EVERY_MS: Time = 60_000;
/// How fast the best sample ages: its round trip counts as 1 ms slower for each interval of this length since it was measured.
const AGEING_MS: Time = 2000;
/// The allowance for rounding when two clock samples are compared, since both ends count in whole milliseconds.
const ROUNDING_MS: Time = 4;

#[derive(Debug, Default)]
pub(super) struct ServerClock {
    best: Option<Sample>,
    /// When the next ping for clock synchronization is due. No timer is set for it, because an idle connection is pinged anyway.
    pub(super) due_at: Time,
    pings_left: u32,
}

#[derive(Debug, Clone, Copy)]
struct Sample {
    offset: i64,
    trip_ms: Time,
    at: Time,
}

impl ServerClock {
    pub(super) fn offset(&self) -> Option<i64> {
        self.best.map(|best| best.offset)
    }

    /// Restarts clock synchronization when a session opens, since its node's clock may differ.
    pub(super) fn opened(&mut self, now: Time) {
        (self.pings_left, self.due_at) = (PINGS_MAX, now);
    }

    pub(super) fn pinged(&mut self, now: Time) {
        (self.pings_left, self.due_at) = (self.pings_left.saturating_sub(1), now + EVERY_MS);
    }

    /// Updates the clock offset from a sample: a request sent at `sent_at` was answered with the server time `unix_ms`.
    pub(super) fn heard(&mut self, now: Time, sent_at: Time, unix_ms: u64) {
        let trip_ms = now.saturating_sub(sent_at);
        let offset = unix_ms.wrapping_add(trip_ms / 2).wrapping_sub(now) as i64;
        let replaces = |best: Sample| {
            let is_better = trip_ms <= best.trip_ms + now.saturating_sub(best.at) / AGEING_MS;
            // If both cannot be right the newer one is: the device has slept, or the node's clock was set.
            is_better || offset.abs_diff(best.offset) > (trip_ms + best.trip_ms + ROUNDING_MS) / 2
        };
        if self.best.is_none_or(replaces) {
            self.best = Some(Sample {
                offset,
                trip_ms,
                at: now,
            });
        }
        if trip_ms <= FAST_MS {
            self.pings_left = 0;
        }
        self.due_at = if self.pings_left > 0 { now } else { now + EVERY_MS };
    }
}

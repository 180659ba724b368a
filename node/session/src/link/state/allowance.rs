//! Bounds the work that one match causes a gateway by its synced state. The work grows with seats times visible rows, which the match logic
//! chooses, and is done on the threads that serve all sockets. Past the bound, seats take turns and get catch-ups.
//!
//! Work is counted, not timed. A unit is one row looked at, about 8 ns.

/// The rate at which one match may use work units on a gateway: about a third of a core. 500 players who all see each other at 20 Hz take a
/// quarter of this.
const UNITS_PER_MS: i64 = 40_000;

/// The most work units that one match may use in a burst, about 15 ms of CPU time.
const BURST: i64 = 2_000_000;

/// The work units charged for encoding one row as JSON for one client.
pub(super) const PUBLISHED_ROW: usize = 300;

/// A leaky bucket that limits the work that one match's synced state causes a gateway.
#[derive(Debug, Default)]
pub(super) struct Allowance {
    used: i64,
    at_ms: u64,
}

impl Allowance {
    pub(super) fn is_used_up(&mut self, now_ms: u64) -> bool {
        let since_ms = now_ms.saturating_sub(std::mem::replace(&mut self.at_ms, now_ms));
        self.used = (self.used - since_ms.min(60_000) as i64 * UNITS_PER_MS).max(0);
        self.used > BURST
    }

    pub(super) fn spend(&mut self, units: usize) {
        self.used += units as i64;
    }
}

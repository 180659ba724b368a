//! The fence: the deadline until which this node may send for the matches that it owns under its lease. Executor threads check it right
//! before they send. So a process that was suspended past the deadline notices that before it sends anything more.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use rookery_base::clock::boot_ms;
use rookery_config::Timing;
use rookery_ownership::lease::Moment;

/// The special value of `until_ms` for a fence that is permanently closed.
const SEALED: u64 = 0;

/// The special value of `until_ms` for a fence that has never been opened.
const UNOPENED: u64 = 1;

/// For which matches the node's lease currently holds, so that they may send.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Holds {
    ForAll,
    /// The lease holds only for matches with a backup, for which it lasts longer.
    ForPairs,
    ForNone,
}

impl Holds {
    /// Converts this lease state and `now_ms` into the `Moment` that the ownership state machines take.
    pub fn at(self, now_ms: u64) -> Moment {
        let until = |holds| if holds { u64::MAX } else { 0 };
        Moment {
            now_ms,
            alone_until_ms: until(self == Self::ForAll),
            paired_until_ms: until(self != Self::ForNone),
        }
    }
}

/// The deadline until which this node's lease lets its matches send. There is one per node. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Fence {
    until_ms: Arc<AtomicU64>,
    /// How much longer the lease holds for matches with a backup.
    pairs_longer_ms: u64,
    /// Until when the database, or a majority of the nodes vouching for this one, backs the longer lease for matches with a backup.
    supported_until_ms: Arc<AtomicU64>,
}

impl Default for Fence {
    fn default() -> Self {
        Self::new(&Timing::DEFAULT)
    }
}

impl Fence {
    /// A fence that is closed until it is opened.
    pub fn new(timing: &Timing) -> Self {
        Self {
            until_ms: Arc::new(AtomicU64::new(UNOPENED)),
            pairs_longer_ms: timing.pair_lease_ms - timing.node.lasts_ms,
            supported_until_ms: Arc::new(AtomicU64::new(u64::MAX)),
        }
    }

    /// Opens the fence until this time of [`boot_ms`], unless it was closed for good.
    pub fn open_until(&self, until_ms: u64) {
        let open = |before| (before != SEALED).then_some(until_ms.max(1));
        let _ = self.until_ms.try_update(Ordering::AcqRel, Ordering::Acquire, open);
    }

    /// Sets the time at which the lease for matches with a backup ends early, unless the database or a majority of the nodes that vouch for
    /// this one responds again.
    pub fn support_until(&self, until_ms: u64) {
        self.supported_until_ms.store(until_ms, Ordering::Release);
    }

    /// Closes the fence for good.
    pub fn seal(&self) {
        self.until_ms.store(SEALED, Ordering::Release);
    }

    /// Whether the fence was closed for good.
    pub fn is_sealed(&self) -> bool {
        self.until_ms.load(Ordering::Acquire) == SEALED
    }

    /// Returns which of the matches that depend on the node's lease may send now.
    pub fn holds(&self) -> Holds {
        let (now_ms, until_ms) = (boot_ms(), self.until_ms.load(Ordering::Acquire));
        let supported_until_ms = self.supported_until_ms.load(Ordering::Acquire);
        let moment = Moment::under_lease(now_ms, until_ms, self.pairs_longer_ms, supported_until_ms);
        match until_ms {
            SEALED | UNOPENED => Holds::ForNone,
            _ if now_ms < moment.alone_until_ms => Holds::ForAll,
            _ if now_ms < moment.paired_until_ms => Holds::ForPairs,
            _ => Holds::ForNone,
        }
    }

    /// Whether the database, or a majority of the nodes that vouch for this one, has responded recently enough to back the lease.
    pub fn is_supported(&self) -> bool {
        boot_ms() < self.supported_until_ms.load(Ordering::Acquire)
    }

    /// Whether the lease, and its backing by the database or other nodes, will last for `time` even without a renewal.
    pub fn lasts(&self, time: Duration) -> bool {
        let until_ms = self.until_ms.load(Ordering::Acquire);
        boot_ms() + (time.as_millis() as u64) < until_ms.min(self.supported_until_ms.load(Ordering::Acquire))
    }

    /// Whether all matches under the lease may send.
    pub fn is_open(&self) -> bool {
        boot_ms() < self.until_ms.load(Ordering::Acquire)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fence_closes_by_itself() {
        let fence = Fence::default();
        assert!(!fence.is_open());
        fence.open_until(boot_ms() + 60_000);
        assert!(fence.clone().is_open());
        fence.open_until(boot_ms());
        assert!(!fence.is_open());
        assert_eq!(fence.holds(), Holds::ForPairs);
        fence.support_until(boot_ms());
        assert_eq!(fence.holds(), Holds::ForNone);
        fence.support_until(u64::MAX);
        fence.seal();
        assert_eq!(fence.holds(), Holds::ForNone);
        fence.open_until(boot_ms() + 60_000);
        assert!(!fence.is_open() && fence.is_sealed());
    }
}

//! The leases and time-outs on which all nodes of a cluster must agree. `cluster.timing` chooses the real ones or short ones for tests.

pub use rookery_ownership::lease::LeaseTimes;
use rookery_ownership::lease::PAIR_LEASE_MS;

use super::{Config, Timers};

/// A cluster's leases and time-outs, in milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timing {
    /// The lease under which a node owns matches that have no backup.
    pub node: LeaseTimes,
    /// How long a node's lease holds for matches with a backup. Owner and backup keep running without the database for this long. So a
    /// third node that reaches neither waits as long before it takes the match over, unless a majority has declared both dead.
    pub pair_lease_ms: u64,
    /// The leader's lease.
    pub leader: LeaseTimes,
    /// The lease of the node that forms the matches of a queue. When that node dies, the queue waits this long at most.
    pub former: LeaseTimes,
    /// How long the player of a ticket counts as present after their node last reported them.
    pub seen_within_ms: u64,
}

impl Timing {
    /// The values of a real cluster.
    pub const DEFAULT: Self = Self {
        node: LeaseTimes::NODE,
        pair_lease_ms: PAIR_LEASE_MS,
        // Two renewals may fail, and a killed leader is replaced within 10 s.
        leader: lease(6_000, 1_500, 1_000),
        // The store's claim of tickets is what keeps them from being matched twice, so there is no margin.
        former: lease(4_000, 1_200, 0),
        seen_within_ms: 15_000,
    };

    /// The values for tests that wait for a lease to end. They are as short as a busy test machine allows: it can stall for a second.
    pub const SHORT: Self = Self {
        node: lease(5_000, 1_250, 375),
        pair_lease_ms: 20_000,
        leader: lease(4_000, 1_000, 500),
        former: lease(3_000, 900, 0),
        seen_within_ms: 6_000,
    };

    /// How long a node that is not a cluster member must have gone without renewing its lease before those of its matches that have no
    /// lease are marked as lost. A node that is alive but cannot reach the database is still a member.
    pub const fn abandoned_after_ms(&self) -> u64 {
        3 * self.node.lasts_ms
    }

    /// How long a node must go without renewing its lease before the database confirms that it has stopped. That is two missed renewals.
    pub const fn stopped_after_ms(&self) -> u64 {
        self.node.lasts_ms * 3 / 5
    }

    /// How long after a node's last lease renewal the next one counts as overdue.
    pub const fn overdue_after_ms(&self) -> u64 {
        self.node.renew_every_ms * 7 / 5
    }

    /// How long the lease for matches with a backup holds without the database, unless a majority of the node's witnesses (peers that it
    /// has named) vouches for it.
    pub const fn unsupported_ms(&self) -> u64 {
        2 * self.node.lasts_ms
    }

    /// How often players with tickets are reported as present. One report may fail.
    pub const fn report_every_ms(&self) -> u64 {
        self.seen_within_ms / 3
    }
}

const fn lease(lasts_ms: u64, renew_every_ms: u64, margin_ms: u64) -> LeaseTimes {
    LeaseTimes {
        lasts_ms,
        renew_every_ms,
        margin_ms,
    }
}

impl Config {
    /// Returns the leases and time-outs that `cluster.timing` chooses.
    pub fn timing(&self) -> Timing {
        match self.cluster.timing {
            Timers::Default => Timing::DEFAULT,
            Timers::Short => Timing::SHORT,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Sources;

    #[test]
    fn every_lease_survives_two_failed_renewals() {
        for timing in [Timing::DEFAULT, Timing::SHORT] {
            for lease in [timing.node, timing.leader, timing.former] {
                assert!(3 * lease.renew_every_ms + lease.margin_ms < lease.lasts_ms, "{lease:?}");
            }
            assert!(timing.pair_lease_ms > timing.node.lasts_ms);
        }
    }

    #[test]
    fn timers_are_short_only_on_request_and_with_a_warning() {
        let load = |flags| {
            Config::load_with_warnings(Sources {
                flags,
                ..Sources::default()
            })
            .unwrap()
        };
        let (default, warnings) = load(vec![]);
        assert_eq!((default.timing(), warnings.len()), (Timing::DEFAULT, 0));
        let (short, warnings) = load(vec![("cluster.timing", "short".into())]);
        assert_eq!(short.timing(), Timing::SHORT);
        assert!(
            warnings
                .iter()
                .any(|warning| warning.to_string().contains("cluster.timing"))
        );
    }
}

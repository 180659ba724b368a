//! Distinguishes a node that has died from one whose region may be cut off. Pure.
//!
//! The nodes of a region that is cut off keep running their matches, and store the matches' ends afterwards. So a match that no other node
//! can continue is not marked as lost until another node of the same region has outlived its node, or the lease of an owner-backup pair has
//! expired.
//!
//! Invariant: a stale read spares too many nodes, and never too few.
#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;

use rookery_config::Timing;
use rookery_protocol::NodeLife;

/// One node process, with its region and the time since its last renewal, as the table of node leases shows it.
#[derive(Debug, Clone)]
pub(super) struct Resident {
    pub(super) life: NodeLife,
    pub(super) region: Option<String>,
    pub(super) silent_ms: u64,
}

/// The last read of the node leases, with each node's region.
#[derive(Debug, Default)]
pub(super) struct Regions {
    residents: Vec<Resident>,
    /// When each node process was last seen not renewing its lease, if that was recently. The nodes of a cut-off region come back one by
    /// one, so the first one's return does not prove that the others are dead.
    returning: BTreeMap<NodeLife, u64>,
}

impl Regions {
    pub(super) fn read(&mut self, now_ms: u64, timing: &Timing, mut residents: Vec<Resident>) {
        residents.retain(|one| one.silent_ms < timing.pair_lease_ms);
        let silent = residents
            .iter()
            .filter(|one| one.silent_ms >= timing.stopped_after_ms());
        self.returning.extend(silent.map(|one| (one.life.clone(), now_ms)));
        self.returning
            .retain(|_, seen_ms| now_ms < *seen_ms + timing.unsupported_ms());
        self.residents = residents;
    }

    /// Returns the node processes that may only be cut off, because no other node of their region has outlived them. `steady_ms` is how
    /// long this node has reached the database without a break, since it may just be reconnecting itself.
    pub(super) fn spared(&self, steady_ms: u64, timing: &Timing) -> Vec<NodeLife> {
        if self.residents.windows(2).all(|pair| pair[0].region == pair[1].region) {
            return Vec::new();
        }
        let is_outlived = |one: &Resident| {
            let mut neighbours = self.residents.iter().filter(|other| other.region == one.region);
            steady_ms >= timing.unsupported_ms()
                && neighbours.any(|other| {
                    other.silent_ms + timing.stopped_after_ms() <= one.silent_ms
                        && !self.returning.contains_key(&other.life)
                })
        };
        let spared = self
            .residents
            .iter()
            .filter(|one| one.region.is_some() && !is_outlived(one));
        spared.map(|one| one.life.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use proptest::prelude::*;

    use super::*;

    /// Simulates nodes that each have a region, a renewal phase and a period without renewals. Returns when the first node is no longer
    /// treated as possibly cut off.
    fn given_up_ms(nodes: &[(&str, u64, Range<u64>)]) -> Option<u64> {
        let (mut regions, timing) = (Regions::default(), Timing::DEFAULT);
        let mut renewed_ms = vec![0; nodes.len()];
        (0..1_000_000).step_by(500).find(|now_ms: &u64| {
            let residents = nodes.iter().enumerate().map(|(no, (region, phase, silence))| {
                if now_ms / 500 % 5 == *phase && !silence.contains(now_ms) {
                    renewed_ms[no] = *now_ms;
                }
                let life = NodeLife {
                    name: "n".parse().unwrap(),
                    generation: no as u64,
                };
                Resident {
                    life,
                    region: Some((*region).into()),
                    silent_ms: now_ms - renewed_ms[no],
                }
            });
            regions.read(*now_ms, &timing, residents.collect());
            regions
                .spared(u64::MAX, &timing)
                .iter()
                .all(|life| life.generation != 0)
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(24))]
        #[test]
        fn a_region_that_falls_silent_is_waited_for_and_a_single_node_of_it_is_not(
            (a, b) in (0..5_u64, 0..5_u64),
            back_ms in 20_000..600_000_u64,
            later_ms in 0..15_000_u64,
        ) {
            let with = |own, neighbours| given_up_ms(&[("us", a, own), ("us", b, neighbours), ("eu", 0, 0..0)]);
            prop_assert_eq!(with(10_000..back_ms + later_ms, 10_000..back_ms), None);
            prop_assert!(with(10_000..u64::MAX, 0..0).unwrap() < 19_000);
            prop_assert!((back_ms..back_ms + 25_000).contains(&with(10_000..u64::MAX, 10_000..back_ms).unwrap()));
            prop_assert!(with(10_000..u64::MAX, 10_000..u64::MAX).unwrap() > 900_000);
        }
    }

    #[test]
    fn nobody_is_spared_in_a_cluster_of_one_region() {
        assert_eq!(given_up_ms(&[("eu", 0, 0..0), ("eu", 1, 0..0)]), Some(0));
    }
}

//! How many matches this node takes, as far as the kernel's limits allow it.
//!
//! Every match has a memory of its own, which takes a few memory mappings of the process and 4 GiB of its address
//! space. The kernel gives a process `vm.max_map_count` mappings, 65,530 by default. When they are used up the next
//! request for one fails, in whichever part of the node that is. So new matches go to other nodes before that:
//! [`matches_max`] says from which number on.

mod task;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

pub use self::task::watch;

/// Mappings of one match, assumed until there are enough matches to measure it: what is before the data in its memory,
/// the data (shared until it is written to), what is after it, and the guard region.
const MAPPINGS_EACH: u64 = 4;

/// From this number of matches on, the mappings of a match are measured: all mappings divided by the matches. A few
/// hundred are the node's own.
const MATCHES_SEEN: u64 = 2_000;

/// Address space of a process on x86-64 and on 64-bit ARM as Linux sets it up.
const ADDRESS_SPACE_BYTES: u64 = 1 << 47;

/// The share that is kept free for matches taken over from nodes that are gone, for calls that are undone on a new
/// instance, and for everything else.
const SPARE_PERCENT: u64 = 10;

/// What this process uses, and what the kernel allows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Usage {
    pub mappings: u64,
    pub mappings_max: u64,
    pub address_bytes: u64,
}

/// The highest number of matches up to which a node with this many takes new ones. `memory_bytes` is the address space
/// of one match.
pub fn matches_max(usage: Usage, matches: u64, memory_bytes: u64) -> u64 {
    let free = |max: u64, used: u64| (max - max / 100 * SPARE_PERCENT).saturating_sub(used);
    let each = match matches {
        0..MATCHES_SEEN => MAPPINGS_EACH,
        _ => usage.mappings.div_ceil(matches),
    };
    let by_mappings = free(usage.mappings_max, usage.mappings) / each;
    let by_address = free(ADDRESS_SPACE_BYTES, usage.address_bytes) / memory_bytes;
    matches + by_mappings.min(by_address)
}

/// The member fact by which a node announces that it takes no new matches.
pub const FULL: &str = "full";

/// Up to how many matches this node takes new ones. Shared by everything that places matches. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Capacity {
    matches_max: Arc<AtomicU64>,
}

impl Capacity {
    /// `configured` is the operator's limit; 0 for as many as the kernel allows.
    pub fn new(configured: u32) -> Self {
        let matches_max = match configured {
            0 => u64::MAX,
            configured => configured.into(),
        };
        Self {
            matches_max: Arc::new(AtomicU64::new(matches_max)),
        }
    }

    /// The highest number of matches; none if no limit is known.
    pub fn matches_max(&self) -> Option<u64> {
        Some(self.matches_max.load(Ordering::Relaxed)).filter(|max| *max < u64::MAX)
    }

    /// Whether a node with this many matches takes another.
    pub fn has_room(&self, matches: u64) -> bool {
        matches < self.matches_max.load(Ordering::Relaxed)
    }

    fn set(&self, matches_max: u64) {
        self.matches_max.store(matches_max, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: u64 = 1 << 30;

    fn usage(mappings: u64, mappings_max: u64) -> Usage {
        Usage {
            mappings,
            mappings_max,
            address_bytes: GIB,
        }
    }

    #[test]
    fn a_node_takes_matches_until_a_tenth_of_the_mappings_is_left() {
        let fresh = matches_max(usage(500, 65_530), 0, 4 * GIB);
        assert_eq!(fresh, (65_530 - 6_550 - 500) / 4);
        // Each of them turns out to take three mappings.
        let seen = matches_max(usage(500 + 3 * 10_000, 65_530), 10_000, 4 * GIB);
        assert!((17_000..19_700).contains(&seen), "{seen}");
        assert_eq!(
            matches_max(usage(60_000, 65_530), 19_000, 4 * GIB),
            19_000,
            "not one more"
        );
        assert_eq!(matches_max(usage(70_000, 65_530), 19_000, 4 * GIB), 19_000);
    }

    #[test]
    fn more_mappings_help_as_long_as_there_are_addresses() {
        let raised = matches_max(usage(500, 1 << 20), 0, 4 * GIB);
        assert_eq!(
            raised,
            (ADDRESS_SPACE_BYTES / 100 * 90 + ADDRESS_SPACE_BYTES % 100 - GIB) / (4 * GIB)
        );
    }

    #[test]
    fn a_node_that_knows_no_limit_has_room() {
        let capacity = Capacity::new(0);
        assert!(capacity.has_room(1_000_000) && capacity.matches_max().is_none());
        capacity.set(3);
        assert!(capacity.has_room(2) && !capacity.has_room(3));
    }
}

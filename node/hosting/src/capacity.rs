//! How many matches and copies this node takes, as far as its memory and the kernel's limits allow it.
//!
//! Every match has a memory of its own, which takes a few memory mappings of the process and 4 GiB of its address
//! space. The kernel gives a process `vm.max_map_count` mappings, 65,530 by default. When they are used up the next
//! request for one fails, in whichever part of the node that is. So new matches go to other nodes before that:
//! [`matches_max`] says from which number on.
//!
//! A backup must be able to run what it has copies of. So the node plans with what it uses, and with a [`Reserve`] for the one owner of
//! which it has most. With less and less room it first takes no new matches, then no new copies, and last it starts none of its copies.

pub(crate) mod machine;
mod task;

use parking_lot::Mutex;
use rookery_base::clock::boot_ms;
use rookery_cluster::facts::Headroom;
use std::sync::Arc;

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

/// The share of the mappings that take-overs leave free. Without any the allocator would end the process.
const LAST_PERCENT: u64 = 2;

/// Memory that is not planned with, because a take-over uses it before anything can be refused: snapshots that arrive, copies that turn out
/// larger when their records are replayed, and what the allocator returns a second later. On a small node the shares leave too little for that.
const UNPLANNED_BYTES: u64 = 32 << 20;

/// The memory to which the shares apply, under this limit.
fn plannable(limit: u64) -> u64 {
    limit - UNPLANNED_BYTES.min(limit / 5)
}

/// The shares of the memory up to which the node takes new matches (with its reserve), takes new copies, and starts copies.
const MATCHES_PERCENT: u64 = 80;
const COPIES_PERCENT: u64 = 85;
const STARTS_PERCENT: u64 = 90;

/// A snapshot for a new backup takes about four times its match's memory until it is sent. A node that is more than half full begins in
/// one second as many as fit below this share, and one at least while it is below [`MATCHES_PERCENT`].
const SNAPSHOTS_PERCENT: u64 = 95;

/// How long a refusal counts, of a copy by this node or of a match by the kernel.
const REFUSED_FOR_MS: u64 = 10_000;

/// What this process uses, and what the kernel allows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Usage {
    pub mappings: u64,
    pub mappings_max: u64,
    pub address_bytes: u64,
}

/// The highest number of matches up to which a node with this many takes new ones. `memory_bytes` is the address space
/// of one match.
pub(crate) fn matches_max(usage: Usage, matches: u64, memory_bytes: u64) -> u64 {
    matches_leaving(SPARE_PERCENT, usage, matches, memory_bytes)
}

fn matches_leaving(spare_percent: u64, usage: Usage, matches: u64, memory_bytes: u64) -> u64 {
    let free = |max: u64, used: u64| (max - max / 100 * spare_percent).saturating_sub(used);
    let each = match matches {
        0..MATCHES_SEEN => MAPPINGS_EACH,
        _ => usage.mappings.div_ceil(matches),
    };
    let by_mappings = free(usage.mappings_max, usage.mappings) / each;
    let by_address = free(ADDRESS_SPACE_BYTES, usage.address_bytes) / memory_bytes;
    matches + by_mappings.min(by_address)
}

/// What this node's copies take, and would take.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Reserve {
    /// The memory of all copies.
    pub held_bytes: u64,
    /// What it takes on top to run the copies of one owner, whichever that is.
    pub bytes: u64,
    pub matches: u64,
}

/// What is known of this node's limits and their use.
#[derive(Debug, Clone, Copy)]
struct Figures {
    /// `limits.matches`.
    configured: u64,
    /// The matches for which the kernel has mappings: with the usual spare ones, and with the last.
    kernel_max: u64,
    kernel_last: u64,
    memory_max: Option<u64>,
    memory_used: u64,
    /// What the node used before it had any match.
    memory_idle: u64,
    cpu_max_milli: u64,
    cpu_milli: u64,
    reserve: Reserve,
    /// Copies that are being rebuilt, and the memory that they may still take.
    starting: u64,
    starting_bytes: u64,
    refused_copy_until_ms: u64,
    exhausted_until_ms: u64,
    /// What the snapshots for new backups take that were begun in the second up to this time.
    snapshot_bytes: u64,
    snapshots_until_ms: u64,
    /// The matches of mods, which do not count against `limits.matches`.
    of_mods: u64,
}

impl Figures {
    fn memory_left(&self, percent: u64, used: u64) -> u64 {
        self.memory_max
            .map_or(u64::MAX, |max| (max / 100 * percent).saturating_sub(used))
    }

    fn matches_max(&self) -> u64 {
        let configured = self.configured.saturating_add(self.of_mods);
        match self.kernel_max {
            u64::MAX => configured,
            kernel_max => configured.min(kernel_max.saturating_sub(self.reserve.matches)),
        }
    }

    fn has_room(&self, now_ms: u64, matches: u64) -> bool {
        let planned = self.memory_used + self.reserve.bytes;
        matches < self.matches_max()
            && self.memory_left(MATCHES_PERCENT, planned) > 0
            && now_ms >= self.exhausted_until_ms
    }

    fn takes_copies(&self, now_ms: u64) -> bool {
        self.memory_left(COPIES_PERCENT, self.memory_used) > 0 && now_ms >= self.refused_copy_until_ms
    }

    fn may_start(&self, matches: u64, bytes: u64) -> bool {
        matches + self.starting < self.kernel_last
            && self.memory_left(STARTS_PERCENT, self.memory_used + self.starting_bytes) > bytes
    }

    fn admit_snapshot(&mut self, now_ms: u64, bytes: u64) -> bool {
        if now_ms >= self.snapshots_until_ms {
            (self.snapshot_bytes, self.snapshots_until_ms) = (0, now_ms + 1_000);
        }
        let is_below = |percent, more| self.memory_left(percent, self.memory_used) > more;
        let is_admitted = bytes == 0
            || is_below(50, 0)
            || is_below(SNAPSHOTS_PERCENT, self.snapshot_bytes + 4 * bytes)
            || self.snapshot_bytes == 0 && is_below(MATCHES_PERCENT, 0);
        self.snapshot_bytes += if is_admitted { 4 * bytes } else { 0 };
        is_admitted
    }

    fn headroom(&self, now_ms: u64, matches: u64) -> Headroom {
        let tenths = |used: u64, max: u64| used.saturating_mul(10) / max.max(1);
        let pressure = tenths(
            self.memory_used + self.reserve.bytes,
            self.memory_max.unwrap_or(u64::MAX),
        )
        .max(tenths(matches, self.matches_max()))
        .max(tenths(self.cpu_milli, self.cpu_max_milli));
        let most = Headroom::UNLIMITED;
        Headroom {
            memory_mib: most
                .memory_mib
                .min(self.memory_left(STARTS_PERCENT, self.memory_used) >> 20),
            matches: if now_ms < self.exhausted_until_ms {
                0
            } else {
                most.matches.min(self.kernel_last.saturating_sub(matches))
            },
            cpu_milli: self.cpu_max_milli.saturating_sub(self.cpu_milli),
            pressure: if pressure < 5 { 0 } else { pressure },
        }
    }

    fn others_lack(&self, matches: u64, others: &[Headroom]) -> Option<&'static str> {
        let sum = |amount: fn(&Headroom) -> u64| others.iter().map(amount).sum::<u64>();
        let memory = self
            .memory_used
            .saturating_sub(self.memory_idle + self.reserve.held_bytes);
        let lacks = [
            ("memory", memory >> 20 > sum(|other| other.memory_mib)),
            ("mappings", matches > sum(|other| other.matches)),
            ("processor time", self.cpu_milli > sum(|other| other.cpu_milli)),
        ];
        let lacking = lacks
            .into_iter()
            .find(|(_, is_lacking)| *is_lacking && matches > 0 && !others.is_empty());
        lacking.map(|(what, _)| what)
    }
}

/// What this node has room for. Shared by everything that places matches and copies. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Capacity(Arc<Mutex<Figures>>);

/// Room for a copy that is being rebuilt. It is free again when this is dropped.
#[derive(Debug)]
pub struct Reservation {
    capacity: Capacity,
    bytes: u64,
}

impl Reservation {
    /// The match has taken its memory, which is measured from now on.
    pub(crate) fn settle(&mut self) {
        self.capacity.0.lock().starting_bytes -= std::mem::take(&mut self.bytes);
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.settle();
        self.capacity.0.lock().starting -= 1;
    }
}

impl Capacity {
    /// `configured` is the operator's limit; 0 for as many as the kernel allows.
    pub fn new(configured: u32) -> Self {
        Self(Arc::new(Mutex::new(Figures {
            configured: if configured == 0 { u64::MAX } else { configured.into() },
            kernel_max: u64::MAX,
            kernel_last: u64::MAX,
            memory_max: None,
            of_mods: 0,
            memory_used: 0,
            memory_idle: 0,
            cpu_max_milli: 1_000,
            cpu_milli: 0,
            reserve: Reserve::default(),
            starting: 0,
            starting_bytes: 0,
            refused_copy_until_ms: 0,
            exhausted_until_ms: 0,
            snapshot_bytes: 0,
            snapshots_until_ms: 0,
        })))
    }

    /// The highest number of matches; none if no limit is known.
    pub fn matches_max(&self) -> Option<u64> {
        Some(self.0.lock().matches_max()).filter(|max| *max < u64::MAX)
    }

    /// Whether a node with this many matches takes another.
    pub fn has_room(&self, matches: u64) -> bool {
        self.0.lock().has_room(boot_ms(), matches)
    }

    /// Whether there is room for a new copy of this size. After a refusal the node takes none for a while.
    pub(crate) fn admit_copy(&self, bytes: u64) -> bool {
        let mut figures = self.measured();
        let fits = figures.memory_left(COPIES_PERCENT, figures.memory_used) > bytes;
        if !fits {
            figures.refused_copy_until_ms = boot_ms() + REFUSED_FOR_MS;
        }
        fits
    }

    /// Whether a match with so much memory may begin to copy itself to a new backup now. When a node dies, many want to at once.
    pub(crate) fn admit_snapshot(&self, bytes: u64) -> bool {
        self.measured().admit_snapshot(boot_ms(), bytes)
    }

    /// Reserves what it takes to make a match of a copy, if a node with this many matches has that.
    pub(crate) fn reserve_start(&self, matches: u64, bytes: u64) -> Option<Reservation> {
        let mut figures = self.measured();
        figures.may_start(matches, bytes).then(|| {
            figures.starting += 1;
            figures.starting_bytes += bytes;
            Reservation {
                capacity: self.clone(),
                bytes,
            }
        })
    }

    /// The kernel has refused a match its memory, although the figures showed room.
    pub(crate) fn exhausted(&self) {
        self.0.lock().exhausted_until_ms = boot_ms() + REFUSED_FOR_MS;
    }

    /// Sets how many of the node's matches are those of mods.
    pub(crate) fn set_of_mods(&self, matches: u64) {
        self.0.lock().of_mods = matches;
    }

    pub(crate) fn set_reserve(&self, reserve: Reserve) {
        self.0.lock().reserve = reserve;
    }

    /// What nodes with this headroom together lack to take over so many matches of this one, if anything.
    pub(crate) fn others_lack(&self, matches: u64, others: &[Headroom]) -> Option<&'static str> {
        self.0.lock().others_lack(matches, others)
    }

    /// The figures with the memory that is in use at this moment.
    fn measured(&self) -> parking_lot::MutexGuard<'_, Figures> {
        let used = machine::memory_used().unwrap_or(0);
        let mut figures = self.0.lock();
        figures.memory_used = used;
        figures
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
        let capacity = Capacity::new(3);
        assert!(capacity.has_room(2) && !capacity.has_room(3));
    }

    const MIB: u64 = 1 << 20;

    fn figures(used_mib: u64, reserve_mib: u64) -> Figures {
        let reserve = Reserve {
            held_bytes: 0,
            bytes: reserve_mib * MIB,
            matches: 40,
        };
        Figures {
            kernel_max: 100,
            kernel_last: 110,
            memory_max: Some(100 * MIB),
            memory_used: used_mib * MIB,
            reserve,
            ..*Capacity::new(0).0.lock()
        }
    }

    #[test]
    fn a_node_plans_without_32_mib_and_a_very_small_one_without_a_fifth() {
        assert_eq!(
            [100, 160, 4_096].map(|mib| plannable(mib * MIB) / MIB),
            [80, 128, 4_064]
        );
    }

    #[test]
    fn as_memory_fills_a_node_stops_taking_matches_then_copies_and_last_starting_them() {
        let takes = |figures: Figures| {
            [
                figures.has_room(0, 0),
                figures.takes_copies(0),
                figures.may_start(0, MIB),
            ]
        };
        assert_eq!(takes(figures(50, 29)), [true, true, true]);
        assert_eq!(takes(figures(50, 31)), [false, true, true]);
        assert_eq!(takes(figures(86, 0)), [false, false, true]);
        assert_eq!(
            takes(Figures {
                starting_bytes: 4 * MIB,
                ..figures(86, 0)
            }),
            [false, false, false]
        );
    }

    #[test]
    fn the_fuller_a_node_the_fewer_new_backups_it_begins_in_a_second() {
        let begun = |figures: &mut Figures, now_ms, mib: u64| {
            (0..30).filter(|_| figures.admit_snapshot(now_ms, mib * MIB)).count()
        };
        assert_eq!(begun(&mut figures(40, 0), 0, 2), 30);
        assert_eq!(begun(&mut figures(60, 0), 0, 2), 4);
        let large = &mut figures(75, 0);
        assert_eq!(
            [begun(large, 0, 10), begun(large, 999, 10), begun(large, 1_000, 10)],
            [1, 0, 1]
        );
        assert_eq!(
            [begun(&mut figures(90, 0), 0, 2), begun(&mut figures(99, 0), 0, 0)],
            [0, 30]
        );
    }

    #[test]
    fn copies_count_against_the_mappings_for_new_matches_and_may_use_the_spare_ones() {
        let figures = figures(0, 0);
        assert!(figures.has_room(0, 59) && !figures.has_room(0, 60));
        assert!(figures.may_start(109, 0) && !figures.may_start(110, 0));
    }

    #[test]
    fn a_node_knows_what_the_others_lack_to_replace_it() {
        let (busy, other) = (
            Figures {
                cpu_milli: 900,
                ..figures(60, 0)
            },
            figures(50, 0).headroom(0, 10),
        );
        assert_eq!(busy.others_lack(10, &[other]), Some("memory"));
        assert_eq!(busy.others_lack(10, &[other, other]), None);
        assert_eq!(busy.others_lack(201, &[other, other]), Some("mappings"));
        assert_eq!(
            busy.others_lack(
                10,
                &[Headroom {
                    cpu_milli: 400,
                    ..other
                }; 2]
            ),
            Some("processor time")
        );
        assert_eq!(busy.others_lack(10, &[]), None, "a node that is alone has no backups");
    }
}

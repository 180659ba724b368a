//! Replicated matches under load while their nodes are killed, stopped, cut off and restarted. The tests assert what players receive, at a
//! size that suits CI. `scripts/chaos` runs them at full size, and makes a report of the times. `random` has seeded schedules of
//! overlapping faults, and matches of every kind.

mod chaos {
    mod balance;
    mod crowd;
    mod faults;
    mod prizes;
    mod random;
    mod report;
    mod upkeep;
}

/// A faster allocator. The simulated players share the cores with the nodes, and would spend a quarter of their time in the system
/// allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

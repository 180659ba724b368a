//! The items that tasks can watch through the change poll, and the results that they get back.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::leases::row::LeaseRow;

/// An item in the database that a task watches through the change poll. Each poll reports one number for it, called its mark, which each
/// variant describes. The mark is 0 if there is nothing to report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Watched {
    /// Watches only the leases, which every poll returns. This item has no number of its own.
    Leases,
    /// Watches the number of matches that this node has to start.
    Starting,
    /// Watches the number of matches that the `matches` table lists as running on this node.
    Running,
    /// Watches for parked matches. The poll reports 1 if any match may be parked.
    Parked,
    /// Watches when the next sleeping match is due to wake. The poll reports that time plus 1 ms.
    Alarm,
    /// Watches a number that changes when a zone sleeps, wakes, begins or ends. The query's cost grows with the zones that are awake.
    OwnedZones,
    /// When a token was last revoked, a password changed, or a player banned, unbanned or erased.
    Access,
    /// When a player's name was last changed.
    Renames,
    /// Watches a number that changes whenever the stored state of ACME certificates changes.
    Acme,
    /// Watches for changes to operator tokens. The poll reports the sum of their [`OperatorRow::mark`](crate::OperatorRow::mark).
    Operators,
    /// Watches a number that changes whenever a module name gets another version or is removed.
    Publications,
    /// Watches a number that changes whenever a module is published or removed, or a schedule is declared or advances.
    Schedules,
    /// Watches a number that changes whenever a game release is activated or removed.
    Releases,
    /// Watches a counter that rises with each change to a modder or a mod.
    Mods,
    /// Watches the newest version number of shared content.
    Content,
    /// Watches when the next job is due. The poll reports that time plus 1 ms.
    Jobs,
    /// Watches for matchmaking tickets. The poll reports 1 if any ticket is waiting or matched.
    Tickets,
    /// Watches for pending work on players. The poll reports 1 if an erasure may be due, or if a player's name still lacks its look-up key.
    Players,
    /// Watches the zones with these names. The poll reports the sum of [`ZoneRow::mark`](crate::ZoneRow::mark) over those that are live.
    /// Only one task at a time may watch this item.
    Zones(Vec<String>),
}

impl Watched {
    /// Returns the bit that selects this item in the change poll's third argument, and the name of the item's result column.
    pub(super) fn place(&self) -> (u32, &'static str) {
        match self {
            Self::Leases => (0, "no_mark"),
            Self::Starting => (1, "starting"),
            Self::Parked => (8192, "parked"),
            Self::Alarm => (32768, "alarm"),
            Self::OwnedZones => (65536, "owned_zones"),
            Self::Access => (2, "access"),
            Self::Renames => (2048, "renames"),
            Self::Acme => (4096, "acme"),
            Self::Operators => (4, "operators"),
            Self::Publications => (8, "publications"),
            Self::Schedules => (16, "schedules"),
            Self::Releases => (16384, "releases"),
            Self::Mods => (131_072, "mods"),
            Self::Content => (32, "content"),
            Self::Jobs => (64, "jobs"),
            Self::Tickets => (128, "tickets"),
            Self::Players => (256, "players"),
            Self::Zones(_) => (512, "zones"),
            Self::Running => (1024, "running"),
        }
    }
}

/// The result of one change poll for one watched item.
#[derive(Debug, Clone)]
pub struct Polled {
    /// When the poll was sent to the database, by [`boot_ms`](rookery_base::clock::boot_ms).
    pub asked_ms: u64,
    /// The database's clock.
    pub now_ms: u64,
    pub mark: u64,
    /// All leases that were ever acquired, by name.
    pub leases: Arc<BTreeMap<String, LeaseRow>>,
}

/// A task that waits for the first change poll that starts at `from` or later.
#[derive(Debug)]
pub(super) struct Waiter {
    pub watched: Watched,
    pub from: Instant,
    pub answer: oneshot::Sender<Polled>,
}

/// The tasks that wait for a change poll. Holds `None` while the poll is not running.
#[derive(Debug, Default)]
pub(crate) struct Waiters(Mutex<Option<Vec<Waiter>>>);

impl Waiters {
    /// Registers a waiter. Returns false if the change poll is not running.
    pub(super) fn add(&self, waiter: Waiter) -> bool {
        self.lock().as_mut().map(|waiters| waiters.push(waiter)).is_some()
    }

    /// Removes and returns the waiters that the poll starting at `now` should answer. Drops the waiters that have given up.
    pub(super) fn take_due(&self, now: Instant) -> Vec<Waiter> {
        let mut waiters = self.lock();
        let waiters = waiters.get_or_insert_default();
        waiters.retain(|waiter| !waiter.answer.is_closed());
        waiters.extract_if(.., |waiter| waiter.from <= now).collect()
    }

    fn lock(&self) -> MutexGuard<'_, Option<Vec<Waiter>>> {
        self.0.lock().expect("nobody panics with the lock")
    }
}

//! What tasks ask of the pulse, and what it shows them.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::leases::row::LeaseRow;

/// What a task waits for, and what its mark is. A mark is 0 if there is nothing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Watched {
    /// No mark: the leases alone.
    Leases,
    /// How many matches this node has to start.
    Starting,
    /// How many matches run on this node by their rows.
    Running,
    /// 1 if any match may be parked.
    Parked,
    /// A millisecond after the next sleeping match is due.
    Alarm,
    /// Changes when a zone falls asleep, wakes, begins or ends. Its cost follows those that are awake.
    OwnedZones,
    /// When a token was last revoked, a password changed, or a player banned, unbanned or erased.
    Access,
    /// When a player's name was last changed.
    Renames,
    /// Changes with the state of certificates by ACME.
    Acme,
    /// The sum of [`OperatorRow::mark`](crate::OperatorRow::mark).
    Operators,
    /// Changes whenever a name gets another version, or is removed.
    Publications,
    /// Changes with the publications, and whenever a schedule is declared or takes a step.
    Schedules,
    /// Changes whenever a release is activated or removed.
    Releases,
    /// Rises with each change of a modder or a mod.
    Mods,
    /// The last version of shared content.
    Content,
    /// A millisecond after the next job is due.
    Jobs,
    /// 1 if any ticket waits or is matched.
    Tickets,
    /// 1 if an erasure may be due, or a player's name lacks its key.
    Players,
    /// The sum of [`ZoneRow::mark`](crate::ZoneRow::mark) of the live zones among these names. For one task at a time.
    Zones(Vec<String>),
}

impl Watched {
    /// Its bit in the statement's third argument, and its column.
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

/// What one pulse has shown to one task.
#[derive(Debug, Clone)]
pub struct Polled {
    /// When it was requested, by [`boot_ms`](rookery_base::clock::boot_ms).
    pub asked_ms: u64,
    /// The database's clock.
    pub now_ms: u64,
    pub mark: u64,
    /// All leases that were ever acquired, by name.
    pub leases: Arc<BTreeMap<String, LeaseRow>>,
}

/// A task that waits for the first pulse that begins at `from` or later.
#[derive(Debug)]
pub(super) struct Waiter {
    pub watched: Watched,
    pub from: Instant,
    pub answer: oneshot::Sender<Polled>,
}

/// The tasks that wait for a pulse. None while there is no pulse.
#[derive(Debug, Default)]
pub(crate) struct Waiters(Mutex<Option<Vec<Waiter>>>);

impl Waiters {
    /// Returns false if there is no pulse to wait for.
    pub(super) fn add(&self, waiter: Waiter) -> bool {
        self.lock().as_mut().map(|waiters| waiters.push(waiter)).is_some()
    }

    /// Takes those for the pulse that begins now, and forgets those that wait no more.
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

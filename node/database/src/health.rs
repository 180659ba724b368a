//! Monitors whether the database is up, which means that it answers pings and accepts writes.
//!
//! A read-only replica answers pings, and so does a server with a full disk. The node's own lease renewals show whether it accepts writes.

mod cause;

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rookery_base::clock::boot_ms;
use rookery_boxed::boxed;
use tokio::sync::{Notify, watch};
use tokio_util::sync::CancellationToken;

pub use self::cause::{Cause, Diagnosis};
use super::clock::DatabaseClock;
use super::gate::is_inspecting;
use super::sql::{Database, Sql, args, urgently};
use super::timing::CONNECTING_TRIPS;
use super::{Observe, StoreError, timed};

/// The database is pinged after this long without any answer. So while it counts as up, its last answer is at most this old.
const PING_EVERY: Duration = Duration::from_secs(1);

/// The timeout of a ping. It is short, so that `/readyz` follows an outage within three seconds.
const PING_DEADLINE: Duration = Duration::from_secs(2);

/// How long a disk-full or permission error keeps counting against the database's health. A successful lease renewal does not clear it,
/// since a renewal may fit where an insert does not, and uses only one table.
const REFUSAL_COUNTS_MS: u64 = 30_000;

/// When this node's last successful and last failed lease renewals began, by [`boot_ms`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Renewals {
    pub confirmed_ms: Option<u64>,
    /// When the latest lease renewal began, if it failed. `None` if it succeeded.
    pub failed_ms: Option<u64>,
}

/// The database's health, as recent pings, lease renewals and statements have shown it.
#[derive(Debug, Default)]
pub struct Health {
    state: Mutex<State>,
    answered: Notify,
}

#[derive(Debug, Default)]
struct State {
    ping: Option<Diagnosis>,
    renewal: Option<Diagnosis>,
    renewals: Renewals,
    /// The last disk-full error, and the time until which it counts.
    full: Option<(Diagnosis, u64)>,
    denied: Option<(Diagnosis, u64)>,
}

fn current(refusal: &Option<(Diagnosis, u64)>) -> Option<&Diagnosis> {
    let (diagnosis, until_ms) = refusal.as_ref()?;
    (boot_ms() < *until_ms).then_some(diagnosis)
}

impl Health {
    pub fn note(&self, error: &StoreError) {
        let refusal = || Some((Diagnosis::of(error, Cause::Other), boot_ms() + REFUSAL_COUNTS_MS));
        if error.is_disk_full() {
            self.state.lock().full = refusal();
        } else if error.code().as_deref() == Some("42501") && !is_inspecting() {
            // An inspection also calls functions that it can do without.
            self.state.lock().denied = refusal();
        }
    }

    /// Records that another statement has just read the database's clock, so that the next ping can be skipped.
    pub fn note_answer(&self) {
        self.answered.notify_waiters();
    }

    /// Records the outcome of this node's renewal, and returns whether the one before had failed.
    pub fn note_renewal(&self, began_ms: u64, error: Option<&StoreError>) -> bool {
        let mut state = self.state.lock();
        state.renewals.failed_ms = error.map(|_| began_ms);
        if error.is_none() {
            state.renewals.confirmed_ms = Some(began_ms);
            // The right was granted again, or the next statement that lacks it says so.
            if state
                .renewal
                .as_ref()
                .is_some_and(|before| before.cause == Cause::Denied)
            {
                state.denied = None;
            }
        }
        let diagnosis = error.map(|error| Diagnosis::of(error, Cause::Other));
        std::mem::replace(&mut state.renewal, diagnosis).is_some()
    }

    pub fn renewals(&self) -> Renewals {
        self.state.lock().renewals
    }

    pub fn fault(&self) -> Option<&'static str> {
        let state = self.state.lock();
        if state.ping.is_some() {
            Some("does not answer")
        } else if current(&state.full).is_some() {
            Some("takes no writes: its disk is full")
        } else {
            state.renewal.as_ref().map(|_| "takes no writes")
        }
    }

    /// The cause of the current [fault](Self::fault). If there is no fault, a recent permission error of a statement, if any.
    pub fn diagnosis(&self) -> Option<Diagnosis> {
        let state = self.state.lock();
        let (ping, renewal) = (state.ping.as_ref(), state.renewal.as_ref());
        ping.or(current(&state.full))
            .or(renewal)
            .or(current(&state.denied))
            .cloned()
    }
}

#[boxed]
pub async fn ping(database: &Database, clock: &DatabaseClock, observe: Option<&Observe>) -> Result<(), StoreError> {
    const PING: Sql = Sql::both("select min_build, now_ms from meta, clock");
    let asked_ms = boot_ms();
    let deadline = PING_DEADLINE + database.distance() * CONNECTING_TRIPS;
    let rows = urgently(timed(observe, "ping", deadline, database.rows(&PING, args![]))).await;
    if let Some(row) = rows.inspect_err(|_| clock.interrupt())?.first() {
        clock.read(asked_ms, row)?;
    }
    Ok(())
}

/// Keeps pinging the database, publishes whether it is up in `up`, and logs each change.
#[boxed]
pub async fn watch_database(
    database: Arc<Database>,
    clock: Arc<DatabaseClock>,
    health: Arc<Health>,
    observe: Option<Observe>,
    up: watch::Sender<bool>,
    closing: CancellationToken,
) {
    loop {
        let answered = tokio::select! {
            () = closing.cancelled() => return,
            () = health.answered.notified() => Ok(()),
            () = tokio::time::sleep(PING_EVERY) => ping(&database, &clock, observe.as_ref()).await,
        };
        let failure = answered.as_ref().err();
        health.state.lock().ping = failure.map(|error| Diagnosis::of(error, Cause::Unreachable));
        let fault = health.fault();
        if !up.send_if_modified(|up| std::mem::replace(up, fault.is_none()) != fault.is_none()) {
            continue;
        }
        match (answered, fault) {
            (Err(error), _) => tracing::warn!(error = &error as &dyn std::error::Error, "store does not answer"),
            (Ok(()), Some(fault)) => tracing::warn!("store {fault}"),
            (Ok(()), None) => tracing::info!("store is back"),
        }
    }
}

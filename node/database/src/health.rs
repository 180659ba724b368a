//! Whether the database is up: it answers pings, and it takes writes.
//!
//! A read-only replica answers pings, and so does a server with a full disk. The node's own renewals show whether it takes writes.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use rookery_base::clock::boot_ms;
use rookery_boxed::boxed;
use tokio::sync::{Notify, watch};
use tokio_util::sync::CancellationToken;

use super::clock::DatabaseClock;
use super::sql::{Database, Sql, args, urgently};
use super::timing::CONNECTING_TRIPS;
use super::{Observe, StoreError, timed};

/// The database is pinged after this long without an answer: the age of the last one while the store counts as up.
const PING_EVERY: Duration = Duration::from_secs(1);

/// The timeout of a ping. It is short, so that `/readyz` follows an outage within three seconds.
const PING_DEADLINE: Duration = Duration::from_secs(2);

/// How long a write that found the disk full counts. A renewal proves nothing then: it may fit where an insert does not.
const FULL_FOR_MS: u64 = 30_000;

/// What recent requests have shown.
#[derive(Debug, Default)]
pub struct Health {
    is_silent: AtomicBool,
    is_renewal_failing: AtomicBool,
    full_until_ms: AtomicU64,
    answered: Notify,
}

impl Health {
    pub fn note(&self, error: &StoreError) {
        if error.is_disk_full() {
            self.full_until_ms.store(boot_ms() + FULL_FOR_MS, Ordering::Relaxed);
        }
    }

    /// Another statement has just read the database's clock, which saves the next ping.
    pub fn note_answer(&self) {
        self.answered.notify_waiters();
    }

    /// Records whether this node's renewal has failed, and returns whether the one before had.
    pub fn note_renewal(&self, has_failed: bool) -> bool {
        self.is_renewal_failing.swap(has_failed, Ordering::Relaxed)
    }

    pub fn fault(&self) -> Option<&'static str> {
        if self.is_silent.load(Ordering::Relaxed) {
            Some("does not answer")
        } else if boot_ms() < self.full_until_ms.load(Ordering::Relaxed) {
            Some("takes no writes: its disk is full")
        } else {
            self.is_renewal_failing
                .load(Ordering::Relaxed)
                .then_some("takes no writes")
        }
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

/// Keeps `up` current and logs when it changes.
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
        health.is_silent.store(answered.is_err(), Ordering::Relaxed);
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

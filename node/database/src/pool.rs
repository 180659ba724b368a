//! A node's pool of connections to PostgreSQL, in numbered slots. The most recently used connection is reused first, because its statements
//! are prepared.
//!
//! sqlx's pool is not suitable here. It pings after each use, knows only one host, and frees the slot of a connection whose server process
//! still waits for a standby.
//!
//! Invariant: a slot stays taken while its `commit` may be waiting on the server. One slot is always kept free of commits, so that the pool
//! can query the state of the others.

mod checkout;
mod connecting;
pub(crate) mod hosts;
pub mod ranking;
mod recovery;

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use rookery_base::clock::boot_ms;
use sqlx::{Connection, PgConnection};
use tokio::sync::{Notify, Semaphore};

pub(crate) use self::checkout::Checkout;
use self::hosts::Hosts;
use self::recovery::Hanging;
use crate::StoreError;
use crate::distance::Distance;
use crate::gate::Gate;

/// An unused connection is closed after this time.
const IDLE_MAX: Duration = Duration::from_secs(10 * 60);

/// Any connection is replaced at this age, which returns the memory of its server process.
const AGE_MAX: Duration = Duration::from_secs(30 * 60);

/// Whether a connection keeps its session on the server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Sessions {
    /// A connection keeps its session, with its settings and prepared statements.
    Dedicated,
    /// A pooler assigns any session to a connection for one transaction at a time. Other clients see what is left behind in a session.
    /// So everything runs in transactions, which set their own timeouts and prepare statements without names.
    Pooled,
}

/// The server's timeouts, for a session (`set`) or a transaction (`set local`).
macro_rules! timeouts {
    ($set:literal, $statement:literal, $idle:literal) => {
        concat!(
            $set,
            " statement_timeout = '",
            $statement,
            "'; ",
            $set,
            " lock_timeout = '1500ms'; ",
            $set,
            " idle_in_transaction_session_timeout = '",
            $idle,
            "'; "
        )
    };
}
pub(crate) use timeouts;

pub(crate) struct Pool {
    pub(crate) hosts: Hosts,
    pub(crate) sessions: Sessions,
    pub(crate) gate: Gate,
    size: usize,
    /// The free slots, each with its number and its open connection if it has one, in the order of their last use.
    free: Mutex<Vec<(usize, Option<Open>)>>,
    free_count: Semaphore,
    /// Notified when a slot with an open connection becomes free.
    warm_freed: Notify,
    /// A permit that lets one connection attempt at a time continue for longer than callers wait.
    slow_attempt: Semaphore,
    commits: Arc<Semaphore>,
    hanging: Hanging,
    distance: Mutex<Distance>,
}

struct Open {
    connection: PgConnection,
    /// The generation in which the connection was opened. It is closed once [`Gate::round`] has moved on.
    round: u64,
    /// The id of the server process that serves this connection, or behind a pooler its current transaction.
    process: i32,
    opened: Instant,
    used: Instant,
}

/// A checked-out slot of the pool. Dropping it returns it to the pool, with whatever connection it has then.
struct Slot {
    pool: Arc<Pool>,
    number: usize,
    open: Option<Open>,
}

impl Pool {
    pub(crate) fn new(hosts: Hosts, sessions: Sessions, size: usize, distance: Duration) -> Arc<Self> {
        let pool = Self {
            hosts,
            sessions,
            gate: Gate::default(),
            size,
            free: Mutex::new((0..size).rev().map(|number| (number, None)).collect()),
            free_count: Semaphore::new(size),
            warm_freed: Notify::new(),
            slow_attempt: Semaphore::new((size > 1).into()),
            commits: Arc::new(Semaphore::new(size.saturating_sub(1).max(1))),
            hanging: Hanging::default(),
            distance: Mutex::default(),
        };
        pool.note_answer(distance);
        Arc::new(pool)
    }

    pub(crate) fn distance(&self) -> Duration {
        self.distance.lock().get()
    }

    /// Closes the idle connections now, and the others when their work ends.
    pub(crate) async fn close(&self) {
        self.free_count.close();
        let idle = Vec::from_iter(self.free.lock().iter_mut().filter_map(|(_, open)| open.take()));
        for open in idle {
            let _ = open.connection.close().await;
        }
    }

    fn note_answer(&self, took: Duration) {
        self.distance.lock().note(boot_ms(), took);
    }

    async fn take(self: &Arc<Self>) -> Result<Slot, StoreError> {
        let permit = self.free_count.acquire().await;
        permit.map_err(|_| StoreError::closed())?.forget();
        Ok(self.pop())
    }

    fn try_take(self: &Arc<Self>) -> Option<Slot> {
        self.free_count.try_acquire().ok()?.forget();
        Some(self.pop())
    }

    /// Takes a free slot, preferring the most recently used open connection. The caller must already have taken a permit from `free_count`.
    fn pop(self: &Arc<Self>) -> Slot {
        let (round, now, mut free) = (self.gate.round(), Instant::now(), self.free.lock());
        for (_, open) in free.iter_mut() {
            open.take_if(|open| open.round != round || now > (open.used + IDLE_MAX).min(open.opened + AGE_MAX));
        }
        let warm = free.iter().rposition(|(_, open)| open.is_some());
        let taken = warm.map(|at| free.remove(at)).or_else(|| free.pop());
        let (number, open) = taken.expect("there is a slot for each permit");
        let pool = Arc::clone(self);
        Slot { pool, number, open }
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        let open = self.open.take().filter(|_| !self.pool.free_count.is_closed());
        let is_warm = open.is_some();
        self.pool.free.lock().push((self.number, open));
        self.pool.free_count.add_permits(1);
        if is_warm {
            self.pool.warm_freed.notify_waiters();
        }
    }
}

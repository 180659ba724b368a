//! A node's connections to PostgreSQL, in numbered slots. The one that was used last is used next, because its statements are prepared.
//!
//! sqlx's pool does not serve here. It pings after each use, knows one host, and frees the place of a connection whose server process
//! still waits for a standby.
//!
//! Invariant: a slot stays taken while its `commit` may wait on the server, and one slot never commits, so that it can ask about them.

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
    /// In the order of their last use.
    free: Mutex<Vec<(usize, Option<Open>)>>,
    free_count: Semaphore,
    /// A slot with a connection has become free.
    warm_freed: Notify,
    /// The right of one attempt to connect to go on for longer than callers wait.
    slow_attempt: Semaphore,
    commits: Arc<Semaphore>,
    hanging: Hanging,
    distance: Mutex<Distance>,
}

struct Open {
    connection: PgConnection,
    /// See [`Gate::round`].
    round: u64,
    /// The server process that has this connection, or behind a pooler its transaction.
    process: i32,
    opened: Instant,
    used: Instant,
}

/// A slot that is taken. Dropping it frees it, with the connection that it has then.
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

    /// The caller has taken one from `free_count`.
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

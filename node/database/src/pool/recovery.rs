//! Recovers a connection whose caller has given up on it. If it responds, it is rolled back and kept, so that the next attempt finds its
//! statements prepared. Otherwise it is closed.
//!
//! A `commit` that waits for a standby outlives its connection, and cancelling it would report success. So it keeps its slot for as long as
//! the server shows that its own process is waiting. Waits of other processes, such as a replication stream, keep no slot.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use super::checkout::Scope;
use sqlx::{Connection, Row};
use tokio::sync::{Mutex, OwnedSemaphorePermit};
use tokio::time::{sleep, timeout};

use super::{Checkout, Open, Pool, Slot};
use crate::StoreError;
use crate::error::NO_COMMITS;
use crate::timing::patience;

/// The minimum time that an abandoned connection gets to show that it still works, beyond its round trips.
const GRACE: Duration = Duration::from_secs(1);

const ASK_EVERY: Duration = Duration::from_millis(250);

/// A slot with an unanswered commit is freed if, for this long, the server cannot be asked whether that commit is still waiting.
const UNANSWERED_MAX: Duration = Duration::from_secs(10);

/// The query for the server processes whose commits are waiting. Each role can see the waits of its own sessions.
const COMMITS_WAIT: &str = "select pid from pg_stat_activity
    where datname = current_database() and usename = session_user and backend_type = 'client backend' and state = 'active'
        and (wait_event = 'SyncRep' or wait_event ilike 'wal%') and query_start < clock_timestamp() - interval '1 second'";

/// A commit that was sent, and is not answered yet.
pub(super) struct Committing {
    pub(super) process: i32,
    pub(super) _right: OwnedSemaphorePermit,
}

/// Tracks commits that are still unanswered long after their callers gave up.
#[derive(Default)]
pub(super) struct Hanging {
    count: AtomicUsize,
    last: Mutex<Asked>,
}

/// The cached result of the last query for commits that are waiting on the server.
#[derive(Default)]
struct Asked {
    at: Option<Instant>,
    /// The ids of the server processes whose commits are waiting. `None` if the query got no answer.
    waiting: Option<Vec<i32>>,
    /// When a commit of this node was last seen to wait.
    found: Option<Instant>,
}

pub(super) async fn right_to_commit(pool: &Pool) -> Result<OwnedSemaphorePermit, StoreError> {
    if pool.hanging.count.load(Ordering::Relaxed) >= pool.size.saturating_sub(1).max(1) {
        return Err(StoreError::away(NO_COMMITS));
    }
    let permit = Arc::clone(&pool.commits).acquire_owned().await;
    permit.map_err(|_| StoreError::closed())
}

pub(super) fn begin(mut slot: Slot, scope: Scope, committing: Option<Committing>) {
    // Outside of the slot it is closed if the task never ends.
    let open = slot.open.take();
    if let Ok(runtime) = tokio::runtime::Handle::try_current()
        && (open.is_some() || committing.is_some())
    {
        runtime.spawn(recover(slot, open, scope, committing));
    }
}

async fn recover(mut slot: Slot, open: Option<Open>, scope: Scope, committing: Option<Committing>) {
    let pool = Arc::clone(&slot.pool);
    let (round, waited) = match &open {
        Some(open) => (open.round, open.used.elapsed()),
        None => (pool.gate.round(), Duration::ZERO),
    };
    let grace = GRACE + pool.distance() * 3;
    if waited > grace {
        probe_idle(&pool, grace);
    }
    let mut undoing = Box::pin(roll_back(open, scope));
    let within = patience(pool.distance()).saturating_sub(waited).max(grace);
    let undone = timeout(within, &mut undoing).await;
    let is_pending = undone.is_err();
    slot.open = undone.ok().flatten();
    let Some(committing) = committing.filter(|_| slot.open.is_none()) else {
        return;
    };
    pool.hanging.count.fetch_add(1, Ordering::Relaxed);
    let ended = async {
        let mut answered = Instant::now();
        while pool.gate.round() == round && !pool.free_count.is_closed() && pool.size > 1 {
            match timeout(UNANSWERED_MAX, waits(&pool, committing.process)).await {
                Ok(Some(true)) => answered = Instant::now(),
                Ok(None) if answered.elapsed() < UNANSWERED_MAX => {}
                Ok(Some(false) | None) | Err(_) => return,
            }
            sleep(ASK_EVERY).await;
        }
    };
    tokio::select! {
        biased;
        Some(open) = undoing, if is_pending => slot.open = Some(open),
        () = ended => {}
    }
    pool.hanging.count.fetch_sub(1, Ordering::Relaxed);
}

async fn roll_back(open: Option<Open>, scope: Scope) -> Option<Open> {
    let mut open = open?;
    // The statement that was given up may have failed since.
    if let Err(error) = open.connection.ping().await {
        error.as_database_error()?;
    }
    let sql = match scope {
        // PostgreSQL warns of a rollback outside a transaction.
        Scope::Statement => "select",
        Scope::Transaction => "rollback",
    };
    sqlx::raw_sql(sql).execute(&mut open.connection).await.ok()?;
    Some(open)
}

/// Pings idle connections after one stops responding, and closes those that fail. Each dead one would otherwise cost a caller a timeout.
fn probe_idle(pool: &Arc<Pool>, within: Duration) {
    for mut slot in Vec::from_iter(std::iter::from_fn(|| pool.try_take())) {
        let Some(mut open) = slot.open.take_if(|open| open.used.elapsed() > within) else {
            continue;
        };
        tokio::spawn(async move {
            if matches!(timeout(within, open.connection.ping()).await, Ok(Ok(()))) {
                slot.open = Some(open);
            }
            drop(slot);
        });
    }
}

/// Whether the commit of this process waits on the server. None if the server does not say.
async fn waits(pool: &Arc<Pool>, process: i32) -> Option<bool> {
    let mut last = pool.hanging.last.lock().await;
    if last.at.is_none_or(|at| at.elapsed() >= ASK_EVERY) {
        last.waiting = timeout(patience(pool.distance()), ask(pool)).await.ok().flatten();
        last.at = Some(Instant::now());
    }
    let does_wait = last.waiting.as_ref()?.contains(&process);
    let is_news = |before: Option<Instant>| before.is_none_or(|at| at.elapsed() > patience(pool.distance()));
    if does_wait && is_news(last.found.replace(Instant::now())) {
        tracing::warn!("the database confirms no commits: they wait for its synchronous standby or its disk");
    }
    Some(does_wait)
}

async fn ask(pool: &Arc<Pool>) -> Option<Vec<i32>> {
    let mut checkout = Checkout::of(pool.take_open().await.ok()?.0);
    let rows = checkout.script(COMMITS_WAIT).await;
    checkout.finish();
    match rows {
        Ok(rows) => rows.iter().map(|row| row.try_get(0).ok()).collect(),
        // A role that may not ask must not lose its slots.
        Err(error) => error.is_objection().then(Vec::new),
    }
}

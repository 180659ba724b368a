//! Falls back to row locks for a function call that keeps having conflicts. After a few conflicts the database locks the rows of the call's
//! last run. The next run reads and commits under these locks, whatever other nodes, matches and operators do.
//!
//! Others wait for the rows meanwhile. So only one call per node holds locks at a time, briefly, never during an external request, and for
//! at most a quarter of the time. A call that is waiting for the permit to lock keeps retrying without locks.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use rookery_base::share::{Lane, in_lane};
use rookery_hosting::commits::count;
use rookery_store::{Commit, CommitLocks, Committed};
use tokio::sync::MutexGuard;
use tokio::time::{Instant, sleep};

use super::run::{Runs, Verdict};
use super::{CallError, Log};
use crate::Backend;

/// After how many conflicts a call locks its rows.
const CONFLICTS_MAX: u32 = 3;

/// The longest that a run may hold row locks: twice a function's default CPU time, and a third of how long others wait for a row.
const LOCKED_FOR_MAX: Duration = Duration::from_millis(500);

/// The cooldown after a run under row locks, as a multiple of that run's duration. The node takes no locks during it.
const REST_FACTOR: u32 = 3;

type Right<'a> = MutexGuard<'a, Option<Instant>>;

/// Tracks one function call's commit conflicts, and the row locks that it takes after too many.
pub(super) struct Conflicts<'a> {
    backend: &'a Backend,
    count: u32,
    /// The call's last commit that failed because its reads were stale.
    last: Option<Box<Commit>>,
    /// The call's place in the queue for the node's permit to lock rows.
    queued: Option<BoxFuture<'a, Right<'a>>>,
    locked: Option<(CommitLocks, Used<'a>)>,
}

/// The node's permit to lock rows, while a call is using it. Dropping it starts the cooldown.
struct Used<'a> {
    right: Right<'a>,
    since: Instant,
}

impl Drop for Used<'_> {
    fn drop(&mut self) {
        *self.right = Some(Instant::now() + self.since.elapsed().min(LOCKED_FOR_MAX) * REST_FACTOR);
    }
}

impl<'a> Conflicts<'a> {
    pub(super) fn new(backend: &'a Backend) -> Self {
        Self {
            backend,
            count: 0,
            last: None,
            queued: None,
            locked: None,
        }
    }

    /// Records a commit that failed because its reads were stale.
    pub(super) fn note(&mut self, stale: Box<Commit>) {
        (self.count, self.last) = (self.count + 1, Some(stale));
    }

    /// Leaves the queue for the permit to lock rows, because this call is about to wait for other calls that may be in that queue.
    pub(super) fn give_way(&mut self) {
        self.queued = None;
    }

    /// Runs the function once, under row locks if the call has had enough conflicts. If there is something to commit, the locks are kept
    /// for [`Conflicts::commit`].
    pub(super) async fn run(&mut self, runs: &mut Runs<'_>, log: &mut Log) -> Result<Verdict, CallError> {
        self.lock().await;
        let signal = Arc::clone(&runs.goes_outside);
        let (goes_outside, mut running) = (signal.notified(), pin!(runs.run(log)));
        if self.locked.is_none() {
            return running.await;
        }
        let verdict = tokio::select! {
            biased;
            verdict = &mut running => Some(verdict),
            () = goes_outside => None,
            () = sleep(LOCKED_FOR_MAX) => None,
        };
        if !matches!(&verdict, Some(Ok(Verdict::Commit(commit))) if commit.writes())
            && let Some((locks, _used)) = self.locked.take()
        {
            locks.release().await;
        }
        match verdict {
            Some(verdict) => verdict,
            None => running.await,
        }
    }

    /// Applies a commit under the held row locks. `None` if no locks are held, or if the outcome is unknown; a retry with the commit's
    /// idempotency key then finds out.
    pub(super) async fn commit(&mut self, commit: &Commit) -> Option<Committed> {
        let (locks, _used) = self.locked.take()?;
        let committed = locks.commit(commit).await.ok()?;
        count(self.backend.context.metrics(), &committed);
        Some(committed)
    }

    async fn lock(&mut self) {
        let backend = self.backend;
        let Some(last) = self
            .last
            .as_ref()
            .filter(|_| self.count >= CONFLICTS_MAX && !backend.context.store().is_relayed())
        else {
            return;
        };
        let queued = self.queued.get_or_insert_with(|| backend.calls.locker.0.lock().boxed());
        let Some(right) = queued.now_or_never() else { return };
        if right.is_some_and(|rest_until| Instant::now() < rest_until) {
            self.queued = Some(std::future::ready(right).boxed());
            return;
        }
        self.queued = None;
        if let Ok(locks) = in_lane(Lane::Node, backend.context.store().lock_rows_of(last)).await {
            backend.context.metrics().function_runs_locked.inc();
            let since = Instant::now();
            self.locked = Some((locks, Used { right, since }));
        }
    }
}

//! Lets a function finish whose reads others keep changing. After a few conflicts the database locks the rows of its last run, and the
//! next run reads and commits under these locks, whatever other nodes, matches and operators do.
//!
//! Others wait for the rows meanwhile. So one call of a node holds locks at a time, briefly, never while it waits for the outside, and for
//! a quarter of the time at most. A call that waits for its turn goes on trying without locks.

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

/// The conflicts after which a call locks its rows.
const CONFLICTS_MAX: u32 = 3;

/// How long a run keeps the locks: twice a function's default CPU time, and a third of what others wait for a row.
const LOCKED_FOR_MAX: Duration = Duration::from_millis(500);

/// After a run under locks, the node takes none for so many times as long.
const REST_FACTOR: u32 = 3;

type Right<'a> = MutexGuard<'a, Option<Instant>>;

/// The conflicts of one call.
pub(super) struct Conflicts<'a> {
    backend: &'a Backend,
    count: u32,
    /// The last commit that was stale.
    last: Option<Box<Commit>>,
    /// The call's place in the queue for the right.
    queued: Option<BoxFuture<'a, Right<'a>>>,
    locked: Option<(CommitLocks, Used<'a>)>,
}

/// The right while it is used. Dropping it begins the rest.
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

    /// This commit was stale.
    pub(super) fn note(&mut self, stale: Box<Commit>) {
        (self.count, self.last) = (self.count + 1, Some(stale));
    }

    /// Leaves the queue, because the call is about to wait for others that may stand in it.
    pub(super) fn give_way(&mut self) {
        self.queued = None;
    }

    /// Runs the function once, under locks if it is time for them. They stay for [`Conflicts::commit`] if there is something to commit.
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

    /// Applies a commit under the locks. None without locks, or if the outcome is unknown: a repeat with its key finds out.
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

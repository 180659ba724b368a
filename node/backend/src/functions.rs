//! Runs calls of backend functions, with optimistic concurrency control. A function runs in a fresh instance, reads, and returns its answer
//! with one commit. The commit applies only if what the function has read is unchanged; otherwise the function runs again. So functions
//! behave as if they ran one at a time, across all nodes.
//!
//! Queueing only avoids reruns, and correctness does not rely on it: a node runs one player's calls one at a time, and likewise calls that
//! have had a conflict on the same value or counter. A call that keeps having conflicts locks its rows (`locking.rs`).
//!
//! Invariant: a caller gets an answer only after its commit, and only through `answer.rs`, which makes it final. Every commit has an
//! idempotency key, so one whose outcome is unknown can be retried.

mod answer;
mod call;
pub(crate) mod calls;
mod handing_over;
mod loaded;
mod locking;
mod of_mods;
pub(crate) mod opening;
mod run;
mod turns;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use rookery_base::metrics::CallOutcome;
use rookery_base::share::{Backlog, Lane, Payer, Queued, in_lane};
use rookery_boxed::boxed;
use rookery_cluster::retry;
use rookery_hosting::commits::count;
use rookery_protocol::SessionId;
use rookery_protocol::mods::modder_of;
use rookery_rules::read_only;
use rookery_store::{Commit, CommitKey, Committed, Seen};
use tokio::sync::SemaphorePermit;
use tokio::time::{Instant, timeout_at};

use self::answer::{CallKey, Outcome};
use self::call::busy;
pub use self::call::{Call, CallError, Caller, Log, Player};
use self::calls::{CALLS_MAX, GATE_CALLS_MAX};
use self::locking::Conflicts;
use self::run::{Runs, Verdict};
use self::turns::Turn;
use crate::Backend;

/// How long a call may take, with all its waiting and all its runs.
const CALL_WITHIN: Duration = Duration::from_secs(30);

/// How long a commit is retried while the database does not answer. After that the caller must retry the call.
const COMMIT_WITHIN: Duration = Duration::from_secs(8);

/// How long the generated idempotency key of a call without one is kept. Only this node retries with it.
const DRAWN_KEY_FOR_MS: u64 = 10 * 60_000;

#[boxed]
impl Backend {
    /// Calls a function, and returns its answer as JSON. The call is queued behind its player's other calls immediately, not when the
    /// future is first polled.
    ///
    /// # Errors
    /// Why there is no answer. Nothing was committed, except perhaps after [`CallError::Unavailable`].
    pub(crate) fn call(self: &Arc<Self>, call: Call) -> impl Future<Output = Result<Bytes, CallError>> + Send + use<> {
        let called = self.call_logged(call);
        async move { called.await.0 }
    }

    /// Calls a function as [`Backend::call`] does, and also returns the lines that it has logged.
    pub fn call_logged(
        self: &Arc<Self>,
        call: Call,
    ) -> impl Future<Output = (Result<Bytes, CallError>, Log)> + Send + use<> {
        self.call_from(call, None)
    }

    /// Calls a function for the client of this session.
    pub(crate) fn call_from(
        self: &Arc<Self>,
        call: Call,
        session: Option<SessionId>,
    ) -> impl Future<Output = (Result<Bytes, CallError>, Log)> + Send + use<> {
        let this = Arc::clone(self);
        // A purchase in the game does not wait for a call of a mod.
        let of_modder = modder_of(&call.module).unwrap_or_default();
        let turn = call
            .caller
            .takes_turns()
            .map(|player| this.calls.turns.enter([format!("player/{player}/{of_modder:.24}")]));
        async move {
            let (began, mut log) = (Instant::now(), Log::new());
            let lane = call.gate().map_or(Lane::Ordinary, |_| Lane::Gate);
            let serving = || Box::pin(this.serve(&call, session, turn, &mut log));
            let answer = match this.running_mod(&call.module) {
                Some(of) => match of.modder().calls.try_acquire() {
                    Ok(_place) => Payer::default().run(serving()).await,
                    Err(_) => Err(busy("too many calls of this modder's functions wait on this node")),
                },
                None => match this.admit(&call) {
                    Ok(_waiting) => in_lane(lane, serving()).await,
                    Err(error) => Err(error),
                },
            };
            this.note_end(&call, began, &log, answer.as_ref().err());
            (answer, log)
        }
    }

    /// The mod with this name, if it is allowed to run. Otherwise a call of that name is treated as a call to the game itself: it fails,
    /// and is charged to its player.
    pub(crate) fn running_mod(&self, module: &str) -> Option<rookery_mods::Mod> {
        self.context.mods().of(module).filter(|of| of.check_runs().is_ok())
    }

    /// Admits a call within the node's limit of pending calls. Near the limit, callers who already have many calls waiting are refused.
    fn admit(&self, call: &Call) -> Result<Waiting<'_>, CallError> {
        let (places, len_max, backlog) = match call.gate() {
            Some(_) => (&self.calls.gate_places, GATE_CALLS_MAX, Backlog::Gates),
            None => (&self.calls.places, CALLS_MAX, Backlog::Calls),
        };
        let queued = backlog.enter(len_max - places.available_permits(), len_max);
        let queued = queued.map_err(CallError::Unavailable)?;
        let place = places.try_acquire();
        let place = place.map_err(|_| busy("too many calls of functions wait on this node"))?;
        self.context.metrics().function_calls_waiting.inc();
        Ok(Waiting {
            backend: self,
            _place: (place, queued),
        })
    }

    /// Counts a call that is over, and writes its log.
    fn note_end(&self, call: &Call, began: Instant, log: &Log, error: Option<&CallError>) {
        let metrics = self.context.metrics();
        metrics.function_seconds.observe(began.elapsed().as_secs_f64());
        metrics.function_called(match error {
            None => CallOutcome::Answered,
            Some(CallError::Refused(_)) => CallOutcome::Refused,
            Some(CallError::Failed(_)) => CallOutcome::Failed,
            Some(CallError::NotFound(_) | CallError::Invalid(_)) => CallOutcome::NotFound,
            Some(CallError::Unavailable(_)) => CallOutcome::Unavailable,
        });
        if let Some(CallError::Failed(_)) = error {
            // Only a published module can fail, so callers cannot invent labels.
            metrics.function_failures(call.module_name()).inc();
        }
        match self.context.mods().of(&call.module) {
            Some(of) => of_mods::write_log(&of, call, log, error),
            None => call.write_log(log, error),
        }
    }

    async fn serve(
        &self,
        call: &Call,
        session: Option<SessionId>,
        mut turn: Option<Turn>,
        log: &mut Log,
    ) -> Result<Bytes, CallError> {
        let deadline = Instant::now() + CALL_WITHIN;
        if let Some(turn) = &mut turn {
            timeout_at(deadline, turn.wait()).await.map_err(|_| late())?;
        }
        let loaded = self.calls.modules.current(self.matches.modules(), call).await;
        let module = loaded.as_ref().map_or(&call.module, |loaded| &loaded.name);
        let key = CallKey::new(self, call, module, session)?;
        let outcome = match &loaded {
            Ok(loaded) => match Runs::new(self, call, loaded, &key) {
                Ok(mut runs) => self.run_until_committed(call, &mut runs, &key, deadline, log).await,
                Err(error) => Err(error),
            },
            Err(error) => Err(error.clone()),
        };
        key.answer(outcome).await
    }

    async fn run_until_committed(
        &self,
        call: &Call,
        runs: &mut Runs<'_>,
        key: &CallKey<'_>,
        deadline: Instant,
        log: &mut Log,
    ) -> Result<Outcome, CallError> {
        let (mut contended, mut turn, mut conflicts) = (BTreeSet::new(), None::<Turn>, Conflicts::new(self));
        loop {
            let running = async {
                if let Some(turn) = &mut turn {
                    turn.wait().await;
                }
                conflicts.run(runs, log).await
            };
            let mut commit = match timeout_at(deadline, running).await.map_err(|_| late())?? {
                Verdict::Repeat(first) => return Ok(Outcome::Kept(first)),
                Verdict::Commit(commit) => commit,
            };
            if call.is_read_only() {
                return read_only::answer(*commit)
                    .map(Outcome::Unkept)
                    .map_err(CallError::bad_output);
            }
            let receipt = commit.receipt.clone().expect("a run gives its commit the answer");
            if !commit.writes() {
                return Ok(Outcome::Unkept(receipt));
            }
            let has_once = !commit.keys.is_empty();
            key.add_to(&mut commit);
            if let Some(of) = &runs.of {
                of_mods::admit(of, &commit).await?;
            }
            let locked = conflicts.commit(&commit).await;
            match key.commit(&commit, locked).await? {
                Committed::Applied(_) => return Ok(Outcome::Kept(receipt)),
                Committed::Repeat(first) if has_once => return Ok(Outcome::Unkept(first)),
                Committed::Repeat(first) => return Ok(Outcome::Kept(first)),
                Committed::Refused(rejection) => return Err(CallError::of_commit(&rejection)),
                Committed::Stale(stale) => {
                    contended.extend(stale.iter().map(|index| name_of(&commit, &commit.seen[*index])));
                }
            }
            if let Some(outcome) = self.hand_over(call, runs, key, deadline, log).await? {
                return Ok(outcome);
            }
            // Only the game's calls lock rows: a node has one right to do so.
            if runs.of.is_none() {
                conflicts.note(commit);
            }
            if turn.as_ref().is_none_or(|turn| turn.len() < contended.len()) {
                conflicts.give_way();
                drop(turn.take());
                turn = Some(self.calls.turns.enter(contended.iter().cloned()));
            }
        }
    }

    /// Generates an idempotency key for a commit that has none, so that it can be retried. The key begins with the time, so new keys are
    /// adjacent in the index.
    pub fn draw_key(&self) -> CommitKey {
        let (now_ms, drawn) = (self.context.unix_ms(), rand::random::<u128>() >> 48);
        CommitKey::new(format!("call/{now_ms:011x}{drawn:020x}"), DRAWN_KEY_FOR_MS)
    }

    /// Applies a commit that has an idempotency key, and retries it for some seconds while its outcome is unknown.
    ///
    /// # Errors
    /// [`CallError::Unavailable`]: it may have been applied.
    pub async fn commit(&self, commit: &Commit) -> Result<Committed, CallError> {
        let (store, until) = (self.context.store(), Instant::now() + COMMIT_WITHIN);
        let asked = retry::while_needed(|| Instant::now() < until, || store.commit(commit.clone()), |_| {});
        let unknown = || busy("the store does not answer, and may have taken the commit: repeat the call with its key");
        let committed = asked.await?.ok_or_else(unknown)?;
        count(self.context.metrics(), &committed);
        Ok(committed)
    }
}

/// A guard that counts a call as pending until the call is answered or dropped.
struct Waiting<'a> {
    backend: &'a Backend,
    _place: (SemaphorePermit<'a>, Queued),
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.backend.context.metrics().function_calls_waiting.dec();
    }
}

/// The name of the queue in which calls wait after a conflict on this value, counter, score or list.
fn name_of(commit: &Commit, seen: &Seen) -> String {
    match seen {
        Seen::Value { key, .. } => format!("value/{key:?}"),
        Seen::Counter(counter) => format!("counter/{}/{}/{}", commit.namespace, counter.owner, counter.name),
        Seen::Score(_) => format!("score/{}", commit.namespace),
        Seen::List(list) => list.scope(&commit.namespace),
        Seen::Content(_) => unreachable!("the store does not check content"),
    }
}

fn late() -> CallError {
    let seconds = CALL_WITHIN.as_secs();
    busy(&format!(
        "the call was not done within {seconds} s, and has committed nothing"
    ))
}

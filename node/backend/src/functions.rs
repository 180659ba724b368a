//! Calls of functions. A function runs in a fresh instance, reads, and returns its answer with one commit. The commit holds only if what
//! the function has read is unchanged; otherwise it runs again. So functions behave as if they ran one at a time, on all nodes together.
//!
//! Waiting only saves runs, and nothing relies on it: the calls of one player take turns on a node, and so do calls that have met a
//! conflict on the same value or counter.
//!
//! Invariant: a caller hears an answer only after its commit. Every commit has a key, so one whose outcome is unknown can be repeated.

mod call;
mod loaded;
mod run;
mod turns;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use rookery_base::metrics::CallOutcome;
use rookery_boxed::boxed;
use rookery_cluster::retry;
use rookery_config::Config;
use rookery_hosting::commits::count;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_runtime::wasm::Limits;
use rookery_store::{Commit, CommitKey, Committed, Receipt, Seen};
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout_at};

pub use self::call::{Call, CallError, Caller, Log, Player};
use self::loaded::{Loaded, LoadedModules};
use self::run::{Runs, Verdict};
use self::turns::{Turn, Turns};
use crate::Backend;

/// The calls that may wait or run on a node; further ones are answered `unavailable`.
const CALLS_MAX: usize = 16_384;

/// How long a call may take, with all its waiting and all its runs.
const CALL_WITHIN: Duration = Duration::from_secs(30);

/// How long a commit is repeated while the database does not answer. Then the caller must repeat the call.
const COMMIT_WITHIN: Duration = Duration::from_secs(8);

/// How long the key of a call that has none is kept. Only this node repeats it.
const DRAWN_KEY_FOR_MS: u64 = 10 * 60_000;

/// The calls of a node.
pub(crate) struct Calls {
    places: Semaphore,
    turns: Arc<Turns>,
    modules: LoadedModules,
    limits: Limits,
}

impl Calls {
    pub(crate) fn new(config: &Config) -> Self {
        Self {
            places: Semaphore::new(CALLS_MAX),
            turns: Arc::default(),
            modules: LoadedModules::default(),
            limits: rookery_hosting::start_record::limits(config),
        }
    }
}

#[boxed]
impl Backend {
    /// Calls a function, and returns its answer as JSON. The call takes its place among those of its player now, not when it is polled.
    ///
    /// # Errors
    /// Why there is no answer. Nothing was committed, except perhaps after [`CallError::Unavailable`].
    pub fn call(self: &Arc<Self>, call: Call) -> impl Future<Output = Result<Bytes, CallError>> + Send + use<> {
        let called = self.call_logged(call);
        async move { called.await.0 }
    }

    /// Calls a function as [`Backend::call`] does, and also returns the lines that it has logged.
    pub fn call_logged(
        self: &Arc<Self>,
        call: Call,
    ) -> impl Future<Output = (Result<Bytes, CallError>, Log)> + Send + use<> {
        let this = Arc::clone(self);
        let turn = call
            .caller
            .takes_turns()
            .map(|player| this.calls.turns.enter([format!("player/{player}")]));
        async move {
            let (metrics, began, mut log) = (this.context.metrics(), Instant::now(), Log::new());
            let answer = match this.calls.places.try_acquire() {
                Ok(_place) => {
                    let _waiting = Waiting::new(&this);
                    Box::pin(this.serve(&call, turn, &mut log)).await
                }
                Err(_) => Err(busy("too many calls of functions wait on this node")),
            };
            metrics.function_seconds.observe(began.elapsed().as_secs_f64());
            metrics.function_called(match &answer {
                Ok(_) => CallOutcome::Answered,
                Err(CallError::Refused(_)) => CallOutcome::Refused,
                Err(CallError::Failed(_)) => CallOutcome::Failed,
                Err(CallError::NotFound(_) | CallError::Invalid(_)) => CallOutcome::NotFound,
                Err(CallError::Unavailable(_)) => CallOutcome::Unavailable,
            });
            if let Err(CallError::Failed(_)) = &answer {
                // Only a published module can fail, so callers cannot invent labels.
                metrics.function_failures(call.module_name()).inc();
            }
            call.write_log(&log, answer.as_ref().err());
            (answer, log)
        }
    }

    async fn serve(&self, call: &Call, mut turn: Option<Turn>, log: &mut Log) -> Result<Bytes, CallError> {
        let deadline = Instant::now() + CALL_WITHIN;
        if let Some(turn) = &mut turn {
            timeout_at(deadline, turn.wait()).await.map_err(|_| late())?;
        }
        let loaded = self.calls.modules.current(self.matches.modules(), &call.module).await?;
        let config = self.context.config();
        let key = call.key(&loaded.name, config)?;
        let answer = self
            .run_until_committed(call, &loaded, key.as_ref(), deadline, log)
            .await;
        // The first call may have succeeded under another version, or before something changed.
        if matches!(answer, Err(CallError::Failed(_) | CallError::NotFound(_)))
            && let Some(first) = self.first_answer(call, &loaded, key.as_ref()).await?
        {
            return answer_of(first);
        }
        answer
    }

    async fn run_until_committed(
        &self,
        call: &Call,
        loaded: &Loaded,
        key: Option<&CommitKey>,
        deadline: Instant,
        log: &mut Log,
    ) -> Result<Bytes, CallError> {
        let own_key = key.cloned().unwrap_or_else(|| self.draw_key());
        let mut runs = Runs::new(self, call, loaded, &own_key, key.is_some())?;
        let (mut contended, mut turn) = (BTreeSet::new(), None::<Turn>);
        loop {
            let running = async {
                if let Some(turn) = &mut turn {
                    turn.wait().await;
                }
                runs.run(log).await
            };
            let mut commit = match timeout_at(deadline, running).await.map_err(|_| late())?? {
                Verdict::Repeat(first) => return answer_of(first),
                Verdict::Commit(commit) => commit,
            };
            let receipt = commit.receipt.clone().expect("a run gives its commit the answer");
            if matches!((&call.caller, &receipt), (Caller::Job { .. }, Receipt::Refused(_))) {
                // The refusal is not kept under the key, so that an operator's retry runs the job again.
                return answer_of(self.first_answer(call, loaded, key).await?.unwrap_or(receipt));
            }
            if commit.ops.is_empty() && commit.keys.is_empty() {
                if key.is_none() || call.is_fresh {
                    return answer_of(receipt);
                }
                commit.seen.clear();
            }
            commit.keys.insert(0, own_key.clone());
            match self.commit(&commit).await? {
                Committed::Applied(_) => return answer_of(receipt),
                Committed::Repeat(first) => return answer_of(first),
                Committed::Refused(rejection) => return Err(CallError::of_commit(&rejection)),
                Committed::Stale(stale) => {
                    contended.extend(stale.iter().map(|index| name_of(&commit, &commit.seen[*index])));
                }
            }
            if turn.as_ref().is_none_or(|turn| turn.len() < contended.len()) {
                drop(turn.take());
                turn = Some(self.calls.turns.enter(contended.iter().cloned()));
            }
        }
    }

    /// A key for a commit that has none, so that it can be repeated. It begins with the time, so new keys lie side by side in the index.
    pub fn draw_key(&self) -> CommitKey {
        CommitKey {
            key: format!(
                "call/{:011x}{:020x}",
                self.context.unix_ms(),
                rand::random::<u128>() >> 48
            ),
            keep_ms: DRAWN_KEY_FOR_MS,
        }
    }

    /// Applies a commit that has a key, and repeats it for some seconds while its outcome is unknown.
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

    /// The answer that an earlier call with this key has got.
    async fn first_answer(
        &self,
        call: &Call,
        loaded: &Loaded,
        key: Option<&CommitKey>,
    ) -> Result<Option<Receipt>, CallError> {
        let Some(key) = key.filter(|_| !call.is_fresh) else {
            return Ok(None);
        };
        let namespace = self.context.config().namespace(&loaded.name);
        Ok(self.context.store().read_receipt(namespace, &key.key).await?)
    }
}

/// Counts a call while it has no answer, also if it is dropped.
struct Waiting<'a>(&'a Backend);

impl<'a> Waiting<'a> {
    fn new(backend: &'a Backend) -> Self {
        backend.context.metrics().function_calls_waiting.inc();
        Self(backend)
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.context.metrics().function_calls_waiting.dec();
    }
}

fn answer_of(receipt: Receipt) -> Result<Bytes, CallError> {
    match receipt {
        Receipt::Data(json) => Ok(json.into()),
        Receipt::Refused(reason) => Err(CallError::Refused(reason)),
        // A match has used the key of `once` first.
        Receipt::Results(_) => Ok(Bytes::from_static(b"null")),
    }
}

/// The name under which calls wait for something that they have read.
fn name_of(commit: &Commit, seen: &Seen) -> String {
    match seen {
        Seen::Value { key, .. } => format!("value/{key:?}"),
        Seen::Counter(counter) => format!("counter/{}/{}/{}", commit.namespace, counter.owner, counter.name),
        Seen::Score(_) => format!("score/{}", commit.namespace),
    }
}

fn busy(message: &str) -> CallError {
    CallError::Unavailable(Refusal::new(ErrorCode::Unavailable, message))
}

fn late() -> CallError {
    let seconds = CALL_WITHIN.as_secs();
    busy(&format!(
        "the call was not done within {seconds} s, and has committed nothing"
    ))
}

//! Executes the runs of one function call: calls the guest, and answers its requests until it returns or refuses.
//!
//! Waking a thread costs more than most functions do, so they run in the caller's task. One that takes long there is aborted after 10 ms,
//! and run again on a blocking thread.
//!
//! Invariant: a request with an effect outside the commit (`http`, `create_match`, `reset_code`) is made once per call. A later run that
//! makes the same request gets the same answer. All runs get the same random numbers.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use rookery_base::share::{self, Payer};
use rookery_config::Quota;
use rookery_hosting::mods;
use rookery_mods::Mod;
use rookery_protocol::trap::TrapKind;
use rookery_rules::commit::BadEnd;
use rookery_rules::read_only;
use rookery_rules::requests::{Way, answer_json};
use rookery_runtime::wasm::function::Run;
use rookery_runtime::wasm::module::digest_of;
use rookery_store::{Commit, CommitKey, Receipt, Seen, op};
use tokio::sync::Notify;

use super::answer::CallKey;
use super::loaded::{Loaded, Share};
use super::{Call, CallError, Caller, Log, busy, of_mods};
use crate::Backend;
use crate::requests::Fault;

/// How many requests one run of a function may make.
const REQUESTS_MAX: usize = 1_000;
const ANSWERS_BYTES_MAX: usize = 16 << 20;

/// How many requests of one run may be in flight at once.
const REQUESTS_AT_ONCE: usize = 8;

/// If a run uses more CPU time than this, its module's functions run on blocking threads for a while.
const BRIEF_CPU_MAX: Duration = Duration::from_millis(2);
const BRIEF_INPUTS_MAX: usize = 4;

/// How many log lines of one call are kept.
const LOG_LINES_MAX: usize = 100;

/// The result of one run of a function.
pub(super) enum Verdict {
    /// The commit to apply. Its receipt holds the function's answer. It has no idempotency key yet, except one from `once`.
    Commit(Box<Commit>),
    /// An earlier call with the same idempotency key has already got this answer.
    Repeat(Receipt),
}

pub(super) struct Runs<'a> {
    backend: &'a Backend,
    call: &'a Call,
    loaded: &'a Loaded,
    share: Arc<Share>,
    /// The mod that the function belongs to. `None` for the game's own functions.
    pub(super) of: Option<Mod>,
    key: &'a CallKey<'a>,
    /// Whether this call may still turn out to be a repeat: the database has not been asked about its idempotency key yet.
    may_be_repeat: bool,
    json: Arc<str>,
    pub(super) seed: u64,
    /// The answers to the call's external requests, such as `http`, by request id. Later runs reuse them.
    pub(super) outside: BTreeMap<String, String>,
    /// Notified when a run makes an external request, such as `http`.
    pub(super) goes_outside: Arc<Notify>,
}

/// A request made by the guest: its number and its JSON.
type Asked = (u32, String);

/// The input for one call into the guest.
enum Input {
    Call(Arc<str>),
    Answer(u32, String),
}

/// The guest's state after it has handled its inputs: waiting for answers, or finished.
enum Progress {
    Asks(Vec<Asked>),
    /// The guest has finished. Holds the JSON of its `return` or `refuse` request.
    Over(String),
}

impl<'a> Runs<'a> {
    pub(super) fn new(
        backend: &'a Backend,
        call: &'a Call,
        loaded: &'a Loaded,
        key: &'a CallKey<'a>,
    ) -> Result<Self, CallError> {
        let (json, of) = (
            call.json(&loaded.declared)?.into(),
            backend.context.mods().of(&loaded.name),
        );
        if let (Some(of), Some(player)) = (&of, call.caller.player()) {
            of.note_joined(player.id);
        }
        Ok(Self {
            of,
            backend,
            call,
            loaded,
            share: loaded.share(call),
            key,
            may_be_repeat: true,
            json,
            seed: rand::random(),
            outside: BTreeMap::new(),
            goes_outside: Arc::default(),
        })
    }

    /// Runs the function, and again if shared content that its commit depends on has changed. Only the last run's lines stay in the log.
    pub(super) async fn run(&mut self, log: &mut Log) -> Result<Verdict, CallError> {
        let content = &self.backend.content;
        let version = |collection: &str, key: &str| Some(content(collection, key).ok()??.1.to_string());
        loop {
            match self.run_within_share(log).await? {
                Verdict::Commit(commit) if commit.writes() && commit.has_stale_content(version) => {}
                verdict => return Ok(verdict),
            }
        }
    }

    async fn run_within_share(&mut self, log: &mut Log) -> Result<Verdict, CallError> {
        if let Some(of) = self.of.clone() {
            let _places = self.backend.calls.of_mods.begin(&of).await?;
            return self.run_once(log, false).await;
        }
        share::begin().await.map_err(CallError::Unavailable)?;
        let _instance = self.share.instances.take().await;
        let may_be_brief = !self.share.is_slow(self.backend.context.now_ms());
        match self.run_once(log, may_be_brief).await {
            Err(CallError::Failed(failure)) if may_be_brief && failure.kind == TrapKind::Time => {
                self.run_once(log, false).await
            }
            verdict => verdict,
        }
    }

    async fn run_once(&mut self, log: &mut Log, may_be_brief: bool) -> Result<Verdict, CallError> {
        log.clear();
        let (calls, seed, at_ms) = (&self.backend.calls, self.seed, self.backend.context.unix_ms());
        let mut run = Box::new(match &self.of {
            None => Run::new(&self.loaded.module, calls.limits.clone(), seed, at_ms)?,
            Some(of) => {
                let (module, limits) = (
                    self.loaded.module.clone(),
                    mods::limits(self.backend.context.config(), of),
                );
                calls
                    .of_mods
                    .work(of, move || Run::new(&module, limits, seed, at_ms))
                    .await??
            }
        });
        let (mut inputs, mut spent) = (vec![Input::Call(Arc::clone(&self.json))], Spent::default());
        loop {
            let progress;
            (run, progress) = self.step(run, inputs, log, may_be_brief).await?;
            let asked = match progress {
                Progress::Asks(asked) => asked,
                Progress::Over(json) => {
                    // The caller need not wait until the instance is reset.
                    if self.of.is_none() {
                        self.backend.context.spawn(async move { run.retire() });
                    }
                    let commit = Box::new(self.verdict(&json, at_ms, spent.seen)?);
                    if self.call.due_ms().is_some() {
                        self.backend.backlog.admit(&self.backend.context, &commit).await?;
                    }
                    return Ok(Verdict::Commit(commit));
                }
            };
            let acts = asked.iter().any(|(_, json)| Way::of(json) == Way::Outside);
            if acts
                && std::mem::take(&mut self.may_be_repeat)
                && let Some(first) = self.key.first_answer().await?
            {
                return Ok(Verdict::Repeat(first));
            }
            inputs = self.answer(asked, &mut spent).await?;
        }
    }

    /// Feeds inputs to the guest until it finishes. It runs in this task while the module's runs are fast, or else on a blocking thread.
    async fn step(
        &self,
        mut run: Box<Run>,
        inputs: Vec<Input>,
        log: &mut Log,
        may_be_brief: bool,
    ) -> Result<(Box<Run>, Progress), CallError> {
        let (share, now_ms, cpu_before) = (&self.share, self.backend.context.now_ms(), run.cpu());
        let is_brief = may_be_brief && inputs.len() <= BRIEF_INPUTS_MAX && !share.is_slow(now_ms);
        run.set_brief(is_brief);
        let work = move || {
            let mut lines = Log::new();
            let progress = go_on(&mut run, inputs, &mut lines);
            (run, progress, lines)
        };
        let (run, progress, lines) = if is_brief {
            work()
        } else if let Some(of) = &self.of {
            self.backend.calls.of_mods.work(of, work).await?
        } else {
            let thread = share.threads.take().await;
            let done = tokio::task::spawn_blocking(move || (work(), thread).0).await;
            done.map_err(|_| busy("the node is stopping"))?
        };
        Payer::current().charge(run.cpu().saturating_sub(cpu_before));
        if run.cpu() > BRIEF_CPU_MAX {
            share.set_slow(now_ms);
        }
        log.extend(lines.into_iter().take(LOG_LINES_MAX - log.len()));
        Ok((run, progress?))
    }

    /// Performs requests, and returns their answers in the same order.
    async fn answer(&mut self, asked: Vec<Asked>, spent: &mut Spent) -> Result<Vec<Input>, CallError> {
        spent.requests += asked.len();
        if spent.requests > REQUESTS_MAX {
            let message = format!("more than {REQUESTS_MAX} requests in one call");
            return Err(CallError::failed(TrapKind::HostCalls, message));
        }
        let (backend, module) = (self.backend, self.loaded.name.as_str());
        let (mut performing, of) = (Vec::new(), self.of.as_ref());
        let (due_ms, is_read_only) = (self.call.due_ms(), self.call.is_read_only());
        for (request, json) in asked {
            let id = (Way::of(&json) == Way::Outside).then(|| spent.id_of(self.key.of_commit(), &json));
            let known = id.as_ref().and_then(|id| self.outside.get(id)).cloned();
            if id.is_some() && known.is_none() {
                self.goes_outside.notify_waiters();
            }
            performing.push(async move {
                let mut seen = Vec::new();
                if let Some(of) = of {
                    of_mods::pace(of, &[Quota::Operations]).await?;
                }
                let answer = match (known, &id) {
                    (Some(known), _) => known,
                    (None, Some(_)) if is_read_only => answer_json(Err(read_only::rejection(&json))),
                    (None, Some(id)) => answer_json(backend.act(module, id, &json).await),
                    (None, None) => match backend.read_for(module, &json, due_ms, &mut seen).await {
                        Ok(result) => answer_json(Ok(result)),
                        Err(Fault::Rejected(rejection)) => answer_json(Err(rejection)),
                        Err(Fault::Store(error)) => return Err(CallError::from(error)),
                    },
                };
                Ok((request, answer, id, seen))
            });
        }
        let (mut performed, mut answers) = (stream::iter(performing).buffered(REQUESTS_AT_ONCE), Vec::new());
        while let Some(one) = performed.next().await {
            let (request, answer, id, seen) = one?;
            spent.bytes += answer.len();
            if spent.bytes > ANSWERS_BYTES_MAX {
                let message = format!("more than {ANSWERS_BYTES_MAX} bytes were read in one call");
                return Err(CallError::failed(TrapKind::Bytes, message));
            }
            spent.seen.extend(seen);
            self.outside.extend(id.map(|id| (id, answer.clone())));
            answers.push(Input::Answer(request, answer));
        }
        Ok(answers)
    }

    /// Makes the commit of the request `return` or `refuse`.
    fn verdict(&self, json: &str, at_ms: u64, seen: Vec<Seen>) -> Result<Commit, CallError> {
        let (config, module) = (self.backend.context.config(), &self.loaded.name);
        let source = format!("function:{module}.{}", self.call.function);
        let mut commit = Commit::new(&self.key.namespace, module, source, at_ms);
        commit.player = self.call.caller.erased_with();
        commit.social = rookery_hosting::commits::social_limits(config);
        let keep_ms = config.backend.keys_for.as_millis() as u64;
        let mut commit = commit.of_function(json, (self.key.calling, seen), keep_ms, &mut op::player);
        // A job's answer may name any player, and only a later call with its key of `once` would read it.
        if let (Caller::Job { .. }, Ok(commit)) = (&self.call.caller, &mut commit)
            && commit.keys.is_empty()
            && let Some(Receipt::Data(answer)) = &mut commit.receipt
        {
            *answer = "null".into();
        }
        commit.map_err(|why| match why {
            BadEnd::Malformed(_) => CallError::bad_output(why),
            BadEnd::LongAnswer(_) => CallError::failed(TrapKind::Bytes, why),
            BadEnd::ManyReads => CallError::failed(TrapKind::HostCalls, why),
        })
    }
}

/// The reads and the costs of one run.
#[derive(Default)]
struct Spent {
    seen: Vec<Seen>,
    requests: usize,
    bytes: usize,
    /// How many times this run has made each external request, by the request's JSON.
    acts: HashMap<String, u32>,
}

impl Spent {
    /// The id of an external request, such as `http`. It is the same in every run, and in every retry of the call.
    fn id_of(&mut self, key: &CommitKey, json: &str) -> String {
        let count = self.acts.entry(json.to_owned()).or_default();
        *count += 1;
        digest_of(format!("{}\n{count}\n{json}", key.key).as_bytes()).to_string()[..32].to_owned()
    }
}

/// Feeds the inputs to the guest, until it has finished or consumed them all.
fn go_on(run: &mut Run, inputs: Vec<Input>, log: &mut Log) -> Result<Progress, CallError> {
    let mut asked: Vec<Asked> = Vec::new();
    for input in inputs {
        let turn = match input {
            Input::Call(json) => run.begin(&json),
            Input::Answer(request, json) => run.answer(request, json),
        };
        log.extend(turn.log.into_iter().take(LOG_LINES_MAX - log.len()));
        for (request, json) in turn.asked? {
            if Way::of(&json) != Way::Over {
                asked.push((request, json));
            } else if asked.iter().any(|(_, json)| Way::of(json) == Way::Outside) {
                let message =
                    "it returned before a request to an endpoint or for a match or a reset code was answered: await it";
                return Err(CallError::bad_output(message));
            } else {
                return Ok(Progress::Over(json));
            }
        }
        if asked.len() > REQUESTS_MAX {
            break;
        }
    }
    match asked.is_empty() {
        true => Err(CallError::bad_output("it waits for something that will never happen")),
        false => Ok(Progress::Asks(asked)),
    }
}

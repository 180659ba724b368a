//! Performs the effects that matches request of services: durable values of their module, claims of names, reads of shared content, lines
//! of chat, and requests of the backend. Each is retried with the same id until it has a definite answer, and the database applies it only
//! once. This is the driver; `effects/queue.rs` decides what is attempted when.
//!
//! Not here: mail and transfers, which `hosting::mail` sends. An effect for a service that this node runs without (`node.without`) is
//! answered `unavailable`: it has certainly not happened, and the match may try again later.

mod of_mods;
mod queue;
mod work;

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use rookery_backend::Backend;
use rookery_backend::requests::Fault;
use rookery_boxed::boxed;
use rookery_cluster::context::NodeContext;
use rookery_executor::Executor;
use rookery_executor::executor::EffectOf;
use rookery_executor::room::is_http;
use rookery_hosting::commits;
use rookery_hosting::executor_host::stored_id;
use rookery_hosting::logs::Logs;
use rookery_protocol::MatchId;
use rookery_rules::requests::answer_json;
use rookery_runtime::matches::effect::Effect;
use rookery_runtime::matches::event::Entry;
use rookery_runtime::matches::scan::{self, SCAN_MAX};
use rookery_store::{
    Change, Changed, ClaimError, Committed, EffectWrite, Fenced, Rejection, Scan, StoreError, ValueRow, WriteOutcome,
};
use tokio::sync::{Semaphore, mpsc};

use self::of_mods::Pace;
use self::queue::{Attempt, Failure, Item, Queue, Run, Way};
use self::work::{Job, Work};
use super::chat::Chat;
use super::content::Content;

/// The most effects that are taken from the executor's channel before the next batch is started.
const RECEIVED_AT_ONCE: usize = 1_024;

/// How many database connections are kept free of effects, if the pool is large enough. Effects that wait for locks must not keep the node
/// from renewing its lease.
const CONNECTIONS_LEFT: u32 = 2;

/// The result of an effect as the match receives it: entries, or an error code.
type Answer = Result<Vec<Entry>, &'static str>;

/// The results of one batch of effects, in the batch's order. `Fenced` means that the match's epoch is out of date.
type Answers = Vec<Result<Answer, Fenced>>;

/// Performs the effects of matches until the node stops.
pub struct Effects {
    pub context: Arc<NodeContext>,
    pub executor: Executor,
    pub content: Arc<Content>,
    pub chat: Arc<Chat>,
    pub backend: Arc<Backend>,
    pub logs: Arc<Logs>,
}

#[boxed]
impl Effects {
    /// Performs the effects of each match in their order, and answers them.
    pub async fn perform(self: Arc<Self>, wanted: mpsc::UnboundedReceiver<EffectOf>) {
        let connections = self.context.config().store.connections.saturating_sub(CONNECTIONS_LEFT);
        let (connections, for_mods) = (
            Semaphore::new(connections.max(1) as usize),
            Arc::new(Semaphore::new(of_mods::CONNECTIONS)),
        );
        let mut of_modders = HashMap::new();
        let sort = |wanted: EffectOf| {
            if let Some(of) = self.context.mods().of(&wanted.module) {
                let queue = of_modders.entry(of.modder().name().to_owned());
                let _ = queue
                    .or_insert_with(|| self.start_queue_of(of, Arc::clone(&for_mods)))
                    .send(wanted);
            } else if is_http(&wanted.effect) {
                self.context.spawn(Arc::clone(&self).ask_endpoint(wanted));
            } else {
                return Some((wanted.match_id, wanted.epoch, self.item(wanted)));
            }
            None
        };
        self.run(wanted, sort, &connections, None).await;
    }

    /// Runs one queue of effects: the game's, or a modder's if `pace` is given. `sort` turns a received item into a queue entry, or returns
    /// `None` if it is handled elsewhere.
    async fn run<T: Send>(
        &self,
        mut wanted: mpsc::UnboundedReceiver<T>,
        mut sort: impl FnMut(T) -> Option<(MatchId, u64, Item<Work>)> + Send,
        connections: &Semaphore,
        pace: Option<&Pace>,
    ) {
        let (mut queue, mut attempts, mut received) = (Queue::new(), FuturesUnordered::new(), Vec::new());
        loop {
            while let Some(attempt) = queue.next_attempt(self.context.now_ms()) {
                attempts.push(async move {
                    let mut _turn = None;
                    if let Some(pace) = pace.filter(|_| attempt.way != Way::Local) {
                        _turn = Some(pace.turn.lock().await);
                        pace.wait(&attempt, self).await;
                    }
                    let _connection = match attempt.way {
                        Way::Write | Way::Commit | Way::Read | Way::Single => connections.acquire().await.ok(),
                        Way::Local => None,
                    };
                    let answers = self.attempt(&attempt).await;
                    if let (Some(pace), Ok(answers)) = (pace, &answers) {
                        pace.charge(&attempt, answers);
                    }
                    (answers, attempt)
                });
            }
            if pace.is_none() {
                self.context.metrics().effects_waiting.set(queue.len() as i64);
            }
            let pause_ms = queue
                .next_wake_ms()
                .map(|wake_ms| wake_ms.saturating_sub(self.context.now_ms()));
            tokio::select! {
                count = wanted.recv_many(&mut received, RECEIVED_AT_ONCE) => {
                    if count == 0 {
                        return;
                    }
                    for (match_id, epoch, item) in received.drain(..).filter_map(&mut sort) {
                        queue.push(match_id, epoch, item);
                    }
                }
                Some((answers, attempt)) = attempts.next() => match answers {
                    Ok(answers) => self.succeeded(&mut queue, attempt, answers),
                    Err(error) => self.failed(&mut queue, attempt, &error),
                },
                () = tokio::time::sleep(Duration::from_millis(pause_ms.unwrap_or_default())), if pause_ms.is_some() => {}
            }
        }
    }

    /// Performs a match's HTTP request to an endpoint. It runs outside the queue, so it is not ordered with the match's other effects and
    /// does not delay them.
    async fn ask_endpoint(self: Arc<Self>, wanted: EffectOf) {
        let (match_id, id) = (wanted.match_id, wanted.id);
        let Effect::Backend { request, json, .. } = wanted.effect else {
            return;
        };
        let name = format!("{match_id}-{}-{}-{}", id.incarnation, id.event, id.index);
        let answer = backend_answer(self.backend.act(&wanted.module, &name, &json).await);
        self.executor
            .answer(match_id, wanted.epoch, id, Some((request, Ok(answer))));
    }

    fn succeeded(&self, queue: &mut Queue<Work>, attempt: Attempt<Work>, answers: Answers) {
        let mut fenced = BTreeSet::new();
        for ((run, item), answer) in effects_of(&attempt).zip(answers) {
            match answer {
                Ok(answer) => self.answer(run, item, answer),
                Err(Fenced) if fenced.insert(run.match_id) => self.executor.fenced(run.match_id, run.epoch),
                Err(Fenced) => {}
            }
        }
        queue.succeeded(attempt, &fenced);
    }

    fn failed(&self, queue: &mut Queue<Work>, attempt: Attempt<Work>, error: &StoreError) {
        let failure = match (error.is_lasting(), error.is_about_request()) {
            (true, _) => Failure::Lasting,
            (false, true) => Failure::Objection,
            (false, false) => Failure::Outage,
        };
        let (error, count) = (error as &dyn std::error::Error, effects_of(&attempt).count());
        match (failure, &attempt.runs[..]) {
            (Failure::Objection, [run]) if count == 1 => {
                tracing::warn!(target = %run.match_id, error, "the database holds up a request of a match: it is repeated");
            }
            _ => tracing::debug!(error, count, "effects of matches are repeated"),
        }
        match queue.failed(self.context.now_ms(), rand::random(), attempt, failure) {
            Some(run) => {
                tracing::warn!(target = %run.match_id, error, "the database refuses a request of a match for good");
                run.items
                    .iter()
                    .for_each(|item| self.answer(&run, item, Err("refused")));
            }
            None => self.context.metrics().effects_repeated.inc_by(count as u64),
        }
    }

    fn answer(&self, run: &Run<Work>, item: &Item<Work>, answer: Answer) {
        let answer = item
            .work
            .request
            .map(|request| (request, answer.map_err(str::to_owned)));
        self.executor.answer(run.match_id, run.epoch, item.id, answer);
    }

    async fn attempt(&self, attempt: &Attempt<Work>) -> Result<Answers, StoreError> {
        let effects: Vec<_> = effects_of(attempt).collect();
        match attempt.way {
            Way::Write | Way::Commit => self.write(&effects).await,
            Way::Read => self.read(&effects).await,
            Way::Single | Way::Local => {
                let mut answers = Vec::new();
                for (run, item) in effects {
                    answers.push(self.perform_one(run, item).await?);
                }
                Ok(answers)
            }
        }
    }

    async fn write(&self, effects: &[(&Run<Work>, &Item<Work>)]) -> Result<Answers, StoreError> {
        let write = |(run, item): &(&Run<Work>, &Item<Work>)| {
            let Job::Write(change) = &item.work.job else {
                unreachable!("an attempt has effects of one way");
            };
            EffectWrite {
                id: stored_id(run.match_id, item.id),
                epoch: run.epoch,
                change: change.clone(),
            }
        };
        let writes: Vec<EffectWrite> = effects.iter().map(write).collect();
        let changed = self.context.store().apply_effects(&writes).await?;
        let answers = writes.into_iter().zip(changed);
        Ok(answers
            .map(|(write, changed)| Ok(self.written(write.id.match_id, write.change, changed?)))
            .collect())
    }

    /// Converts the result of a database write into the match's answer. A chat line is also delivered to its channel.
    fn written(&self, match_id: MatchId, change: Change, changed: Changed) -> Answer {
        match (change, changed) {
            (Change::Value(change), Changed::Value(outcome)) => match outcome {
                WriteOutcome::Stored { version } => Ok(vec![Entry {
                    key: change.key.key,
                    data: Default::default(),
                    version,
                }]),
                WriteOutcome::Deleted => Ok(Vec::new()),
                WriteOutcome::Conflict => Err("conflict"),
                WriteOutcome::NotFound => Err("not_found"),
                WriteOutcome::TooMany { .. } => Err("too_large"),
            },
            (Change::Line(line), Changed::Line(written)) => {
                self.chat.said(&line, written);
                Ok(Vec::new())
            }
            (Change::Commit(_), Changed::Commit(committed)) => {
                self.note(match_id, &committed);
                Ok(backend_answer(committed.answer()))
            }
            (Change::Value(_) | Change::Line(_) | Change::Commit(_), _) => {
                unreachable!("the store answers a change by its kind")
            }
        }
    }

    fn note(&self, match_id: MatchId, committed: &Committed) {
        commits::note(self.context.metrics(), &self.logs, match_id, committed);
    }

    async fn read(&self, effects: &[(&Run<Work>, &Item<Work>)]) -> Result<Answers, StoreError> {
        let mut keys = Vec::new();
        for (_, item) in effects {
            let Job::Read(key) = &item.work.job else {
                unreachable!("an attempt has effects of one way");
            };
            keys.push(key);
        }
        let rows = self.context.store().read_values(&keys).await?;
        Ok(rows.into_iter().map(|row| Ok(Ok(entries(row)))).collect())
    }

    async fn perform_one(&self, run: &Run<Work>, item: &Item<Work>) -> Result<Result<Answer, Fenced>, StoreError> {
        let store = self.context.store();
        Ok(Ok(match &item.work.job {
            Job::Scan { prefix, limit } => {
                let ((start, after), limit) = (scan::split(&prefix.key), (*limit).min(SCAN_MAX));
                let wanted = Scan {
                    module: prefix.module.as_deref(),
                    owner: prefix.owner,
                    collection: &prefix.collection,
                    prefix: start,
                    after,
                    // One more shows whether more remain.
                    limit: limit + 1,
                };
                Ok(scan::page(entries(store.scan_values(&wanted).await?), limit))
            }
            Job::Claim(name) => match store.claim_name(name, run.match_id, run.epoch).await {
                Ok(()) => Ok(Vec::new()),
                Err(ClaimError::Taken { .. }) => Err("taken"),
                Err(ClaimError::Fenced) => return Ok(Err(Fenced)),
                Err(ClaimError::Store(error)) => return Err(error),
            },
            Job::Release(name) => match store.release_name(name, run.match_id, run.epoch).await? {
                Ok(()) => Ok(Vec::new()),
                Err(fenced) => return Ok(Err(fenced)),
            },
            Job::Content { collection, key } => match self.content.get(collection, key) {
                Ok(item) => Ok(Vec::from_iter(item.map(|item| Entry {
                    key: key.clone(),
                    data: item.value,
                    version: item.version.to_string(),
                }))),
                Err(_) => Err("unavailable"),
            },
            Job::Ask { module, json } => Ok(backend_answer(
                match self.backend.read(module, json, &mut Vec::new()).await {
                    Ok(result) => Ok(result),
                    Err(Fault::Rejected(rejection)) => Err(rejection),
                    Err(Fault::Store(error)) => return Err(error),
                },
            )),
            Job::Note(note) => match note.perform(&self.context, &self.logs, run.epoch).await? {
                Ok(()) => Ok(Vec::new()),
                Err(fenced) => return Ok(Err(fenced)),
            },
            Job::Reject(rejection) => Ok(backend_answer(Err(rejection.clone()))),
            Job::Refuse(error) => Err(*error),
            Job::Write(_) | Job::Read(_) => unreachable!("an attempt has effects of one way"),
        }))
    }
}

fn effects_of(attempt: &Attempt<Work>) -> impl Iterator<Item = (&Run<Work>, &Item<Work>)> {
    let runs = attempt.runs.iter();
    runs.flat_map(|run| run.items.iter().map(move |item| (run, item)))
}

/// The answer to a request of backend.wit.
fn backend_answer(answer: Result<String, Rejection>) -> Vec<Entry> {
    vec![Entry {
        key: String::new(),
        data: answer_json(answer).into(),
        version: String::new(),
    }]
}

fn entries(rows: impl IntoIterator<Item = ValueRow>) -> Vec<Entry> {
    let entry = |row: ValueRow| Entry {
        key: row.key,
        data: row.value,
        version: row.version,
    };
    rows.into_iter().map(entry).collect()
}

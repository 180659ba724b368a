//! Drives the [`Runner`]: asks the store, runs each attempt as a task of its own, and looks after failed jobs.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use rookery_base::backoff;
use rookery_base::beat;
use rookery_base::metrics::JobOutcome;
use rookery_cluster::context::NodeContext;
use rookery_cluster::member::LocalMember;
use rookery_config::{Config, EndpointEvent};
use rookery_store::{
    EndListener, JobLane, JobRow, JobTarget, JobVerdict, Polled, Store, StoreError, Watched, webhook_lane,
};
use tokio::task::{JoinError, JoinSet};

use super::attempt::attempt;
use super::{Next, Outcome, POLL_MS, Rules, Runner};
use crate::Backend;

/// The pause after a claim that got no jobs. Another node is claiming the same jobs, and may stall while it holds their locks.
const OUTRUN_PAUSE: Duration = Duration::from_millis(20);

/// How long the list of job queues is cached, as long as this node only reports finished jobs.
const LANES_FOR_MS: u64 = 1_000;

/// How often failed jobs are counted, and old ones deleted.
const UPKEEP_EVERY: Duration = Duration::from_secs(15);
const SWEPT_AT_ONCE: u32 = 1_000;

struct Driver {
    backend: Arc<Backend>,
    member: Arc<LocalMember>,
    runner: Runner,
    attempts: JoinSet<(JobRow, Outcome)>,
    /// The cached list of job queues (lanes), and when it was read. `None` if this node knows of a change since.
    lanes: Option<(u64, Vec<JobLane>)>,
}

/// Runs jobs on this node until it stops.
pub fn start(backend: &Arc<Backend>, member: &Arc<LocalMember>) {
    let context = &backend.context;
    let driver = Driver {
        backend: Arc::clone(backend),
        member: Arc::clone(member),
        runner: Runner::new(rules(context.config())),
        attempts: JoinSet::new(),
        lanes: None,
    };
    for endpoint in context.config().endpoints.by_name.keys() {
        context.metrics().webhook_attempts(endpoint, JobOutcome::Done);
    }
    context.spawn(driver.run());
    context.spawn(keep_up(Arc::clone(context)));
}

/// The endpoints that get a webhook when a match ends, in the form that the store needs.
pub fn end_listeners(config: &Config) -> Vec<EndListener> {
    let endpoints = config.endpoints.by_name.iter();
    let listening = endpoints.filter(|(_, endpoint)| endpoint.events.contains(&EndpointEvent::MatchEnded));
    let listeners = listening.map(|(name, endpoint)| EndListener {
        endpoint: name.clone(),
        modules: endpoint.modules.clone(),
    });
    listeners.collect()
}

fn rules(config: &Config) -> Rules {
    let endpoints = config.endpoints.by_name.iter();
    let in_ms = |time: Duration| time.as_millis().try_into().unwrap_or(u64::MAX);
    Rules {
        lease_ms: 2 * config.timing().leader.lasts_ms,
        retry_after_ms: in_ms(config.jobs.retry_after),
        retry_for_ms: in_ms(config.jobs.retry_for),
        at_once: endpoints
            .map(|(name, endpoint)| (webhook_lane(name), endpoint.at_once))
            .collect(),
    }
}

impl Driver {
    async fn run(mut self) {
        let (store, mut backoff) = (self.backend.context.store().clone(), backoff::STORE);
        loop {
            let wait = match self.step().await {
                Ok(wait) => wait,
                Err(error) => {
                    tracing::debug!(error = &error as &dyn std::error::Error, "jobs wait for the store");
                    backoff.pause().await;
                    continue;
                }
            };
            backoff.reset();
            let Some(wait) = wait else { continue };
            let is_idle = self.attempts.is_empty() && wait == Duration::from_millis(POLL_MS);
            tokio::select! {
                Some(joined) = self.attempts.join_next() => self.end(joined),
                () = store.job_enqueued() => self.lanes = None,
                () = tokio::time::sleep(wait), if !is_idle => self.lanes = None,
                () = until_job_is_near(&store), if is_idle => self.lanes = None,
            }
        }
    }

    /// Reports, renews and claims jobs in one database round trip, if there is anything to do. Returns the wait before the next.
    async fn step(&mut self) -> Result<Option<Duration>, StoreError> {
        let context = Arc::clone(&self.backend.context);
        let lanes = self.lanes().await;
        while let Some(joined) = self.attempts.try_join_next() {
            self.end(joined);
        }
        let asked_ms = context.now_ms();
        let turn = match self.runner.next(asked_ms, &lanes?, rand::random()) {
            Next::Turn(turn) => turn,
            Next::Wait { ms } => return Ok(Some(Duration::from_millis(ms))),
        };
        if !turn.wanted.is_empty() || turn.reports.iter().any(|report| report.verdict != JobVerdict::Done) {
            self.lanes = None;
        }
        let claimed = context.store().turn_jobs(&turn).await?;
        let is_outrun = claimed.is_empty() && turn.reports.is_empty();
        for job in self.runner.turned(asked_ms, &turn, claimed) {
            self.begin(job);
        }
        if turn
            .reports
            .iter()
            .any(|report| matches!(report.verdict, JobVerdict::Failed { .. }))
        {
            // Until the next count, so that the gauge does not wait for it.
            let failed = &context.metrics().jobs_failed;
            failed.set(failed.get().max(1));
        }
        Ok(is_outrun.then_some(OUTRUN_PAUSE))
    }

    /// The job queues that this node may claim from. A node that is leaving only finishes the jobs that it has begun.
    async fn lanes(&mut self) -> Result<Vec<JobLane>, StoreError> {
        let context = &self.backend.context;
        let known = self
            .lanes
            .take_if(|(read_ms, _)| context.now_ms() < *read_ms + LANES_FOR_MS);
        let (read_ms, lanes) = self.lanes.insert(match known {
            Some(known) => known,
            None => context
                .store()
                .job_lanes()
                .await
                .map(|lanes| (context.now_ms(), lanes))?,
        });
        let (age_ms, mut lanes) = ((context.now_ms() - *read_ms) as i64, lanes.clone());
        lanes.iter_mut().for_each(|lane| lane.due_in_ms -= age_ms);
        let late_ms = lanes
            .iter()
            .filter(|lane| !super::is_of_modder(&lane.name))
            .map(|lane| -lane.due_in_ms)
            .fold(0, i64::max);
        context.metrics().jobs_late_s.set(late_ms / 1_000);
        Ok(if self.member.draining().is_ordered() {
            Vec::new()
        } else {
            lanes
        })
    }

    fn begin(&mut self, job: JobRow) {
        let backend = Arc::clone(&self.backend);
        self.backend.context.metrics().jobs_running.inc();
        self.attempts.spawn(async move {
            let outcome = AssertUnwindSafe(attempt(&backend, &job)).catch_unwind().await;
            let outcome = outcome.unwrap_or_else(|_| Outcome::Again("the node has panicked in it".into()));
            (job, outcome)
        });
    }

    fn end(&mut self, joined: Result<(JobRow, Outcome), JoinError>) {
        // A task is cancelled only when the process ends.
        let Ok((job, outcome)) = joined else { return };
        let cause = match &outcome {
            Outcome::Done => String::new(),
            Outcome::Again(cause)
            | Outcome::NotBefore(cause, _)
            | Outcome::Postponed(cause)
            | Outcome::Doubted(cause)
            | Outcome::Refused(cause) => cause.clone(),
        };
        let outcome = self.runner.ended(&job.id, outcome, rand::random());
        let metrics = self.backend.context.metrics();
        metrics.jobs_running.dec();
        if let Some(of) = self.backend.context.mods().of(&job.module) {
            let (name, fate) = (
                job.target.name(),
                if outcome == JobOutcome::Failed {
                    "is dropped"
                } else {
                    "will be retried"
                },
            );
            if outcome != JobOutcome::Done {
                of.trouble(
                    "",
                    "job_failed",
                    1,
                    &format!("the {} {name} {fate}: {cause}", job.target.kind()),
                );
            }
            return;
        }
        metrics.job_attempt(outcome);
        if let JobTarget::Webhook { endpoint, .. } = &job.target
            && self.backend.context.config().endpoints.by_name.contains_key(endpoint)
        {
            metrics.webhook_attempts(endpoint, outcome).inc();
        }
        let (id, module, kind, to) = (&job.id, &job.module, job.target.kind(), job.target.name());
        match outcome {
            JobOutcome::Done => {}
            JobOutcome::Retried if job.error.is_none() => {
                tracing::info!(id, module, kind, to, cause, "a job will be retried")
            }
            JobOutcome::Retried => tracing::debug!(id, module, kind, to, cause, "a job will be retried"),
            JobOutcome::Failed => {
                tracing::warn!(id, module, kind, to, cause, "a job has failed; see `rookery job list`")
            }
        }
    }
}

/// Waits until the change poll shows a job that is due within `POLL_MS`.
async fn until_job_is_near(store: &Store) {
    let is_near = |change_poll: &Polled| (1..=change_poll.now_ms + POLL_MS).contains(&change_poll.mark);
    store
        .until_watched(Watched::Jobs, Duration::from_millis(POLL_MS), is_near)
        .await;
}

async fn keep_up(context: Arc<NodeContext>) {
    let (store, keep_ms) = (context.store(), context.config().jobs.keep_failed.as_millis() as u64);
    loop {
        // After an error the next round makes up for this one.
        if let Ok(failed) = store.count_failed_jobs().await {
            context.metrics().jobs_failed.set(failed as i64);
            while failed > 0
                && store
                    .sweep_jobs(keep_ms, SWEPT_AT_ONCE)
                    .await
                    .is_ok_and(|swept| swept >= SWEPT_AT_ONCE.into())
            {}
        }
        beat::within(UPKEEP_EVERY).await;
    }
}

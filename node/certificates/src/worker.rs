//! Drives the schedule on one node: claims the job that is due, keeps the claim while the job runs, and stores its outcome.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rookery_base::beat;
use rookery_cluster::context::NodeContext;
use rookery_store::StoreError;
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::sleep;
use tracing::{debug, info, warn};

use crate::failure::Failure;
use crate::issued::Issued;
use crate::order::{Attempt, CLAIM_LOST};
use crate::schedule::{CLAIM_MS, Job, Outcome, Schedule, adopt};
use crate::state::State;
use crate::transport::Transport;
use crate::vault::Vault;

/// How often the cached state is checked for a job that is due. Polling needs no database statement, and still works if the clock jumps.
pub(crate) const LOOK_EVERY: Duration = beat::BEAT;

/// The timeout for a whole ACME job. Other nodes have to wait while a job runs.
const JOB_WITHIN: Duration = Duration::from_secs(600);

pub(crate) struct Worker {
    pub context: Arc<NodeContext>,
    pub vault: Vault,
    pub schedule: Schedule,
    /// The newest certificate that this node has seen for its subject. The database may not have it yet, or may have lost it.
    pub newest: Mutex<Option<Issued>>,
}

impl Worker {
    /// Runs ACME jobs as they become due, and never returns. `reload` changes when an operator asks for a retry.
    pub(crate) async fn run(&self, mut reload: watch::Receiver<u64>) {
        // A start asks for one too.
        let mut is_urged = true;
        loop {
            if let Err(error) = self.step(&mut is_urged).await {
                debug!(%error, "certificates wait for the store");
            }
            tokio::select! {
                () = beat::within(LOOK_EVERY) => {}
                Ok(()) = reload.changed() => is_urged = true,
            }
        }
    }

    /// Remembers a certificate if it is the newest, and returns the newest.
    pub(crate) fn remember(&self, issued: Option<&Issued>) -> Option<Issued> {
        let mut newest = self.newest.lock();
        if issued.is_some_and(|issued| issued.is_newer_than(newest.as_ref())) {
            *newest = issued.cloned();
        }
        newest.clone()
    }

    async fn step(&self, is_urged: &mut bool) -> Result<(), StoreError> {
        let Self { vault, schedule, .. } = self;
        let claim = rand::random();
        let change = |state: &mut State| {
            let stored = state.certificate(&schedule.subject);
            let lost = self.remember(stored).filter(|newest| newest.is_newer_than(stored));
            if let Some(lost) = &lost {
                adopt(state.entry_mut(&schedule.subject), lost, vault.now_ms());
            }
            if *is_urged {
                schedule.urge(state);
            }
            let job = schedule.begin(state, claim, vault.now_ms());
            (job.is_some() || lost.is_some() || *is_urged).then_some(job)
        };
        if change(&mut State::clone(&vault.known())).is_none() {
            return Ok(());
        }
        let job = vault.update(change).await?.flatten();
        *is_urged = false;
        if let Some(job) = job {
            self.work(job, claim).await;
        }
        Ok(())
    }

    async fn work(&self, job: Job, claim: u64) {
        let Self { vault, schedule, .. } = self;
        if let Job::Order(challenge) = job {
            info!(
                domains = schedule.subject.domains.join(", "),
                ?challenge,
                "ordering a certificate"
            );
        }
        let outcome = tokio::select! {
            outcome = self.attempt(job, claim) => outcome,
            () = self.keep(claim) => Err(Failure::new(CLAIM_LOST)),
            () = sleep(JOB_WITHIN) => Err(Failure::new("the authority has not finished within ten minutes")),
        };
        let outcome = outcome.unwrap_or_else(Outcome::Failed);
        match (&outcome, job) {
            (Outcome::Issued(issued), _) => {
                self.context.metrics().acme_certificates.inc();
                self.remember(Some(issued));
            }
            // Every node logs the reason, from the state.
            (Outcome::Failed(_), Job::Order(_)) => self.context.metrics().acme_failures.inc(),
            (Outcome::Failed(failure), Job::Rehearse(_)) => {
                info!(reason = failure.reason, "the authority's test service fails too")
            }
            (Outcome::Failed(failure), Job::Ask) => {
                warn!(reason = failure.reason, "the authority does not say when to renew")
            }
            (Outcome::Rehearsed(_), _) => info!("the authority's test service has validated the domains"),
            (Outcome::Advised { .. }, _) => {}
        }
        let finish = |state: &mut State| {
            (state.claim_mut(claim).is_some()).then(|| schedule.finish(state, job, &outcome, vault.now_ms()))
        };
        while vault.update(finish).await.is_err() {
            sleep(LOOK_EVERY).await;
        }
    }

    async fn attempt(&self, job: Job, claim: u64) -> Result<Outcome, Failure> {
        let config = self.context.config().tls.acme.clone();
        let answer_within = Duration::from_millis(self.schedule.answer_within_ms(&self.vault.known()));
        let transport = spawn_blocking(move || Transport::new(&config, answer_within))
            .await
            .unwrap_or_else(|error| Err(error.into()));
        let transport = transport.map_err(|error| Failure::new(format!("{error:#}")))?;
        let attempt = Attempt {
            context: &self.context,
            vault: &self.vault,
            subject: &self.schedule.subject,
            claim,
            job,
            transport,
        };
        attempt.run().await
    }

    /// Keeps extending the claim (the job's lease) until it is lost. If the database is unreachable, the job fails at its next write.
    async fn keep(&self, claim: u64) {
        let extend = |state: &mut State| {
            state
                .claim_mut(claim)
                .map(|claim| claim.until_ms = self.vault.now_ms() + CLAIM_MS)
        };
        loop {
            sleep(Duration::from_millis(CLAIM_MS / 4)).await;
            if let Ok(None) = self.vault.update(extend).await {
                return;
            }
        }
    }
}

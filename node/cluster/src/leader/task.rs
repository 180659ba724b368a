//! The driver of the election: sends its requests to the store, and lets the rest of the node know whether this node
//! leads.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rookery_base::beat;
use rookery_base::clock::boot_ms;
use rookery_boxed::boxed;
use rookery_protocol::NodeName;
use rookery_store::{LeaseRow, POLL_EVERY, StoreError, Watched};
use tokio::sync::Notify;

use super::{Candidacy, Effect, Input, LeaseState, Term};
use crate::context::NodeContext;
use crate::deference::{Deference, Holder};
use crate::member::LocalMember;

/// The name of the lease in the store.
const LEASE: &str = "leader";

/// The longest random delay that a candidate adds after another node's lease has ended.
const JITTER_MS_MAX: u64 = 500;

/// How often the leader deletes records of matches that ended more than `matches.records_for` ago. If that setting is shorter, it is the
/// interval instead, down to `SWEEP_SOONEST`.
const SWEEP_EVERY: Duration = Duration::from_secs(60);
const SWEEP_SOONEST: Duration = Duration::from_secs(1);
const SWEPT_AT_ONCE: u32 = 10_000;

/// The most snapshots of guest memory that one statement deletes. Each may be several MiB.
const IMAGES_SWEPT_AT_ONCE: u32 = 32;

/// How long the effects of a match are kept after its end.
const EFFECTS_FOR_MS: u64 = 10 * 60_000;

/// How long a node's row is kept in the table of node leases after its last renewal, if no live match refers to it.
const NODES_FOR_MS: u64 = 7 * 24 * 3_600_000;

/// Whether this node leads, and who does. Shared by everything that runs on the leader only.
pub struct Leader {
    context: Arc<NodeContext>,
    member: Arc<LocalMember>,
    candidacy: Mutex<Candidacy>,
    wake: Notify,
}

#[boxed]
impl Leader {
    pub fn start(context: &Arc<NodeContext>, member: &Arc<LocalMember>) -> Arc<Self> {
        let times = context.config().timing().leader;
        let jitter_ms = rand::random::<u64>() % JITTER_MS_MAX;
        let leader = Arc::new(Self {
            context: Arc::clone(context),
            member: Arc::clone(member),
            candidacy: Mutex::new(Candidacy::new(context.local().clone(), jitter_ms, times)),
            wake: Notify::new(),
        });
        context.spawn(Arc::clone(&leader).run());
        context.spawn(Arc::clone(&leader).follow_change_poll());
        context.spawn(Arc::clone(&leader).sweep());
        leader
    }

    /// The term in which this node leads at this moment. Check it before each duty, not once before several.
    pub fn term(&self) -> Option<Term> {
        self.candidacy().term(boot_ms())
    }

    /// The current leader, as far as this node knows.
    pub fn name(&self) -> Option<NodeName> {
        self.candidacy().leader(boot_ms()).cloned()
    }

    /// Releases the leadership, if this node has it, and never acquires it again, because the node drains or stops.
    /// Returns once another node can lead, or once the store fails to answer (then the lease expires by itself).
    pub async fn resign(&self) {
        let mut effects = Vec::new();
        self.candidacy().step(boot_ms(), Input::Resign, &mut effects);
        for effect in effects {
            if let Effect::Release { epoch } = effect {
                self.release(epoch).await;
            }
        }
    }

    fn candidacy(&self) -> parking_lot::MutexGuard<'_, Candidacy> {
        self.candidacy.lock()
    }

    async fn run(self: Arc<Self>) {
        let (mut deference, mut changes) = (Deference::default(), self.member.changes());
        loop {
            let eligible = self.is_eligible(&mut deference);
            let mut effects = Vec::new();
            let wake_ms = {
                let mut candidacy = self.candidacy();
                candidacy.step(boot_ms(), Input::Eligible(eligible), &mut effects);
                candidacy.step(boot_ms(), Input::Wake, &mut effects);
                candidacy.next_wake_ms()
            };
            for effect in effects {
                self.perform(effect);
            }
            let wait = Duration::from_millis(wake_ms.saturating_sub(boot_ms()));
            tokio::select! {
                () = changes.next() => {}
                // Deference to nearer nodes depends on the time.
                () = beat::next() => {}
                () = self.wake.notified() => {}
                () = tokio::time::sleep(wait) => {}
            }
        }
    }

    async fn follow_change_poll(self: Arc<Self>) {
        loop {
            if let Some(change_poll) = self.context.store().change_poll(Watched::Leases, POLL_EVERY).await {
                let (lease, mut effects) = (
                    change_poll.leases.get(LEASE).cloned().map_or_else(free_lease, lease),
                    Vec::new(),
                );
                self.candidacy()
                    .see(boot_ms(), change_poll.asked_ms, lease, &mut effects);
                effects.into_iter().for_each(|effect| self.perform(effect));
                self.wake.notify_one();
            }
        }
    }

    /// Acquires or renews the leader's lease. A renewal takes one statement, and an acquisition four.
    async fn acquire(&self) -> Result<LeaseRow, StoreError> {
        let (store, local) = (self.context.store(), self.context.local());
        let lasts_ms = self.context.config().timing().leader.lasts_ms;
        if self.term().is_some()
            && let Some(row) = store
                .renew_leases(&[LEASE.into()], local, lasts_ms)
                .await?
                .remove(LEASE)
        {
            return Ok(row);
        }
        store.acquire_lease(LEASE, local, lasts_ms).await
    }

    /// Sends each request in a task of its own, so that a slow answer does not keep this node from noticing that its
    /// lease is over.
    fn perform(self: &Arc<Self>, effect: Effect) {
        let leader = Arc::clone(self);
        self.context.spawn(async move {
            let store = leader.context.store();
            let (asked_ms, answer) = match effect {
                Effect::Acquire { asked_ms } => (asked_ms, leader.acquire().await.map(lease)),
                Effect::Look { asked_ms } => {
                    let row = store.read_lease(LEASE).await;
                    (asked_ms, row.map(|row| row.map_or_else(free_lease, lease)))
                }
                Effect::Release { epoch } => return leader.release(epoch).await,
            };
            leader.answered(asked_ms, answer);
        });
    }

    fn answered(self: &Arc<Self>, asked_ms: u64, answer: Result<LeaseState, StoreError>) {
        let lease = match answer {
            Ok(lease) => Some(lease),
            Err(error) => {
                let error = &error as &dyn std::error::Error;
                tracing::debug!(error, "the store did not say who leads");
                None
            }
        };
        let mut effects = Vec::new();
        let (before, after) = {
            let mut candidacy = self.candidacy();
            let now_ms = boot_ms();
            let before = candidacy.term(now_ms);
            candidacy.step(now_ms, Input::Answered { asked_ms, lease }, &mut effects);
            (before, candidacy.term(now_ms))
        };
        match (before, after) {
            (None, Some(term)) => tracing::info!(epoch = term.epoch, "this node leads"),
            (Some(term), None) => tracing::info!(epoch = term.epoch, "this node leads no more"),
            (Some(_), Some(_)) | (None, None) => {}
        }
        for effect in effects {
            self.perform(effect);
        }
        self.wake.notify_one();
    }

    async fn release(&self, epoch: u64) {
        match self
            .context
            .store()
            .release_lease(LEASE, self.context.local(), epoch)
            .await
        {
            Ok(_) => tracing::info!(epoch, "this node gave the leadership up"),
            Err(error) => {
                let error = &error as &dyn std::error::Error;
                tracing::debug!(error, "the leadership was not given up: it runs out by itself");
            }
        }
    }

    fn is_eligible(&self, deference: &mut Deference) -> bool {
        let leader = self.name();
        let holder = match &leader {
            Some(name) if *name == self.context.local().name => Holder::ThisNode,
            Some(name) => Holder::Other(name),
            None if *self.context.store().up().borrow() => Holder::Nobody,
            None => Holder::Unknown,
        };
        self.member.is_ready() && deference.may_hold(boot_ms(), &self.member.nearer_to_store(), holder)
    }

    /// Periodically deletes expired data from the database while this node leads. If two nodes do so at once, they only share the work.
    async fn sweep(self: Arc<Self>) {
        let records_for = self.context.config().matches.records_for;
        loop {
            tokio::time::sleep(records_for.clamp(SWEEP_SOONEST, SWEEP_EVERY)).await;
            while self.term().is_some() {
                match self.sweep_some(records_for.as_millis() as u64).await {
                    Ok(true) => tokio::time::sleep(SWEEP_SOONEST).await,
                    Ok(false) => break,
                    Err(error) => {
                        tracing::debug!(error = &error as &dyn std::error::Error, "old records were not swept");
                        break;
                    }
                }
            }
        }
    }

    /// Deletes one batch of expired data: old nodes and samples, effects and records of ended matches, idempotency keys of commits, and
    /// lines of the counters' ledger. Returns whether more is left.
    async fn sweep_some(&self, records_for_ms: u64) -> Result<bool, StoreError> {
        let store = self.context.store();
        let nodes = store.sweep_nodes(NODES_FOR_MS).await?;
        store.sweep_samples(SWEPT_AT_ONCE).await?;
        // First the effects: a record takes those of its match with it, and with millions of them would never be done in time.
        let effects = store
            .sweep_effects(EFFECTS_FOR_MS.min(records_for_ms), SWEPT_AT_ONCE)
            .await?;
        if effects == u64::from(SWEPT_AT_ONCE) {
            return Ok(true);
        }
        if store.sweep_images(IMAGES_SWEPT_AT_ONCE).await? == IMAGES_SWEPT_AT_ONCE as usize
            || store.sweep_journals().await?
        {
            return Ok(true);
        }
        let ledger_for_ms = self.context.config().backend.ledger_for.as_millis() as u64;
        let keys = store.sweep_commit_keys(SWEPT_AT_ONCE).await?;
        let lines = store.sweep_ledger(ledger_for_ms, SWEPT_AT_ONCE).await?;
        let records = store.sweep_matches(records_for_ms, SWEPT_AT_ONCE).await?;
        if nodes > 0 || records > 0 {
            tracing::debug!(records, nodes, "records of old matches and nodes were forgotten");
        }
        Ok(records == SWEPT_AT_ONCE as usize || keys.max(lines) == u64::from(SWEPT_AT_ONCE))
    }
}

fn lease(row: LeaseRow) -> LeaseState {
    let LeaseRow { holder, epoch, left_ms } = row;
    LeaseState { holder, epoch, left_ms }
}

fn free_lease() -> LeaseState {
    LeaseState {
        holder: None,
        epoch: 0,
        left_ms: 0,
    }
}

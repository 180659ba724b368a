//! Holds the leases of the queues whose matches this node forms, and tracks whether any tickets exist.
//!
//! Without tickets the queue workers sleep, and all of a node's leases are renewed in one statement, half as often. The node that accepts
//! the first ticket announces it, which wakes the workers. If the announcement is lost, the change poll (one shared statement a second)
//! shows the ticket within a second. The change poll also shows other nodes when a lease expires. A node leaves the leases to nodes with
//! lower latency to the database.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rookery_base::beat;
use rookery_base::clock::boot_ms;
use rookery_cluster::deference::{Deference, Holder};
use rookery_protocol::NodeName;
use rookery_store::{POLL_EVERY, Polled, StoreError, Watched};
use tokio::sync::Notify;
use tokio::time::sleep;

use super::{Matchmaker, Queue};

/// How often this node checks whether a lease is to be renewed, acquired or released, while there are tickets.
const CHECK_EVERY: Duration = Duration::from_millis(200);

/// The minimum time between two attempts to acquire a queue's lease. It is below the node's shared 900 ms timer, so that every firing of
/// that timer can make one.
const ASK_EVERY_MS: u64 = 800;

/// How long the queue workers stay awake after the last evidence of a ticket. It spans three change polls, so they are awake whenever any
/// node's latest poll has shown a ticket.
const AWAKE_FOR_MS: u64 = 3_000;

/// How often a node that forms matches sweeps the tickets of queues that no node serves any more.
const SWEEP_ALL_EVERY_MS: u64 = 60_000;

/// The state that the workers of all queues share: this node's queue leases, and whether there may be tickets.
#[derive(Debug, Default)]
pub(super) struct Formers(Mutex<State>, Notify);

#[derive(Debug, Default)]
struct State {
    /// The queue leases that this node holds, by lease name.
    held: BTreeMap<String, Held>,
    deference: BTreeMap<String, Deference>,
    /// The result of the latest change poll for tickets and leases. `None` if it failed.
    change_poll: Option<Polled>,
    awake_until_ms: u64,
    sweep_all_ms: Option<u64>,
}

#[derive(Debug, Clone, Copy)]
struct Held {
    epoch: u64,
    /// When the lease was requested. It is counted from then, so that it expires on this node before it expires in the database.
    asked_ms: u64,
}

impl Formers {
    /// Wakes the queue workers for `AWAKE_FOR_MS`, because there may be tickets.
    pub(super) fn wake(&self) {
        self.0.lock().awake_until_ms = boot_ms() + AWAKE_FOR_MS;
        self.1.notify_waiters();
    }

    /// Pauses a worker between passes: until the node's shared 900 ms timer next fires while there are no tickets, and for at most `every`
    /// once there may be some.
    pub(super) async fn rest(&self, every: Duration) {
        let woken = self.1.notified();
        if !self.is_awake() {
            tokio::select! {
                () = beat::next() => return,
                () = woken => {}
            }
        }
        beat::within(every).await;
    }

    pub(super) fn is_awake(&self) -> bool {
        boot_ms() < self.0.lock().awake_until_ms
    }

    /// Whether other nodes' queue workers may be asleep, so that a new ticket must be announced to wake them.
    pub(super) fn may_rest(&self) -> bool {
        self.0
            .lock()
            .change_poll
            .as_ref()
            .is_none_or(|change_poll| change_poll.mark == 0)
    }

    /// Claims the periodic sweep of tickets in queues that no node serves. Returns true for one caller every `SWEEP_ALL_EVERY_MS`.
    pub(super) fn take_sweep_of_all(&self) -> bool {
        let (mut state, now_ms) = (self.0.lock(), boot_ms());
        let due_ms = state.sweep_all_ms.get_or_insert(now_ms + SWEEP_ALL_EVERY_MS);
        let is_due = now_ms >= *due_ms;
        if is_due {
            *due_ms = now_ms + SWEEP_ALL_EVERY_MS;
        }
        is_due
    }
}

impl Matchmaker {
    /// Whether this node forms the queue's matches at this moment.
    pub(super) fn forms(&self, queue: &Queue) -> bool {
        let (held, times) = (
            self.formers.0.lock().held.get(&queue.lease()).copied(),
            self.timing().former,
        );
        held.is_some_and(|held| boot_ms() < held.asked_ms + times.lasts_ms - times.margin_ms) && self.member.is_ready()
    }

    /// Follows the database's change poll, and wakes the queue workers when it shows tickets or fails. Runs while the node has queues.
    pub(super) async fn follow_change_poll(self: Arc<Self>) {
        loop {
            let change_poll = self.context.store().change_poll(Watched::Tickets, POLL_EVERY).await;
            if change_poll.as_ref().is_none_or(|change_poll| change_poll.mark > 0) {
                self.formers.wake();
            }
            self.formers.0.lock().change_poll = change_poll;
        }
    }

    /// Acquires and renews the queues' leases while this node is ready, and releases them otherwise. Runs while the node has queues.
    pub(super) async fn keep_leases(self: Arc<Self>) {
        let (mut asked, mut away) = (BTreeMap::new(), false);
        let mut changes = self.member.changes();
        loop {
            let kept = match self.member.is_ready() {
                true => self.renew_and_acquire(&mut asked).await,
                false => self.release_leases_except(&BTreeSet::new()).await,
            };
            if let Err(error) = &kept
                && !away
            {
                let error = error as &dyn std::error::Error;
                tracing::warn!(error, "the leases of the queues wait for the store");
            }
            away = kept.is_err();
            let renewal = self.renewal_ms().map(|at_ms| at_ms.saturating_sub(boot_ms()));
            tokio::select! {
                () = self.formers.rest(CHECK_EVERY) => {}
                () = changes.next() => beat::within(CHECK_EVERY).await,
                () = sleep(Duration::from_millis(renewal.unwrap_or_default())), if renewal.is_some() && !away => {}
                () = sleep(CHECK_EVERY), if away => {}
            }
        }
    }

    /// Renews this node's queue leases, releases those it should not hold, and tries for free ones. `asked` has each one's last try.
    async fn renew_and_acquire(&self, asked: &mut BTreeMap<String, u64>) -> Result<(), StoreError> {
        let (store, local) = (self.context.store(), self.context.local());
        let nearer = self.member.nearer_to_store();
        let queues = self.all_queues();
        let wanted: BTreeSet<String> = queues.iter().map(|queue| queue.lease()).collect();
        asked.retain(|name, _| wanted.contains(name));
        self.formers.0.lock().deference.retain(|name, _| wanted.contains(name));
        self.release_leases_except(&wanted).await?;
        for queue in queues {
            // Within the loop, since acquiring many leases may take longer than one of them lasts.
            self.renew_leases().await?;
            let (name, asked_ms) = (queue.lease(), boot_ms());
            if !self.may_hold(&name, &nearer) {
                let held = self.formers.0.lock().held.remove(&name);
                if let Some(Held { epoch, .. }) = held {
                    tracing::info!(queue = queue.name, "the queue is left to a node nearer to the database");
                    store.release_lease(&name, local, epoch).await?;
                }
                continue;
            }
            let is_due = asked
                .get(&name)
                .is_none_or(|last_ms| asked_ms >= last_ms + ASK_EVERY_MS);
            if !is_due || !self.may_be_free(&name, asked_ms) {
                continue;
            }
            let lease = store.acquire_lease(&name, local, self.timing().former.lasts_ms).await?;
            asked.insert(name.clone(), asked_ms);
            if lease.is_held_by(local) {
                let epoch = lease.epoch;
                tracing::debug!(queue = queue.name, epoch, "this node forms the queue's matches");
                self.formers.0.lock().held.insert(name, Held { epoch, asked_ms });
            }
        }
        Ok(())
    }

    fn may_hold(&self, name: &str, nearer: &[NodeName]) -> bool {
        let State {
            held,
            deference,
            change_poll,
            ..
        } = &mut *self.formers.0.lock();
        let holder = match change_poll
            .as_ref()
            .map(|change_poll| change_poll.leases.get(name)?.holder.as_ref())
        {
            _ if held.contains_key(name) => Holder::ThisNode,
            Some(Some(holder)) => Holder::Other(&holder.name),
            Some(None) => Holder::Nobody,
            None => Holder::Unknown,
        };
        deference
            .entry(name.to_owned())
            .or_default()
            .may_hold(boot_ms(), nearer, holder)
    }

    /// Whether it is worth requesting a lease: this node does not hold it, and the last change poll does not show it as held by another.
    fn may_be_free(&self, name: &str, now_ms: u64) -> bool {
        let state = self.formers.0.lock();
        let is_taken = state.change_poll.as_ref().is_some_and(|change_poll| {
            change_poll.leases.get(name).is_some_and(|lease| {
                let is_others = (lease.holder.as_ref()).is_some_and(|holder| holder.name != self.context.local().name);
                // A longer one is from before the database's clock was set back.
                is_others
                    && now_ms < change_poll.asked_ms + lease.left_ms
                    && lease.left_ms <= self.timing().former.lasts_ms
            })
        });
        !is_taken && !state.held.contains_key(name)
    }

    /// When the first lease of this node is to be renewed.
    fn renewal_ms(&self) -> Option<u64> {
        // No player waits if the lease of an empty queue lapses.
        let every_ms = self.timing().former.renew_every_ms * if self.formers.is_awake() { 1 } else { 2 };
        let held = &self.formers.0.lock().held;
        held.values().map(|held| held.asked_ms + every_ms).min()
    }

    /// Renews all leases of this node when the first one is due.
    async fn renew_leases(&self) -> Result<(), StoreError> {
        let (times, asked_ms) = (self.timing().former, boot_ms());
        if self.renewal_ms().is_none_or(|at_ms| asked_ms < at_ms) {
            return Ok(());
        }
        let names: Vec<String> = self.formers.0.lock().held.keys().cloned().collect();
        let (store, local) = (self.context.store(), self.context.local());
        let renewed = store.renew_leases(&names, local, times.lasts_ms).await?.into_iter();
        let held = renewed.map(|(name, lease)| (name, lease.epoch));
        self.formers.0.lock().held = held.map(|(name, epoch)| (name, Held { epoch, asked_ms })).collect();
        Ok(())
    }

    /// Releases leases early, so that another node continues at once.
    async fn release_leases_except(&self, kept: &BTreeSet<String>) -> Result<(), StoreError> {
        let held: Vec<_> = (self
            .formers
            .0
            .lock()
            .held
            .extract_if(.., |name, _| !kept.contains(name)))
        .collect();
        for (name, Held { epoch, .. }) in held {
            (self.context.store().release_lease(&name, self.context.local(), epoch)).await?;
        }
        Ok(())
    }
}

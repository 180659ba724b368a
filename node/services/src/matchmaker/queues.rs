//! Keeps the matchmaker's queues in step with the game's settings, and starts and stops the tasks that serve them.
//!
//! Each name has one worker, which outlives changes of its queue, and its removal until the tickets have ended (`closing`). The tasks that
//! all queues share run only while there is a worker, so a node without queues does nothing for the matchmaker.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rookery_config::GameSettings;
use rookery_gossip::Membership;
use rookery_protocol::client::QueueRequest;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_session::listener::Listener;
use tokio::sync::watch;

use super::notifications::Notifications;
use super::{GROUP, Matchmaker, Queue, vacancies};

/// The queues of this node.
#[derive(Default)]
pub(super) struct Queues {
    /// The settings that `by_name` was made from.
    settings: Arc<GameSettings>,
    by_name: BTreeMap<String, Arc<Queue>>,
    /// The queue names that have a worker task: all current queues, and those that were just removed.
    workers: BTreeSet<String>,
    shared: Option<SharedTasks>,
}

/// The tasks that all queues share. They stop when this is dropped.
struct SharedTasks {
    alive: watch::Sender<()>,
    /// This node's memberships in the broadcast groups for tickets and backfill. If the mesh refuses the tickets group, changes are found
    /// by reading the rows periodically.
    _groups: Vec<Membership>,
}

impl SharedTasks {
    fn spawn(&self, matchmaker: &Matchmaker, task: impl Future<Output = ()> + Send + 'static) {
        let (mut alive, task) = (self.alive.subscribe(), Box::pin(task));
        matchmaker.context.spawn(async move {
            tokio::select! {
                _ = alive.changed() => {}
                () = task => {}
            }
        });
    }
}

impl Matchmaker {
    pub(super) fn queue(&self, name: &str) -> Option<Arc<Queue>> {
        self.queues.lock().by_name.get(name).cloned()
    }

    /// Whether a queue was neither changed nor removed since it was looked up.
    pub(super) fn is_current(&self, queue: &Arc<Queue>) -> bool {
        self.queue(&queue.name)
            .is_some_and(|current| Arc::ptr_eq(&current, queue))
    }

    pub(super) fn all_queues(&self) -> Vec<Arc<Queue>> {
        self.queues.lock().by_name.values().cloned().collect()
    }

    /// Whether the matchmaker is active on this node, and so tracks its players' tickets.
    pub(super) fn is_serving(&self) -> bool {
        self.queues.lock().shared.is_some()
    }

    /// Checks that a `queue.join` names an existing queue. If unknown, first catches up with the active game release, which may add it.
    pub(crate) async fn check_queue(self: &Arc<Self>, request: &QueueRequest) -> Result<(), Refusal> {
        let QueueRequest::Join { queue, .. } = request else {
            return Ok(());
        };
        self.apply_settings();
        if self.queue(queue).is_none() && !self.catch_up().await {
            return Err(Refusal::new(ErrorCode::Unavailable, "the queues cannot be read now"));
        }
        self.queue(queue).map(drop).ok_or_else(|| unknown(queue))
    }

    /// Loads the queues of the currently active game release. Returns false if the database did not answer.
    pub(super) async fn catch_up(self: &Arc<Self>) -> bool {
        let is_current = self.context.catch_up_game_settings().await;
        self.apply_settings();
        is_current
    }

    /// Updates the queues whenever the game's settings change. Runs until the node stops.
    pub(super) async fn follow_settings(self: Arc<Self>) {
        let mut settings = self.context.watch_game_settings();
        settings.mark_changed();
        while settings.changed().await.is_ok() {
            self.apply_settings();
        }
    }

    /// Adds, replaces and removes queues as the settings in force have them. An unchanged queue keeps its identity.
    pub(super) fn apply_settings(self: &Arc<Self>) {
        let queues = &mut *self.queues.lock();
        let settings = self.context.game_settings();
        if Arc::ptr_eq(&settings, &queues.settings) {
            return;
        }
        for (name, _) in (queues.by_name).extract_if(.., |name, _| !settings.queues.contains_key(name)) {
            self.context.metrics().forget_queue(&name);
        }
        for (name, rules) in &settings.queues {
            if queues.settings.queues.get(name) != Some(rules) {
                let queue = Queue::of(&self.context, name, rules);
                queues.by_name.insert(name.clone(), Arc::new(queue));
            }
            queues.shared.get_or_insert_with(|| self.start_shared());
            if queues.workers.insert(name.clone()) {
                self.context.spawn(Arc::clone(self).work_for(name.clone()));
            }
        }
        queues.settings = settings;
    }

    /// The worker task of one queue name. It serves the queue across changes, and expires its tickets once it is removed.
    async fn work_for(self: Arc<Self>, name: String) {
        loop {
            while let Some(queue) = self.queue(&name) {
                self.serve_queue(queue).await;
            }
            if self.close_queue(&name).await && self.retire_worker(&name) {
                return;
            }
        }
    }

    /// Unregisters the worker of a removed queue. Returns false if the queue has been added again.
    fn retire_worker(&self, name: &str) -> bool {
        let mut queues = self.queues.lock();
        if queues.by_name.contains_key(name) {
            return false;
        }
        queues.workers.remove(name);
        if queues.workers.is_empty() {
            queues.shared = None;
            *self.notifications() = Notifications::default();
            self.context.metrics().backfill_seats.set(0);
            tracing::info!("the matchmaker rests: there is no queue any more");
        }
        true
    }

    /// Starts the tasks that all queues share. The caller holds the lock on the queues, so a session that opens or closes meanwhile waits
    /// in [`Self::is_serving`] and is not missed.
    fn start_shared(self: &Arc<Self>) -> SharedTasks {
        let join = |group: &str| {
            let joined = self.context.cluster().join(group);
            joined.inspect_err(|error| tracing::warn!(%error, group, "news of queues will be missed or noticed late"))
        };
        let shared = SharedTasks {
            alive: watch::Sender::new(()),
            _groups: [GROUP, vacancies::GROUP].into_iter().flat_map(join).collect(),
        };
        let (sessions, mut notifications) = (self.sessions.all(), Notifications::default());
        for session in &sessions {
            notifications.opened(session.player(), session.id());
        }
        *self.notifications() = notifications;
        // Their parties may have joined the queue through a node that had it sooner.
        self.changes.add(sessions.iter().map(|session| session.player()));
        shared.spawn(self, Arc::clone(self).follow_change_poll());
        shared.spawn(self, Arc::clone(self).keep_leases());
        shared.spawn(self, Arc::clone(self).watch());
        shared.spawn(self, Arc::clone(self).announce_vacancies());
        shared
    }
}

pub(super) fn unknown(queue: &str) -> Refusal {
    Refusal::new(ErrorCode::QueueUnknown, format!("no queue is called {queue}"))
}

//! Reads the inboxes of the players here and pushes what is new, announces what this node's commits have changed, and deletes what is old.
//! No rules here.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use rookery_base::beat;
use rookery_cluster::retry;
use rookery_cluster::turns::Turns;
use rookery_protocol::client::{NotificationMessage, RelationMessage, ServerMessage};
use rookery_protocol::{PlayerId, SessionId};
use rookery_session::listener::Listener;
use rookery_store::{StoreError, Unsent};
use tokio::sync::broadcast::error::RecvError;
use tokio::time::{Instant, sleep, sleep_until};

use super::Social;
use super::deliveries::{AccessCheck, Skipped};

/// The most players whose inboxes are read in one batch.
const PLAYERS_MAX: usize = 1_000;

/// The minimum time between two reads of inboxes. On a quiet node a change is read at once, and on a busy one many share a query.
const READ_EVERY: Duration = Duration::from_millis(20);

/// The delay before retrying a failed read of inboxes.
const READ_AGAIN: Duration = Duration::from_millis(250);

/// How often all inboxes are read, in case an announcement was lost. With more than 25,000 players one round takes longer than this.
const COMPARE_EVERY: Duration = Duration::from_secs(5);
const COMPARE_ON_AFTER: Duration = Duration::from_millis(200);

/// The interval between sweeps that delete old notifications and relations.
const SWEEP_EVERY: Duration = Duration::from_secs(30);
const SWEEP_ON_AFTER: Duration = Duration::from_millis(100);

/// The most frames queued for a session's socket before its notifications are postponed, so that they cannot make it a slow consumer.
const WAITING_MAX: usize = 64;

pub(super) fn start(social: &Arc<Social>) {
    let context = &social.parts.context;
    context.spawn(Arc::clone(social).read());
    context.spawn(Arc::clone(social).compare());
    context.spawn(Arc::clone(social).sweep());
    context.spawn(Arc::clone(social).keep_numbers());
    let (social, mut news) = (Arc::clone(social), context.store().news());
    context.spawn(async move {
        loop {
            match news.recv().await {
                Ok(news) => {
                    social.parts.context.metrics().notifications.inc_by(news.notifications);
                    social.announce(&news.social);
                }
                // The nodes find what was missed when they compare.
                Err(RecvError::Lagged(_)) => {}
                Err(RecvError::Closed) => return,
            }
        }
    });
}

impl Social {
    async fn read(self: Arc<Self>) {
        loop {
            self.changes.changed().await;
            let next = Instant::now() + READ_EVERY;
            let players = self.changes.take(PLAYERS_MAX);
            if players.is_empty() {
                continue;
            }
            match self.deliver(&players).await {
                Ok(()) => {}
                Err(error) if error.is_lasting() => self.deliver_singly(&players).await,
                Err(error) => {
                    tracing::debug!(
                        error = &error as &dyn std::error::Error,
                        "the store is away: inboxes were not read"
                    );
                    self.reread(players);
                    sleep(READ_AGAIN).await;
                }
            }
            sleep_until(next).await;
        }
    }

    /// Schedules another read of these players' inboxes, for those who still have a session on this node.
    fn reread(&self, players: Vec<PlayerId>) {
        let deliveries = self.deliveries.lock();
        self.changes
            .add(players.into_iter().filter(|player| deliveries.is_here(*player)));
    }

    /// Reads and delivers each player's inbox separately, after a batch failed because one player's row cannot be read.
    async fn deliver_singly(&self, players: &[PlayerId]) {
        for player in players {
            if let Err(error) = self.deliver(&[*player]).await {
                tracing::warn!(%player, error = &error as &dyn std::error::Error, "the inbox of a player cannot be read");
            }
        }
    }

    /// Reads these players' inboxes and delivers what is new. If nothing is new, this takes one query.
    async fn deliver(&self, players: &[PlayerId]) -> Result<(), StoreError> {
        let context = &self.parts.context;
        let inboxes = context.store().read_inboxes(players).await?;
        let searches = self.deliveries.lock().searches(context.now_ms(), players, &inboxes);
        let notifications = context.store().first_notifications(&searches.notifications).await?;
        let changes = context.store().first_relation_changes(&searches.changes).await?;
        let skipped = Skipped::of(&searches, &inboxes, &notifications, &changes);
        let plan = self
            .deliveries
            .lock()
            .plan(players, &inboxes, &skipped, |session| self.is_busy(session));
        self.check_access(&plan.access).await?;
        self.push_changes(&plan.changes).await?;
        self.push_notifications(&plan.notifications).await?;
        self.reread(plan.again);
        Ok(())
    }

    fn is_busy(&self, session: SessionId) -> bool {
        let session = self.parts.sessions.get(session);
        session.is_some_and(|session| session.outbox().waiting() > WAITING_MAX)
    }

    /// Reads these players' blocks and passes them to presence, and has their group channels and parties rechecked.
    async fn check_access(&self, checks: &[AccessCheck]) -> Result<(), StoreError> {
        let concerned = checks.iter().filter(|check| check.access > 0);
        let concerned: Vec<PlayerId> = concerned.map(|check| check.player).collect();
        let mut apart: BTreeMap<PlayerId, BTreeSet<PlayerId>> = BTreeMap::new();
        for (player, other) in self.parts.context.store().kept_apart(&concerned).await? {
            apart.entry(player).or_default().insert(other);
        }
        self.parts.chat.check_groups_of(&concerned);
        self.parts.parties.reread(&apart.keys().copied().collect::<Vec<_>>());
        // Under the lock, so that no block is announced in between.
        let mut deliveries = self.deliveries.lock();
        let current = checks.iter().filter(|check| deliveries.take_access(**check));
        let sets = current.map(|check| (check.player, apart.remove(&check.player).unwrap_or_default()));
        self.parts.presence.set_apart(sets.collect());
        Ok(())
    }

    async fn push_changes(&self, ranges: &[Unsent]) -> Result<(), StoreError> {
        let mut read = by_player(self.parts.context.store().relation_changes(ranges).await?);
        for range in ranges {
            let sessions = self.deliveries.lock().take_changes(*range);
            for change in read.remove(&range.player).unwrap_or_default() {
                let relation = change.relation;
                let message = ServerMessage::Relation(RelationMessage::Changed { relation });
                let mut others = sessions.iter().filter(|session| Some(**session) != change.answered);
                let pushed = self.push(&mut others, &message);
                self.parts.context.metrics().relation_pushes.inc_by(pushed);
            }
        }
        Ok(())
    }

    async fn push_notifications(&self, ranges: &[Unsent]) -> Result<(), StoreError> {
        let mut read = by_player(self.parts.context.store().unsent_notifications(ranges).await?);
        for range in ranges {
            let due = self
                .deliveries
                .lock()
                .take_notifications(*range, |session| self.is_busy(session));
            for notification in read.remove(&range.player).unwrap_or_default() {
                let number = notification.number;
                let message = ServerMessage::Notification(NotificationMessage::Received { notification });
                let lacking = due.iter().filter(|(_, above)| *above < number);
                let pushed = self.push(&mut lacking.map(|(session, _)| session), &message);
                self.parts.context.metrics().notification_pushes.inc_by(pushed);
            }
        }
        Ok(())
    }

    /// Pushes a message to those of these sessions that are still open, and returns how many they are.
    fn push(&self, sessions: &mut dyn Iterator<Item = &SessionId>, message: &ServerMessage) -> u64 {
        let mut pushed = 0;
        for session in sessions.filter_map(|session| self.parts.sessions.get(*session)) {
            session.send(None, message);
            pushed += 1;
        }
        pushed
    }

    async fn compare(self: Arc<Self>) {
        loop {
            let (next, mut after) = (beat::within(COMPARE_EVERY), None);
            loop {
                let players = self.deliveries.lock().players_after(after, PLAYERS_MAX);
                let Some(last) = players.last() else { break };
                after = Some(*last);
                self.changes.add(players);
                sleep(COMPARE_ON_AFTER).await;
            }
            next.await;
        }
    }

    /// After the database has lost writes, raises the inboxes' counters so that lost numbers are not reused. Nodes and clients would drop
    /// such notifications as duplicates.
    async fn keep_numbers(self: Arc<Self>) {
        let store = self.parts.context.store();
        let mut losses = store.losses();
        while losses.changed().await.is_ok() {
            let sent = self.deliveries.lock().doubt_all();
            for sent in sent.chunks(PLAYERS_MAX) {
                let raise = || store.raise_inboxes(sent.iter().copied().collect());
                if let Err(error) = retry::until_answered(raise, |_| {}).await {
                    tracing::error!(
                        error = &error as &dyn std::error::Error,
                        "inboxes may use numbers again"
                    );
                }
            }
        }
    }

    /// Periodically deletes old notifications and relations. Nodes take turns, and one that finds more continues after a short pause.
    async fn sweep(self: Arc<Self>) {
        let (mut pause, mut turns) = (SWEEP_EVERY, Turns::new(SWEEP_EVERY));
        loop {
            sleep(pause).await;
            if pause == SWEEP_EVERY && !turns.take(&self.parts.context) {
                continue;
            }
            pause = match self.sweep_once().await {
                Ok(true) => SWEEP_ON_AFTER,
                Ok(false) => SWEEP_EVERY,
                Err(error) => {
                    tracing::debug!(
                        error = &error as &dyn std::error::Error,
                        "relations and inboxes were not swept"
                    );
                    SWEEP_EVERY
                }
            };
        }
    }

    /// Deletes one batch of old notifications, relations and expired invitations. Returns whether more may be left.
    async fn sweep_once(&self) -> Result<bool, StoreError> {
        let (store, config) = (self.parts.context.store(), &self.parts.context.config().social);
        let has_inboxes = store.sweep_inboxes(config.notifications_for.as_millis() as u64).await?;
        let has_relations = store.sweep_relations().await?;
        let expired = store.expire_invitations().await?;
        self.announce(&expired);
        Ok(has_inboxes || has_relations || !expired.players.is_empty())
    }
}

fn by_player<T>(rows: Vec<(PlayerId, T)>) -> BTreeMap<PlayerId, Vec<T>> {
    let mut grouped: BTreeMap<PlayerId, Vec<T>> = BTreeMap::new();
    for (player, row) in rows {
        grouped.entry(player).or_default().push(row);
    }
    grouped
}

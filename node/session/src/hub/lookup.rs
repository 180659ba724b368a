//! Finds a match's new owner, after the previous one reported that it no longer has the match, or died.

use std::sync::Arc;
use std::time::{Duration, Instant};

use rookery_base::backoff::{self, Backoff};
use rookery_cluster::retry;
use rookery_hosting::locate::{Located, Owner};
use rookery_hosting::modules::Purpose;
use rookery_hosting::searches::Searches;
use rookery_protocol::client::LastCommits;
use rookery_protocol::peer::{MatchHead, Over};
use rookery_protocol::{Digest, MatchId, NodeLife};
use rookery_store::{Configuration, MatchStatus, StoreError};
use tokio::sync::mpsc;

use super::{Hub, LOOKUPS_MAX};
use crate::SharedLink;
use crate::link::{HOLD_MS, Route, Uplink};

/// The initial pause between two lookups of a match that is not on the node that the database names. The next owner announces itself to
/// every node, so a long pause delays nobody.
const LOOK_AGAIN: Duration = Duration::from_millis(250);
const LOOK_AGAIN_AT_LATEST: Duration = Duration::from_secs(2);

/// How long after a node's death its matches that have a backup are not looked up, because the backup announces them itself. Earlier
/// lookups would compete with the backup for the database, and would send all waiting inputs to a node that cannot take them yet.
const ANNOUNCED_WITHIN: Duration = Duration::from_secs(3);

/// The most match rows that are read in one statement.
const ROWS_AT_ONCE: usize = 512;

/// The most lookups that run at once. Each reads the store every two seconds, and more often at first.
const LOOKUPS_AT_ONCE: usize = 256;

impl Hub {
    /// Handles a node's death, as this node sees it. `life` is the run that has ended; the node may have restarted. Seats, routes and
    /// subscriptions that are dropped here are restored by the node's next connection.
    ///
    /// Database writes are final, so they are made only once the database confirms the death. The node's matches are then marked lost,
    /// except those that are taken over, and those that it had not started are reassigned.
    pub fn node_gone(self: &Arc<Self>, life: NodeLife) {
        self.matches().executor().gateway_gone(&life.name, life.generation);
        self.matches().replicator().node_gone(life.clone());
        self.parts.mail.node_gone(&life);
        self.services().node_gone(&life);
        let (hub, dead) = (Arc::clone(self), life.clone());
        self.context().spawn(async move { hub.lose_matches_of(&dead).await });
        let hub = Arc::clone(self);
        self.context().spawn(async move {
            hub.locate_unless_backed_up(&life).await;
            tokio::time::sleep(ANNOUNCED_WITHIN).await;
            for link in hub.links_of(&life) {
                let match_id = link.lock().match_id();
                hub.locate(match_id);
            }
        });
    }

    async fn locate_unless_backed_up(&self, life: &NodeLife) {
        for links in self.links_of(life).chunks(ROWS_AT_ONCE) {
            let ids: Vec<MatchId> = links.iter().map(|link| link.lock().match_id()).collect();
            // The lookups deal with a store that does not answer.
            let rows = self.context().store().read_matches(&ids).await.unwrap_or_default();
            for (link, match_id) in links.iter().zip(ids) {
                let is_backed_up = rows.get(&match_id).is_some_and(|row| {
                    let Configuration { owner, backup, .. } = &row.configuration;
                    row.status.is_live() && row.is_replicated() && (backup.is_some() || owner != life)
                });
                let mut link = link.lock();
                if link.is_owned_by(&life.name, life.generation) {
                    match is_backed_up {
                        true => link.notify_paused("owner"),
                        false => self.locate(match_id),
                    }
                }
            }
        }
    }

    /// Marks the matches of a dead node as lost in the store, unless the node turns out to be alive.
    async fn lose_matches_of(&self, life: &NodeLife) {
        let mut is_reported = false;
        let on_error = |error: &StoreError| {
            if !std::mem::replace(&mut is_reported, true) {
                let error = error as &dyn std::error::Error;
                tracing::warn!(node = %life.name, error, "the store is away: the dead node's matches wait");
            }
            self.links_of(life)
                .iter()
                .for_each(|link| link.lock().notify_paused(self.waits_for()));
        };
        self.matches().write_off(life, on_error).await;
    }

    /// The reason that players are given for a paused match after a database request has failed: `store` if the database is down, otherwise
    /// `owner`. A database that is merely busy is not blamed.
    fn waits_for(&self) -> &'static str {
        if *self.context().store().up().borrow() {
            "owner"
        } else {
            "store"
        }
    }

    fn links_of(&self, life: &NodeLife) -> Vec<SharedLink> {
        let mut links = self.all_links();
        links.retain(|link| link.lock().is_owned_by(&life.name, life.generation));
        links
    }

    /// Runs the lookups, one at a time for each match.
    pub(super) async fn look_up(self: Arc<Self>, mut requests: mpsc::Receiver<MatchId>) {
        let mut lookups: tokio::task::JoinSet<MatchId> = tokio::task::JoinSet::new();
        let mut searches = Searches::new(LOOKUPS_MAX);
        loop {
            tokio::select! {
                Some(match_id) = requests.recv(), if lookups.len() < LOOKUPS_AT_ONCE => {
                    if let Some(wait_ms) = searches.seek(self.context().now_ms(), match_id, match_id, rand::random()) {
                        let hub = Arc::clone(&self);
                        lookups.spawn(async move {
                            tokio::time::sleep(Duration::from_millis(wait_ms)).await;
                            hub.find(match_id).await;
                            match_id
                        });
                    }
                }
                Some(found) = lookups.join_next() => match found {
                    Ok(match_id) => {
                        searches.ended(self.context().now_ms(), match_id);
                        // The owner that was found may have answered already that it does not have the match.
                        let is_unresolved = |link: &SharedLink| {
                            let link = link.lock();
                            !link.is_over() && !link.is_idle() && matches!(link.route(), Route::Locating { .. })
                        };
                        if self.link(match_id).is_some_and(|link| is_unresolved(&link)) {
                            self.locate(match_id);
                        }
                    }
                    Err(error) => tracing::error!(%error, "a look-up ended early"),
                },
            }
        }
    }

    /// Finds the owner of a match, or how the match ended, and tells its link. Returns when the link has an answer or
    /// needs none, or the match is parked.
    async fn find(self: Arc<Self>, match_id: MatchId) {
        let began = Instant::now();
        let (mut is_notified, mut is_warned, mut is_second) = (false, false, false);
        let mut look_again = Backoff::new(LOOK_AGAIN, LOOK_AGAIN_AT_LATEST);
        let mut read_again = backoff::STORE;
        let stale = self.link(match_id).map_or(0, |link| link.lock().route().epoch());
        loop {
            let located = retry::until_answered(
                || self.locate_for_link(match_id),
                |_| self.notify_paused(match_id, self.waits_for()),
            );
            let (link, newest, located) = match located.await {
                Ok(Some(located)) => located,
                Ok(None) => return,
                Err(error) => {
                    if !std::mem::replace(&mut is_notified, true) {
                        let error = &error as &dyn std::error::Error;
                        tracing::error!(target = %match_id, error, "the row of a match cannot be read: its players wait for nothing");
                        self.notify_paused(match_id, "store");
                    }
                    // An operator may repair the row.
                    read_again.pause().await;
                    continue;
                }
            };
            read_again.reset();
            // The next owner has announced itself meanwhile, and everything was resent to it.
            if matches!(link.lock().route(), Route::Known { owner, epoch } if *epoch > stale && self.member().is_member(owner))
            {
                return;
            }
            let row = match located {
                Located::Known(owner) => {
                    let Owner {
                        node,
                        epoch,
                        incarnation,
                    } = owner;
                    return link
                        .lock()
                        .located(self.context().now_ms(), node, epoch, incarnation, &*self);
                }
                Located::Stored(row) => *row,
                Located::Nowhere => return link.lock().not_found(),
            };
            match row.status {
                MatchStatus::Ended => {
                    self.describe(&link, row.digest).await;
                    let over = Over::Ended {
                        result: row.outcome.unwrap_or_default(),
                        commits: row.commit_refused.map(|_| LastCommits::Refused),
                    };
                    return link.lock().end_by_row(&over, Some(&row.configuration.owner));
                }
                MatchStatus::Failed => {
                    let over = Over::Failed {
                        reason: row.reason.unwrap_or_default(),
                    };
                    return link.lock().end_by_row(&over, Some(&row.configuration.owner));
                }
                MatchStatus::Lost => return link.lock().end_without_owner(&Over::Lost),
                MatchStatus::Starting => {}
                // It may stay parked for hours, so the next look queues behind those of other matches.
                MatchStatus::Running if row.is_parked() || row.is_sleeping() => {
                    return link.lock().parked(row.configuration.epoch);
                }
                MatchStatus::Running => {
                    let (may_return, incarnation) = (row.is_leased() || row.is_saved(), row.incarnation);
                    let Configuration { epoch, owner, backup } = row.configuration;
                    let is_gone = self.member().is_gone(&owner);
                    // Such a match is lost as soon as its owner has missed its renewals, and its players need to hear only that.
                    let is_doomed = is_gone && !may_return && backup.is_none() && self.member().trusts_view();
                    let verdict_within = Duration::from_millis(self.context().config().timing().stopped_after_ms());
                    if is_doomed && began.elapsed() < verdict_within {
                        while !self.member().may_have_stopped(&owner) && began.elapsed() < verdict_within {
                            tokio::time::sleep(LOOK_AGAIN).await;
                        }
                        look_again.reset();
                    } else if !self.member().is_member(&owner) && (is_gone || is_second) {
                        link.lock().notify_paused(self.waits_for());
                    }
                    if !is_gone && (epoch > newest || is_second) {
                        let is_member = self.member().is_member(&owner);
                        link.lock()
                            .located(self.context().now_ms(), owner, epoch, incarnation, &*self);
                        // An unknown node may be new. But if it was forgotten, no verdict on it starts another lookup.
                        if is_member {
                            return;
                        }
                    }
                }
            }
            look_again.pause().await;
            is_second = true;
            if !is_warned && began.elapsed() > Duration::from_millis(HOLD_MS) {
                is_warned = true;
                tracing::warn!(target = %match_id, "a match is not where the store says it is");
            }
        }
    }

    /// Makes one attempt to locate a match that is no longer where its link expected it. Returns the link, the last epoch that the link
    /// knew, and what was found. `None` if the link is gone or idle, or the match is over.
    async fn locate_for_link(&self, match_id: MatchId) -> Result<Option<(SharedLink, u64, Located)>, StoreError> {
        let Some(link) = self.link(match_id) else {
            return Ok(None);
        };
        let (newest, is_over) = {
            let link = link.lock();
            (link.route().epoch(), link.is_over() || link.is_idle())
        };
        if is_over {
            return Ok(None);
        }
        let located = self.matches().locate(match_id, Some(newest)).await?;
        Ok(Some((link, newest, located)))
    }

    fn notify_paused(&self, match_id: MatchId, why: &str) {
        if let Some(link) = self.link(match_id) {
            link.lock().notify_paused(why);
        }
    }

    /// Gives a link its match's module and codec if it lacks them. This happens when a session followed a transferred player to a match
    /// that is over, whose result must still be encoded with the match's codec.
    async fn describe(&self, link: &SharedLink, digest: Digest) {
        if link.lock().is_known() {
            return;
        }
        if let Ok(module) = self.matches().modules().load(digest, Purpose::RunningMatch).await {
            let manifest = module.manifest();
            let head = MatchHead {
                module: manifest.name.clone(),
                codec: manifest.codec,
                tick_hz: manifest.tick_hz,
                synced: module.schema().is_some(),
                public: false,
                keeps_seats: manifest.has_lasting_seats(),
            };
            link.lock().describe(head);
        }
    }
}

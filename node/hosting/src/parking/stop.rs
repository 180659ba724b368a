//! Suspends the matches of a stopping node, and parks as many as time allows. The others continue from their backups or saves, or are ended
//! with a final call to their match logic.
//!
//! Invariant: a match that may have been parked is never ended here, since it would resume after its final call.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use rookery_base::backoff::Backoff;
use rookery_base::metrics::ParkingOutcome;
use rookery_boxed::boxed;
use rookery_cluster::retry;
use rookery_executor::executor::{Listing, SuspendedMatch};
use rookery_executor::room::NOT_PARKED;
use rookery_gossip::MemberState;
use rookery_protocol::MatchId;
use rookery_store::{Configuration, Parking, StoreError};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout_at};

use super::image;
use super::queue::{BATCHES_MAX, is_full};
use crate::losses::Tally;
use crate::matches::Matches;
use crate::moving::ready_life;
use crate::takeover::{hand_back, last_saves};

/// Caps the time reserved at the end of a node's stop for writes in flight and for matches' final calls. The reserve is a quarter of the
/// available time, up to this.
const RESERVE_MAX: Duration = Duration::from_millis(2_500);

/// How many batches of parked matches are sent to the database at once. The rest queue here and not in the database layer, so that it is
/// known which were never sent.
const SENT_AT_ONCE: usize = 2;

/// The size of the largest match that can be parked. SQLite and PostgreSQL both refuse a value of 1 GB.
const IMAGE_BYTES_MAX: u64 = 512 << 20;

/// How long a stopping node waits for matches that are being moved to it, but at most half of the time that it has. Their senders may not
/// know yet that it is stopping.
const ARRIVALS_WITHIN: Duration = Duration::from_secs(10);
const LOOK_EVERY: Duration = Duration::from_millis(50);

const RETRY: Backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(1));
const PROGRESS_EVERY: Duration = Duration::from_secs(2);

/// A suspended match, with its id and the number of people in it.
type Taken = (MatchId, u32, Box<SuspendedMatch>);

/// The outcome of the attempt to park one match.
enum Written {
    Parked {
        epoch: u64,
    },
    /// The match was not parked because its row has changed: it has a new backup or a new owner.
    Outdated,
    Refused,
}

/// The state of a node's shutdown, during which its matches are parked or ended.
pub struct Stop {
    matches: Arc<Matches>,
    tally: Arc<Tally>,
    parks: bool,
    /// Whether parking waits through a database outage. Only a drain does.
    is_patient: bool,
    deadline: Instant,
    /// The deadline for starting writes of parked matches.
    writes_until: Instant,
    parked: u64,
    /// Matches that may or may not be parked, because the database has not answered their write.
    in_doubt: BTreeSet<MatchId>,
    /// Matches that cannot be parked, because their module can neither be snapshotted nor save its state.
    stateless: BTreeSet<MatchId>,
    /// Matches that were not parked because they are too large or the database did not accept them.
    refused: BTreeSet<MatchId>,
}

#[boxed]
impl Stop {
    /// The time within which nodes that are stopped together learn of each other's stop.
    pub const TOGETHER_WITHIN: Duration = Duration::from_millis(300);

    /// Whether this node would park its matches if it stopped now.
    pub fn parks(matches: &Matches) -> bool {
        !matches.context.config().matches.parked_for.is_zero() && !matches.fence.is_sealed()
    }

    /// Turns new sessions and matches away, and suspends the matches. Sockets are closed after this, so no match sees its players go.
    pub async fn begin(matches: Arc<Matches>, tally: Arc<Tally>) -> Self {
        let (context, draining, now) = (&matches.context, matches.member.draining(), Instant::now());
        let is_patient = draining.is_ordered();
        let deadline = draining.until().unwrap_or(now + context.config().drain.deadline);
        let left = deadline.saturating_duration_since(now);
        draining.finish();
        draining.order(Duration::ZERO);
        let parks = Self::parks(&matches);
        if parks {
            context.cluster().set_state(MemberState::Draining);
            let _ = timeout_at(deadline, matches.executor.suspend_all()).await;
            let has_peers = context.cluster().members().borrow().len() > 1;
            if has_peers && (!is_patient || matches.member.other_urls().is_empty()) {
                // This node's players are in the matches of the others too.
                sleep(Self::TOGETHER_WITHIN.min(left / 10)).await;
            }
        }
        Self {
            parks,
            is_patient,
            deadline,
            writes_until: deadline - RESERVE_MAX.min(left / 4),
            parked: 0,
            in_doubt: BTreeSet::new(),
            stateless: BTreeSet::new(),
            refused: BTreeSet::new(),
            matches,
            tally,
        }
    }

    /// Parks the matches, ends those that cannot continue, and gives up the rest so that other nodes can take them over.
    ///
    /// # Errors
    /// A database error, if the node's lease could not be ended.
    pub async fn finish(mut self) -> Result<(), StoreError> {
        let matches = Arc::clone(&self.matches);
        self.park().await;
        let ended = self.end_the_rest().await;
        let handed_back = hand_back(&matches, self.writes_until, self.park()).await;
        self.tally.note_finished();
        let (left, unanswered) = (matches.executor.count(|_| true), self.in_doubt.len());
        if self.parks && ended + left > 0 {
            tracing::error!(
                parked = self.parked,
                ended,
                left,
                unanswered,
                "not all matches were parked (drain.deadline): those that are left go on from a backup or a save, or are lost"
            );
        } else if self.parked > 0 {
            tracing::info!(matches = self.parked, "matches are parked");
        }
        handed_back
    }

    async fn park(&mut self) {
        if !self.parks {
            return;
        }
        let (mut is_up, is_patient) = (self.matches.context.store().up(), self.is_patient);
        tokio::select! {
            _ = timeout_at(self.deadline, self.park_in_rounds()) => {}
            _ = is_up.wait_for(|is_up| !*is_up), if !is_patient => {}
        }
    }

    /// Parks matches in repeated rounds. Later rounds pick up the matches that were still moving to this node, or whose rows were changing.
    async fn park_in_rounds(&mut self) {
        let (matches, mut retry) = (Arc::clone(&self.matches), RETRY);
        let (mut seen, began) = (BTreeSet::new(), Instant::now());
        loop {
            // A copy may wait for room without end.
            let has_arrivals = last_saves::arriving(&matches) > matches.replicator.awaiting_room();
            let mut found = matches.executor.suspend_all().await;
            found.retain(|(id, _)| {
                ![&self.in_doubt, &self.stateless, &self.refused]
                    .iter()
                    .any(|tried| tried.contains(id))
            });
            let left = self.writes_until.saturating_duration_since(Instant::now());
            if found.is_empty() && has_arrivals && began.elapsed() < ARRIVALS_WITHIN.min(left) {
                sleep(LOOK_EVERY).await;
                continue;
            }
            if found.is_empty() || left.is_zero() {
                return;
            }
            if found.iter().any(|(id, _)| !seen.contains(id)) {
                seen.extend(found.iter().map(|(id, _)| *id));
                tracing::info!(
                    matches = found.len(),
                    within_ms = left.as_millis() as u64,
                    "parking matches"
                );
                // A crash after the resume must not lead back to an older save.
                last_saves::write(&matches, Instant::now() + left / 3).await;
            } else {
                retry.pause().await;
            }
            found.sort_by_cached_key(|&(id, people)| {
                let survives = matches
                    .executor
                    .listing_of(id)
                    .is_some_and(|listing| self.survives(&listing));
                (people == 0, survives, Reverse(people))
            });
            self.park_these(found.into_iter()).await;
        }
    }

    async fn park_these(&mut self, mut found: std::vec::IntoIter<(MatchId, u32)>) {
        let (mut writing, mut logged) = (JoinSet::new(), Instant::now());
        let turns = Arc::new(Semaphore::new(SENT_AT_ONCE));
        loop {
            while writing.len() < BATCHES_MAX {
                let batch = self.take_batch(&mut found).await;
                if batch.is_empty() {
                    break;
                }
                self.in_doubt.extend(batch.iter().map(|(id, ..)| *id));
                writing.spawn(write(
                    Arc::clone(&self.matches),
                    batch,
                    Arc::clone(&turns),
                    self.writes_until,
                ));
            }
            let Some(written) = writing.join_next().await else {
                return;
            };
            for (id, written) in written.unwrap_or_default() {
                self.in_doubt.remove(&id);
                match written {
                    Written::Parked { epoch } => {
                        self.parked += 1;
                        self.matches.context.metrics().count_parkings(ParkingOutcome::Parked, 1);
                        self.matches.executor.drop_match(id, epoch);
                    }
                    Written::Outdated => {}
                    Written::Refused => _ = self.refused.insert(id),
                }
            }
            if logged.elapsed() >= PROGRESS_EVERY {
                logged = Instant::now();
                tracing::info!(
                    parked = self.parked,
                    left = found.len() + self.in_doubt.len(),
                    "parking goes on"
                );
            }
        }
    }

    async fn take_batch(&mut self, found: &mut std::vec::IntoIter<(MatchId, u32)>) -> Vec<Taken> {
        let (mut batch, mut bytes) = (Vec::new(), 0);
        while !is_full(batch.len(), bytes)
            && Instant::now() < self.writes_until
            && let Some((id, people)) = found.next()
        {
            match self.matches.executor.take_suspended(id).await {
                Some(Some(taken)) if image::bytes_of(&taken) > IMAGE_BYTES_MAX => {
                    tracing::warn!(target = %id, bytes_max = IMAGE_BYTES_MAX, "a match is too large to be parked");
                    self.refused.insert(id);
                }
                Some(Some(taken)) => {
                    bytes += image::bytes_of(&taken);
                    batch.push((id, people, taken));
                }
                Some(None) => {
                    tracing::warn!(target = %id, "a match cannot be parked: its module cannot be captured, and saves nothing");
                    self.stateless.insert(id);
                }
                None => {}
            }
        }
        batch
    }

    /// Whether a match can continue without being parked, from a save or on a ready backup.
    fn survives(&self, listing: &Listing) -> bool {
        let is_ready =
            |backup: &rookery_protocol::NodeLife| ready_life(&self.matches, &backup.name).as_ref() == Ok(backup);
        listing.is_saved || listing.backup.as_ref().is_some_and(is_ready)
    }

    /// Ends the matches that are not parked and cannot continue from a save or a backup. Returns how many it has ended.
    async fn end_the_rest(&self) -> usize {
        if self.matches.fence.is_sealed() {
            return 0;
        }
        let mut rest = self
            .matches
            .executor
            .ids(None, usize::MAX, |listing| !self.survives(listing));
        // A save that has nothing in it continues nothing.
        rest.extend(Vec::from_iter(self.stateless.iter().filter(|id| {
            !rest.contains(id) && self.matches.executor.listing_of(**id).is_some()
        })));
        rest.retain(|id| !self.in_doubt.contains(id));
        for id in &rest {
            let reason = if self.parks && !self.stateless.contains(id) {
                self.tally.note_given_up(*id);
                NOT_PARKED
            } else {
                "draining"
            };
            if self.parks {
                tracing::warn!(target = %id, reason, "a match is ended because its node stops");
            }
            self.matches.executor.end_by_stop(*id, reason).await;
        }
        rest.len()
    }
}

/// Writes one batch of parked matches to the database, and returns the outcome of each match for which it is known.
async fn write(
    matches: Arc<Matches>,
    batch: Vec<Taken>,
    turns: Arc<Semaphore>,
    until: Instant,
) -> Vec<(MatchId, Written)> {
    let (store, owner) = (matches.context.store(), matches.context.local().clone());
    let region = matches.member.region_of(&owner.name);
    let encode = move |(id, players, taken): Taken| Parking {
        id,
        from: Configuration {
            epoch: taken.epoch,
            owner: owner.clone(),
            backup: taken.backup.clone(),
        },
        players,
        image: image::encode(*taken),
    };
    let encoding = tokio::task::spawn_blocking(move || Vec::from_iter(batch.into_iter().map(encode)));
    // It fails only when the runtime shuts down.
    let batch = encoding.await.unwrap_or_default();
    let _turn = timeout_at(until, turns.acquire()).await;
    let (mut retry, mut may_be_written) = (RETRY, false);
    while may_be_written || Instant::now() < until {
        let error = match store.park_matches(&batch, region.clone()).await {
            Ok(parked) => {
                let outcomes = batch
                    .iter()
                    .map(|parking| outcome(&matches, parking, parked.contains(&parking.id)));
                return join_all(Vec::from_iter(outcomes)).await.into_iter().flatten().collect();
            }
            Err(error) => error,
        };
        tracing::warn!(
            matches = batch.len(),
            error = &error as &dyn std::error::Error,
            "the store did not take parked matches"
        );
        may_be_written |= !matches!(
            error,
            StoreError::Statement { .. } | StoreError::Collision { .. } | StoreError::Busy
        );
        if error.is_lasting() && !may_be_written {
            break;
        }
        retry.pause().await;
    }
    batch.iter().map(|parking| (parking.id, Written::Refused)).collect()
}

async fn outcome(matches: &Matches, parking: &Parking, is_parked: bool) -> Option<(MatchId, Written)> {
    if is_parked {
        return Some((
            parking.id,
            Written::Parked {
                epoch: parking.from.epoch,
            },
        ));
    }
    // An earlier attempt may have parked it, and another node have resumed it since.
    retry::until_answered(|| matches.drop_if_lost(parking.id), |_| {})
        .await
        .ok()?;
    Some((parking.id, Written::Outdated))
}

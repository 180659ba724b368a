//! Promotes a backup copy to a running match once the match's row names this node as the owner, after the previous owner's death or a move.
//!
//! The match keeps its incarnation, and the replay gives its outputs their original numbers, so players see neither a gap nor a repeat. Its
//! clock has kept running meanwhile. The match logic is not notified: its memory is unchanged.
//!
//! Invariant: a usable copy is never discarded. While it is queued, the match counts as in progress. If this node has no room to run it, it
//! is kept or passed to another node (`handing_on`).

mod handing_on;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{FutureExt, StreamExt, stream};
use rookery_base::backoff;
use rookery_base::clock::boot_ms;
use rookery_base::metrics::PauseReason;
use rookery_cluster::retry;
use rookery_executor::executor::Origin;
use rookery_executor::primary::OwnerInput;
use rookery_executor::room::Rebuilt;
use rookery_gossip::MemberState;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::MoveCause;
use rookery_protocol::{Digest, NodeLife};
use rookery_runtime::wasm::Module;
use rookery_store::MatchStatus;
use rookery_store::{Cas, FinalStatus, Finish, MatchRow, Pin};
use tokio::sync::Semaphore;

use super::matches::Matches;
use super::modules::Purpose;
use super::replication::{CopyImage, Promotion};
use super::under_way::Mark;
use super::upgrading::pin_until_known;

/// How many backup copies are rebuilt concurrently, out of those taken over by one database statement.
const REBUILT_AT_ONCE: usize = 32;

/// If a promoted match's row was read longer ago than this, it is read again before the match may send. This node may have been suspended
/// for longer than its lease.
const ROW_HOLDS_MS: u64 = 2_000;

/// How long a rebuilt match waits for the others that the same database statement took over. A match that starts gets seconds of inputs at
/// once, and behind a hundred such matches the next rebuilds would take seconds. Less than [`ROW_HOLDS_MS`].
const WAIT_FOR_OTHERS: Duration = Duration::from_millis(1_800);

/// How many rows of promoted matches are rechecked concurrently. Thousands at once would crowd out all other database work.
const CONFIRMED_AT_ONCE: usize = 4;

/// How many backup copies are passed on to other nodes concurrently. Those nodes announce their free capacity only once a second.
const HANDED_ON_AT_ONCE: usize = 8;

/// Semaphores that limit the concurrent work of all take-overs on a node.
#[derive(Debug)]
pub(crate) struct Turns {
    /// Limits concurrent replays to one per processor. More would starve the tasks that renew the lease and answer probes.
    pub(super) replay: Semaphore,
    confirm: Semaphore,
    hand_on: Semaphore,
}

impl Default for Turns {
    fn default() -> Self {
        Self {
            replay: Semaphore::new(std::thread::available_parallelism().map_or(1, |count| count.get())),
            confirm: Semaphore::new(CONFIRMED_AT_ONCE),
            hand_on: Semaphore::new(HANDED_ON_AT_ONCE),
        }
    }
}

/// Why a backup copy could not be rebuilt into a match.
enum NotRebuilt {
    NoRoom,
    Unusable(Refusal),
}

/// A match that has been rebuilt on its executor thread, but may not send outputs yet.
struct OnThread {
    digest: Digest,
    gateways: Vec<NodeLife>,
    cause: Option<MoveCause>,
    asked_ms: u64,
    silent_since_ms: Option<u64>,
}

impl Matches {
    /// Starts running these matches from their backup copies, in the given order.
    pub fn promote(self: &Arc<Self>, promotions: Vec<Promotion>) {
        let of_dead = promotions.iter().filter(|promotion| promotion.cause.is_none()).count();
        if of_dead > 0 {
            tracing::warn!(
                matches = of_dead,
                "matches of a node that is gone continue from their backups here"
            );
        }
        if !promotions.is_empty() {
            self.executor.expect_matches();
        }
        let marked = promotions
            .into_iter()
            .map(|promotion| (self.under_way.mark(promotion.row.id), promotion));
        self.context.spawn(Arc::clone(self).continue_copies(marked.collect()));
    }

    async fn continue_copies(self: Arc<Self>, promotions: Vec<(Mark, Promotion)>) {
        let rebuild = |(mark, mut promotion): (Mark, Promotion)| {
            let matches = Arc::clone(&self);
            async move { (matches.rebuild_copy(&mut promotion).await, promotion, mark) }
        };
        let open = |(rebuilt, promotion, mark): (Result<OnThread, NotRebuilt>, Promotion, Mark)| {
            let matches = Arc::clone(&self);
            async move {
                matches.continue_copy(promotion, rebuilt).await;
                drop(mark);
            }
        };
        let mut rebuilt = stream::iter(promotions)
            .map(rebuild)
            .buffer_unordered(REBUILT_AT_ONCE)
            .boxed()
            .fuse();
        let first: Vec<_> = rebuilt
            .by_ref()
            .take_until(tokio::time::sleep(WAIT_FOR_OTHERS))
            .collect()
            .await;
        tracing::debug!(matches = first.len(), "copies are rebuilt");
        stream::iter(first)
            .chain(rebuilt)
            .boxed()
            .for_each_concurrent(None, open)
            .boxed()
            .await;
    }

    async fn continue_copy(self: &Arc<Self>, mut promotion: Promotion, mut rebuilt: Result<OnThread, NotRebuilt>) {
        loop {
            match rebuilt {
                Ok(rebuilt) => return self.open_copy(&promotion.row, rebuilt).await,
                Err(NotRebuilt::Unusable(refusal)) => {
                    tracing::error!(target = %promotion.row.id, %refusal, "a match does not continue from its copy");
                    return self.give_up_copy(&promotion.row).await;
                }
                Err(NotRebuilt::NoRoom) => {
                    if !Box::pin(self.keep_or_hand_on(&mut promotion)).await {
                        return;
                    }
                    rebuilt = self.rebuild_copy(&mut promotion).await;
                }
            }
        }
    }

    /// Rebuilds a match from its backup copy and hands it to its executor thread. On failure, `promotion` still holds the copy.
    async fn rebuild_copy(&self, promotion: &mut Promotion) -> Result<OnThread, NotRebuilt> {
        let modules = self.modules_of(promotion).await.map_err(NotRebuilt::Unusable)?;
        let image = promotion
            .copy
            .image
            .clone()
            .ok_or_else(|| unusable("it has no snapshot"))?;
        let (journal, ahead) = (promotion.copy.journal.clone(), promotion.ahead.take());
        let (versions, capacity, executor) = (modules.clone(), self.capacity().clone(), self.executor.clone());
        let context = Arc::clone(&self.context);
        let rebuild = move || {
            if let Some(rebuilt) = ahead.and_then(|ahead| ahead.take()) {
                return Ok(rebuilt);
            }
            let mut reservation = capacity
                .reserve_start(executor.owned(), image.rebuild_bytes())
                .ok_or(NotRebuilt::NoRoom)?;
            let rebuilt = Rebuilt::recording(
                &image.into_snapshot(),
                journal.iter().map(|batch| &batch.records),
                &versions,
                &|module, id| crate::recordings::wanted::is_recorded(context.config(), module, id),
            );
            reservation.settle();
            match rebuilt {
                Ok(rebuilt) => Ok((Box::new(rebuilt), reservation)),
                Err(error) if error.is_lack_of_room() => {
                    capacity.exhausted();
                    Err(NotRebuilt::NoRoom)
                }
                Err(error) => Err(unusable(error)),
            }
        };
        let turn = self.turns.replay.acquire().await;
        let (rebuilt, _reservation) = tokio::task::spawn_blocking(rebuild).await.map_err(unusable)??;
        drop(turn);
        let row = &promotion.row;
        let digest = rebuilt.part().start().digest;
        let module = modules
            .get(&digest)
            .filter(|_| rebuilt.part().start().match_id == row.id);
        let module = module.cloned().ok_or_else(|| unusable("it is of another match"))?;
        let gateways: Vec<NodeLife> = rebuilt.gateways().cloned().collect();
        let now_ms = boot_ms()
            .saturating_sub_signed(promotion.origin_ms)
            .max(rebuilt.part().now_ms());
        let backup = row.configuration.backup.clone();
        // Only a thread with a full inbox refuses a match that is rebuilt.
        let put = self
            .put_on_thread(
                row,
                module,
                Origin::Copy {
                    rebuilt,
                    now_ms,
                    backup,
                },
            )
            .await;
        put.map_err(|_| NotRebuilt::NoRoom)?;
        (promotion.copy.image, promotion.copy.journal) = Default::default();
        Ok(OnThread {
            digest,
            gateways,
            cause: promotion.cause,
            asked_ms: promotion.asked_ms,
            // A match in which nothing happened has been silent for longer than its owner.
            silent_since_ms: (promotion.activity > 0).then_some(promotion.heard_ms),
        })
    }

    async fn open_copy(self: &Arc<Self>, row: &MatchRow, rebuilt: OnThread) {
        let (match_id, epoch, digest) = (row.id, row.configuration.epoch, rebuilt.digest);
        if (digest != row.digest || boot_ms() > rebuilt.asked_ms + ROW_HOLDS_MS) && !self.confirm(row, digest).await {
            self.context.metrics().ownership_conflicts.inc();
            self.executor.drop_match(match_id, epoch);
            return;
        }
        self.open_arrived(row, rebuilt.gateways, rebuilt.cause).await;
        // The previous owner may have become the backup only until there is another one.
        let stays = |life: &NodeLife| {
            self.member.is_member(life)
                && self
                    .member
                    .find(&life.name)
                    .is_some_and(|member| member.state != MemberState::Draining)
        };
        if let Some(backup) = row.configuration.backup.clone().filter(|backup| !stays(backup)) {
            self.executor.ownership(match_id, OwnerInput::Gone(backup));
        }
        if rebuilt.cause.is_none() {
            self.context.metrics().matches_taken_over.inc();
            if let Some(since_ms) = rebuilt.silent_since_ms {
                let pause = Duration::from_millis(boot_ms().saturating_sub(since_ms));
                self.context.metrics().match_paused(PauseReason::TakeOver, pause);
            }
        }
    }

    /// Checks that the match's row in the database still has the epoch of `row`. If the previous owner died in the middle of an upgrade, it
    /// also updates the row to `digest`, the copy's version, which players have seen.
    async fn confirm(&self, row: &MatchRow, digest: Digest) -> bool {
        let (id, epoch) = (row.id, row.configuration.epoch);
        let _turn = self.turns.confirm.acquire().await;
        if digest != row.digest {
            return pin_until_known(
                self,
                &Pin {
                    id,
                    epoch,
                    from: row.digest,
                    to: digest,
                },
            )
            .await
                == Cas::Done;
        }
        let current = retry::until_answered(|| self.context.store().read_match(id), |_| {}).await;
        matches!(current, Ok(Some(current)) if current.status == MatchStatus::Running && current.configuration.epoch == epoch)
    }

    /// Loads every version of the module that the match has run since its snapshot.
    async fn modules_of(&self, promotion: &Promotion) -> Result<BTreeMap<Digest, Module>, Refusal> {
        let Promotion { copy, module, .. } = promotion;
        let later = copy
            .journal
            .iter()
            .filter_map(|batch| Some(batch.records.room.as_ref()?.digest));
        let digests: Vec<Digest> = copy.image.iter().filter_map(CopyImage::digest).chain(later).collect();
        let mut modules: BTreeMap<_, _> = module.iter().map(|module| (module.digest(), module.clone())).collect();
        let mut again = backoff::STORE;
        for digest in digests {
            while !modules.contains_key(&digest) {
                match self.modules.load(digest, Purpose::RunningMatch).await {
                    Err(refusal) if refusal.code == ErrorCode::Unavailable => again.pause().await,
                    loaded => drop(modules.insert(digest, loaded?)),
                }
            }
        }
        Ok(modules)
    }

    /// Handles a match whose backup copy is unusable. It continues from its last save as a new incarnation, or without one is marked lost.
    pub(super) async fn give_up_copy(self: &Arc<Self>, row: &MatchRow) {
        let (store, id, epoch) = (self.context.store(), row.id, row.configuration.epoch);
        let written = if row.is_saved() {
            // This node finds the row among those that it has to start.
            retry::until_answered(|| store.retake_match(id, epoch, self.context.local()), |_| {})
                .await
                .map(drop)
        } else {
            self.context.metrics().matches_lost.inc();
            let finish = Finish {
                id,
                epoch,
                status: FinalStatus::Lost,
                outcome: None,
                reason: Some("copy_unusable".into()),
            };
            retry::until_answered(|| store.finish_match(finish.clone()), |_| {})
                .await
                .map(drop)
        };
        if let Err(error) = written {
            tracing::error!(target = %id, error = &error as &dyn std::error::Error, "the row of a match cannot be changed");
        }
    }
}

fn unusable(why: impl std::fmt::Display) -> NotRebuilt {
    NotRebuilt::Unusable(Refusal::new(
        ErrorCode::Internal,
        format!("the copy cannot be used: {why}"),
    ))
}

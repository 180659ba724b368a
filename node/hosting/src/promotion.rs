//! Making a match of its copy, once its row names this node as the owner: after the death of the previous one, or a move.
//!
//! The match keeps its incarnation, and the replay gives its outputs the numbers that they had, so players get neither a gap nor a repeat.
//! Its clock has run on meanwhile. The match logic is not told: its memory is as it was.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{FutureExt, StreamExt, stream};
use rookery_base::backoff;
use rookery_base::clock::boot_ms;
use rookery_base::metrics::PauseReason;
use rookery_cluster::retry;
use rookery_owner::executor::Origin;
use rookery_owner::room::Rebuilt;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::MoveCause;
use rookery_protocol::{Digest, NodeLife};
use rookery_runtime::wasm::Module;
use rookery_store::{Cas, FinalStatus, Finish, MatchRow, Pin};

use super::matches::Matches;
use super::modules::Purpose;
use super::replication::Promotion;
use super::upgrading::pin_until_known;

/// Copies of one statement that are replayed at the same time.
const REBUILT_AT_ONCE: usize = 32;

/// A row that was read longer ago is confirmed before the match sends. This node may have been suspended for longer than its lease.
const ROW_HOLDS_MS: u64 = 2_000;

/// How long a match that is rebuilt waits for the others of its statement. Once it runs it gets seconds of inputs at once, and behind
/// those of a hundred matches the next ones took seconds. Less than [`ROW_HOLDS_MS`].
const WAIT_FOR_OTHERS: Duration = Duration::from_millis(1_800);

/// A match that is rebuilt and sends nothing yet.
struct OnThread {
    digest: Digest,
    gateways: Vec<NodeLife>,
    cause: Option<MoveCause>,
    asked_ms: u64,
    silent_since_ms: Option<u64>,
}

impl Matches {
    /// Continues these matches, in their order.
    pub fn promote(self: &Arc<Self>, promotions: Vec<Promotion>) {
        let of_dead = promotions.iter().filter(|promotion| promotion.cause.is_none()).count();
        if of_dead > 0 {
            tracing::warn!(
                matches = of_dead,
                "matches of a node that is gone continue from their backups here"
            );
        }
        self.context.spawn(Arc::clone(self).continue_copies(promotions));
    }

    async fn continue_copies(self: Arc<Self>, promotions: Vec<Promotion>) {
        let rebuild = |promotion: Promotion| {
            let (matches, row) = (Arc::clone(&self), promotion.row.clone());
            async move { (row, matches.rebuild_copy(promotion).await) }
        };
        let release = |(row, rebuilt): (MatchRow, Result<OnThread, Refusal>)| {
            let matches = Arc::clone(&self);
            async move {
                match rebuilt {
                    Ok(rebuilt) => matches.release_copy(&row, rebuilt).await,
                    Err(refusal) => {
                        tracing::error!(target = %row.id, %refusal, "a match does not continue from its copy");
                        matches.give_up_copy(&row).await;
                    }
                }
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
            .for_each_concurrent(None, release)
            .boxed()
            .await;
    }

    async fn rebuild_copy(&self, promotion: Promotion) -> Result<OnThread, Refusal> {
        let modules = self.modules_of(&promotion).await?;
        let Promotion { row, copy, ahead, .. } = promotion;
        let snapshot = copy.image.ok_or_else(|| unusable("it has no snapshot"))?;
        let versions = modules.clone();
        let rebuilding = tokio::task::spawn_blocking(move || match ahead.and_then(|ahead| ahead.take()) {
            Some(rebuilt) => Ok(rebuilt),
            None => Rebuilt::new(&snapshot, copy.journal.iter().map(|batch| &batch.records), &versions).map(Box::new),
        });
        let rebuilt = rebuilding.await.map_err(unusable)?.map_err(unusable)?;
        let digest = rebuilt.part().start().digest;
        let module = modules
            .get(&digest)
            .filter(|_| rebuilt.part().start().match_id == row.id);
        let module = module.cloned().ok_or_else(|| unusable("it is of another match"))?;
        let gateways: Vec<NodeLife> = rebuilt.gateways().cloned().collect();
        let now_ms = boot_ms()
            .saturating_sub_signed(promotion.origin_ms)
            .max(rebuilt.part().now_ms());
        self.put_on_thread(&row, module, Origin::Copy { rebuilt, now_ms })
            .await?;
        Ok(OnThread {
            digest,
            gateways,
            cause: promotion.cause,
            asked_ms: promotion.asked_ms,
            // A match in which nothing happened has been silent for longer than its owner.
            silent_since_ms: (promotion.activity > 0).then_some(promotion.heard_ms),
        })
    }

    async fn release_copy(self: &Arc<Self>, row: &MatchRow, rebuilt: OnThread) {
        let (match_id, epoch, digest) = (row.id, row.configuration.epoch, rebuilt.digest);
        // If the previous owner died in the middle of an upgrade, the copy has the version that players have seen.
        if digest != row.digest || boot_ms() > rebuilt.asked_ms + ROW_HOLDS_MS {
            let pin = Pin {
                id: match_id,
                epoch,
                from: row.digest,
                to: digest,
            };
            if let Cas::Superseded(_) = pin_until_known(self, &pin).await {
                self.context.metrics().ownership_conflicts.inc();
                self.executor.drop_match(match_id, epoch);
                return;
            }
        }
        self.release_arrived(row, rebuilt.gateways, rebuilt.cause).await;
        if rebuilt.cause.is_none() {
            self.context.metrics().matches_taken_over.inc();
            if let Some(since_ms) = rebuilt.silent_since_ms {
                let pause = Duration::from_millis(boot_ms().saturating_sub(since_ms));
                self.context.metrics().match_paused(PauseReason::TakeOver, pause);
            }
        }
    }

    /// Every version of the module that the match ran since its snapshot.
    async fn modules_of(&self, promotion: &Promotion) -> Result<BTreeMap<Digest, Module>, Refusal> {
        let Promotion { copy, module, .. } = promotion;
        let first = copy.image.iter().map(|snapshot| &snapshot.since);
        let changes = first.chain(copy.journal.iter().map(|batch| &batch.records));
        let digests: Vec<Digest> = changes
            .filter_map(|changes| Some(changes.room.as_ref()?.digest))
            .collect();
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

    /// A saved match continues from its last save, as a new incarnation. Any other is lost.
    async fn give_up_copy(self: &Arc<Self>, row: &MatchRow) {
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

fn unusable(why: impl std::fmt::Display) -> Refusal {
    Refusal::new(ErrorCode::Internal, format!("the copy cannot be used: {why}"))
}

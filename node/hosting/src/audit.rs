//! Compares this node's matches with their database rows every few seconds, and resolves any mismatch. Nothing else would detect a match
//! whose row names a live owner that does not have it. This is the driver of `rookery_ownership::audit`.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use rookery_base::beat;
use rookery_ownership::audit::{Audit, Finding};
use rookery_protocol::{MatchId, NodeLife};
use rookery_store::{MatchStatus, StoreError, Watched};

use crate::matches::Matches;

const COMPARE_EVERY: Duration = Duration::from_secs(5);

impl Matches {
    /// Runs until the node stops, or finds that a SQLite file has lost writes. Then it calls `went_back`.
    pub async fn audit(self: Arc<Self>, went_back: impl FnOnce()) {
        let mut audit = Audit::default();
        loop {
            let has_none = || self.executor.owned() == 0 && self.executor.ending().is_empty();
            if has_none() {
                let change_poll = self.context.store().change_poll(Watched::Running, COMPARE_EVERY).await;
                if change_poll.is_some_and(|change_poll| change_poll.mark == 0) && has_none() {
                    audit = Audit::default();
                    continue;
                }
            } else {
                beat::within(COMPARE_EVERY).await;
            }
            if !self.fence.is_open() {
                continue;
            }
            for (match_id, finding) in self.compare(&mut audit).await.unwrap_or_default() {
                let settled = match finding {
                    Finding::WentBack if self.context.store().gate().is_none() => return went_back(),
                    Finding::WentBack | Finding::Foreign => self.drop_if_lost(match_id).await,
                    Finding::Missing { epoch } => self.settle_missing(match_id, epoch).await,
                };
                // The next comparison finds the rest again.
                if settled.is_err() {
                    break;
                }
            }
        }
    }

    /// Whether this node runs a match, is writing its end, or has its replica.
    pub fn has(&self, match_id: MatchId) -> bool {
        self.replicator.has_copy(match_id)
            || self.under_way.contains(match_id)
            || self.executor.held_epoch_of(match_id).is_some()
    }

    async fn compare(&self, audit: &mut Audit<MatchId>) -> Result<Vec<(MatchId, Finding)>, StoreError> {
        let mut running = self.executor.epochs(|_| true);
        running.extend(self.executor.ending());
        let rows = self.context.store().running_on(self.context.local()).await?;
        let mut absent = BTreeSet::new();
        // In the order in which a match passes through these forms, so that it is not missed between two of them.
        for &match_id in rows.keys().filter(|match_id| !running.contains_key(match_id)) {
            let is_here = self.replicator.has_copy(match_id)
                || self.context.store().is_ending_again(match_id)
                || self.under_way.contains(match_id)
                || self.executor.holds(match_id).await != Some(false);
            if !is_here {
                absent.insert(match_id);
            }
        }
        Ok(audit.compare(&running, &rows, |match_id| !absent.contains(match_id)))
    }

    async fn is_renewing(&self, life: &NodeLife) -> Result<bool, StoreError> {
        let row = self.context.store().read_node(&life.name).await?;
        let stopped_ms = self.context.config().timing().stopped_after_ms();
        Ok(row.is_some_and(|row| row.life == *life && row.silent_ms < stopped_ms))
    }

    /// Resolves a match whose row names this node as the owner, but which is not here. It continues on its backup or from its saved state,
    /// or is marked as lost.
    async fn settle_missing(self: &Arc<Self>, match_id: MatchId, epoch: u64) -> Result<(), StoreError> {
        let (store, metrics) = (self.context.store(), self.context.metrics());
        let row = store.read_match(match_id).await?;
        let Some(row) = row.filter(|row| row.status == MatchStatus::Running && row.configuration.epoch == epoch) else {
            return Ok(());
        };
        let backup = match &row.configuration.backup {
            Some(backup) if self.is_renewing(backup).await? => Some(backup),
            Some(_) | None => None,
        };
        let outcome = if let Some(backup) = backup {
            self.replicator.yield_missing(backup, match_id, epoch);
            "its backup takes over"
        } else if row.is_saved() {
            let Some(row) = store.retake_match(match_id, epoch, self.context.local()).await? else {
                return Ok(());
            };
            Arc::clone(self).start_and_log(row).await;
            "it is restored"
        } else if store.lose_missing(match_id, epoch).await? {
            metrics.matches_lost.inc();
            "it is lost"
        } else {
            return Ok(());
        };
        metrics.ownership_conflicts.inc();
        tracing::warn!(target = %match_id, epoch, "a match that this node should run was not here: {outcome}");
        Ok(())
    }
}

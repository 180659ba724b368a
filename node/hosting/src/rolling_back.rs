//! Rolls a match back to the old version of its module when the new one keeps failing. The match's room requests that
//! (`executor::room::upgrade_watch`) and pauses meanwhile, queueing its inputs. `executor::rollback` computes the state to return to.
//!
//! Invariant: the match either runs the old version again or is told why it keeps the new one, unless it has left this node.

use std::sync::Arc;
use std::time::{Duration, Instant};

use rookery_base::metrics::UpgradeOutcome;
use rookery_boxed::boxed;
use rookery_executor::executor::Switch;
use rookery_executor::rollback::Rollback;
use rookery_executor::room::Room;
use rookery_protocol::MatchId;
use rookery_protocol::error::{ErrorCode, Refusal};
use tokio::sync::mpsc;

use crate::matches::Matches;
use crate::modules::Purpose;
use crate::moving::prepare_on;
use crate::upgrading::switch;

/// How long the old version may take to replay the events since the upgrade.
const REPLAY_FOR: Duration = Duration::from_secs(5);

/// How long the match waits for the database and for its backup to confirm that they have the old version. Both had it a
/// minute ago, so the rollback goes ahead even without an answer.
const CONFIRM_WITHIN: Duration = Duration::from_secs(2);

/// The pause before a rollback is retried, for a match that is being moved or is getting another backup.
const AGAIN_AFTER: Duration = Duration::from_millis(200);

/// Rolls back the matches that ask for it, until the node stops.
#[boxed]
pub async fn run(matches: Arc<Matches>, mut failing: mpsc::UnboundedReceiver<MatchId>) {
    while let Some(match_id) = failing.recv().await {
        matches.context.spawn(roll_back(Arc::clone(&matches), match_id));
    }
}

async fn roll_back(matches: Arc<Matches>, match_id: MatchId) {
    let until = Instant::now() + Room::ROLLBACK_WITHIN;
    let mut why = None;
    while Instant::now() < until && matches.executor.epoch_of(match_id).is_some() {
        if let Some(rollback) = matches.executor.rollback(match_id).await {
            let Err(refusal) = try_rollback(&matches, match_id, rollback).await else {
                return matches.context.metrics().match_upgraded(UpgradeOutcome::Returned);
            };
            let reason = refusal.details.get("reason").and_then(|reason| reason.as_str());
            why = Some(reason.unwrap_or(&refusal.message).to_owned());
            if refusal.code != ErrorCode::Unavailable {
                break;
            }
        }
        tokio::time::sleep(AGAIN_AFTER).await;
    }
    if why.is_some() {
        matches.context.metrics().match_upgraded(UpgradeOutcome::Stuck);
    }
    let why = why.unwrap_or_else(|| "the match was paused or being moved".into());
    matches.executor.stay(match_id, why);
}

async fn try_rollback(matches: &Matches, match_id: MatchId, rollback: Box<Rollback>) -> Result<(), Refusal> {
    let digest = rollback.to;
    let old = matches.modules.load(digest, Purpose::RunningMatch).await?;
    let reference = format!("{}@{digest}", old.manifest().name);
    let stored = tokio::time::timeout(CONFIRM_WITHIN, matches.context.store().find_module(&reference));
    if let Ok(Ok(None)) = stored.await {
        return Err(Refusal::new(ErrorCode::ModuleNotFound, "the old version was removed"));
    }
    let module = old.clone();
    let plan = matches.on_a_copy(match_id, move || {
        let until = Instant::now() + REPLAY_FOR;
        rollback.plan(&module, || Instant::now() < until)
    });
    let plan = plan.await.map_err(|why| Refusal::new(ErrorCode::MatchRefused, why))?;
    if let Some(backup) = matches.executor.listing_of(match_id).and_then(|listing| listing.backup) {
        let _ = tokio::time::timeout(CONFIRM_WITHIN, prepare_on(matches, &backup.name, digest)).await;
    }
    switch(matches, match_id, old, Switch::Back(Box::new(plan))).await
}

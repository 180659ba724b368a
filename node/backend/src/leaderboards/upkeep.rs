//! Runs the two background tasks for leaderboards. One merges score changes into the counts from which ranks are computed, and restores
//! scores when bans end. The other deletes old periods. Every node runs both; concurrent runs just share the work, so no leader is needed.

use std::sync::Arc;
use std::time::Duration;

use rookery_base::metrics::ScoreRemoval;
use rookery_cluster::context::NodeContext;
use rookery_store::StoreError;

/// The pause before each pass that merges score changes into the rank counts. It is short, as reads must add up unmerged changes.
const FOLD_AFTER: Duration = Duration::from_millis(250);

/// After a pass that merged fewer score changes than this, the task also pauses for `FOLD_FEW_AFTER`. So few changes cost reads less than a
/// pass costs the database.
const FEW_MOVES: u64 = 50;
const FOLD_FEW_AFTER: Duration = Duration::from_secs(1);

/// How often a node checks for score changes and bans that another node has left unprocessed.
const LOOK_EVERY: Duration = Duration::from_secs(30);

/// How long after its start a node first looks for old leaderboard periods to delete.
const SWEEP_FIRST: Duration = Duration::from_secs(60);
const SWEEP_EVERY: Duration = Duration::from_secs(3_600);
const SWEEP_PAUSE: Duration = Duration::from_millis(100);

pub(super) async fn fold(context: Arc<NodeContext>) {
    let mut news = context.store().news();
    loop {
        tokio::time::sleep(FOLD_AFTER).await;
        // The pass covers everything that has been written so far.
        news = news.resubscribe();
        let pause = match fold_once(&context).await {
            Ok((Duration::ZERO, moves)) => {
                if (1..FEW_MOVES).contains(&moves) {
                    tokio::time::sleep(FOLD_FEW_AFTER).await;
                }
                continue;
            }
            Ok((pause, _)) => pause,
            Err(error) => {
                tracing::debug!(
                    error = &error as &dyn std::error::Error,
                    "changes of scores were not folded"
                );
                LOOK_EVERY
            }
        };
        let moved = async { while news.recv().await.is_ok_and(|news| !news.scores_moved) {} };
        let _ = tokio::time::timeout(pause, moved).await;
    }
}

/// Merges pending score changes into the rank counts, and applies the bans and ban ends that are due. Returns how long the next pass can
/// wait (zero after any work), and the number of changes.
async fn fold_once(context: &NodeContext) -> Result<(Duration, u64), StoreError> {
    let work = context.store().board_work().await?;
    let (mut next, mut moves) = (work.has_moves.then(Vec::new), 0);
    while let Some(from) = next {
        let folded = context.store().fold_moves(&from).await?;
        context.metrics().leaderboard_changes.inc_by(folded.moves);
        (next, moves) = (folded.next, moves + folded.moves);
    }
    let has_settled = work.bans_due_in == Some(Duration::ZERO) && context.store().settle_due_bans().await?;
    if work.has_moves || has_settled {
        return Ok((Duration::ZERO, moves));
    }
    let next_ban = work.bans_due_in.filter(|due_in| !due_in.is_zero());
    Ok((next_ban.map_or(LOOK_EVERY, |due_in| due_in.min(LOOK_EVERY)), 0))
}

pub(super) async fn sweep(context: Arc<NodeContext>) {
    tokio::time::sleep(SWEEP_FIRST).await;
    loop {
        if let Err(error) = sweep_once(&context).await {
            tracing::debug!(error = &error as &dyn std::error::Error, "old periods were not swept");
        }
        tokio::time::sleep(SWEEP_EVERY).await;
    }
}

async fn sweep_once(context: &NodeContext) -> Result<(), StoreError> {
    for board in context.store().list_boards().await? {
        loop {
            let removed = context.store().sweep_board(&board).await?.removed;
            if removed == 0 {
                break;
            }
            context.metrics().scores_removed(ScoreRemoval::Expired, removed);
            tokio::time::sleep(SWEEP_PAUSE).await;
        }
    }
    Ok(())
}

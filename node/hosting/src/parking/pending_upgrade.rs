//! Retries the upgrade of a sleeping match whose node failed between waking and upgrading it.
//!
//! Invariant: the database records the upgrade as pending from before the match is claimed until the upgrade has an outcome.

use std::sync::Arc;

use futures_util::StreamExt;
use rookery_protocol::MatchId;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_store::{MatchRow, PendingUpgrade};

use crate::matches::Matches;
use crate::modules::unavailable;
use crate::upgrading::Care;

/// How long a pending upgrade is left to the node that wakes its match, before it is retried.
const OVERDUE_MS: u64 = 2_000;

const AT_ONCE: usize = 8;

pub(super) async fn owe_upgrade(matches: &Matches, row: &MatchRow) -> Result<(), Refusal> {
    let noted = matches.context.store().owe_upgrade(row.id, row.module.clone()).await;
    noted.map_err(|error| unavailable(&error))
}

/// Records in the database that a match's upgrade is no longer pending. If this write fails, the upgrade is tried once more.
pub(super) async fn settle_upgrade(matches: &Matches, id: MatchId) {
    if let Err(error) = matches.context.store().settle_upgrade(id).await {
        tracing::debug!(target = %id, %error, "the outcome of an upgrade is not noted");
    }
}

/// Retries the overdue pending upgrades of this node's matches and of sleeping matches.
pub(super) async fn make_up_for_upgrades(matches: &Arc<Matches>) {
    let pending_upgrade = matches.context.store().pending_upgrades(OVERDUE_MS).await;
    let making_up = |pending_upgrade: PendingUpgrade| async move {
        match make_up_for(matches, pending_upgrade).await {
            Ok(false) => {}
            Err(refusal) if refusal.code == ErrorCode::Unavailable => {}
            Ok(true) | Err(_) => settle_upgrade(matches, pending_upgrade.id).await,
        }
    };
    futures_util::stream::iter(pending_upgrade.unwrap_or_default())
        .for_each_concurrent(AT_ONCE, making_up)
        .await;
}

/// Retries one pending upgrade. Returns `false` if another node owns the match, or this node is still waking it.
async fn make_up_for(matches: &Arc<Matches>, pending_upgrade: PendingUpgrade) -> Result<bool, Refusal> {
    let row = matches.context.store().read_match(pending_upgrade.id).await;
    let row = row.map_err(|error| unavailable(&error))?;
    let Some(row) =
        row.filter(|row| pending_upgrade.is_ordered && row.status.is_live() && row.digest != pending_upgrade.to)
    else {
        return Ok(true);
    };
    let is_ours = row.is_sleeping() || row.configuration.owner == *matches.context.local();
    if !is_ours || matches.waking.contains(row.id) {
        return Ok(false);
    }
    let row = matches.wake(row).await?;
    let care = Care::of(pending_upgrade.is_forced);
    matches
        .upgrade_match(&row, pending_upgrade.to, care)
        .await
        .map(|()| true)
}

//! Saves the matches of a stopping node a final time, retrying until every state is in the database or the time is up.

use std::time::Duration;

use rookery_base::backoff::Backoff;
use tokio::time::Instant;

use crate::matches::Matches;

/// The backoff between attempts at the final saves while the database is down. A state that is not written in time is lost.
const RETRY: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(1));

/// The time limit for replacing the journals of matches that were not parked by images. No node can take them over meanwhile.
const IMAGES_WITHIN: Duration = Duration::from_secs(3);

/// How long the final saves wait for matches that have just begun to move here. `ARRIVED_SAVES_WITHIN` is the least time for saving those.
const ARRIVALS_WITHIN: Duration = Duration::from_secs(2);
const ARRIVED_SAVES_WITHIN: Duration = Duration::from_millis(2_500);

/// A stopping node stops waiting for incoming matches after a database outage this long, since none can arrive without the database.
const STORE_AWAY_MAX: Duration = Duration::from_secs(3);

const LOOK_EVERY: Duration = Duration::from_millis(50);

/// The result of a stopping node's final saves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct LastSaves {
    /// How many matches had changed since their last save.
    pub(super) changed: usize,
    /// How many of the changed matches could not be saved to the database.
    pub(super) missing: usize,
}

/// Counts the matches that are arriving on this node: their rows may already name it as the owner, but they do not run yet.
pub(crate) fn arriving(matches: &Matches) -> usize {
    // In the order in which a match passes through them.
    matches.replicator.check_claims() + matches.under_way.count()
}

/// Waits for the matches that are arriving on this node, unless they are waiting for room or the database stays down. Call it before the
/// fence is sealed, because after that a backup copy no longer retries a failed claim.
pub(super) async fn await_arrivals(matches: &Matches, until: Instant) {
    let mut up_at = Instant::now();
    while arriving(matches) > matches.replicator.awaiting_room()
        && Instant::now() < until.min(up_at + STORE_AWAY_MAX)
        && !matches.fence.is_sealed()
    {
        tokio::time::sleep(LOOK_EVERY).await;
        if *matches.context.store().up().borrow() {
            up_at = Instant::now();
        }
    }
}

/// Saves the matches that run here, and then those that were arriving: once a row names this node, no other can save the match.
pub(crate) async fn write(matches: &Matches, until: Instant) -> LastSaves {
    let has_arrivals = arriving(matches) > 0;
    let first = write_running(matches, until).await;
    if !has_arrivals || first.missing > 0 {
        return first;
    }
    let arrived_by = until.min(Instant::now() + ARRIVALS_WITHIN);
    while let late @ 1.. = arriving(matches) {
        if Instant::now() >= arrived_by {
            tracing::warn!(
                matches = late,
                "matches did not begin to run here before the stop: they go on from a backup or an earlier save, or are lost"
            );
            break;
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
    let mut last = write_running(matches, until.max(Instant::now() + ARRIVED_SAVES_WITHIN)).await;
    last.changed += first.changed;
    last
}

/// Saves every match that has changed, until all are in the database or the time is over. No event may be applied to the
/// matches meanwhile.
async fn write_running(matches: &Matches, until: Instant) -> LastSaves {
    let (mut changed, mut missing, mut backoff) = (None, 0, RETRY);
    let writing = async {
        loop {
            // Matches that were written do not count in the next round.
            missing = matches.executor.save_all().await;
            if missing == 0 {
                return;
            }
            let is_first = changed.replace(missing.max(changed.unwrap_or_default())).is_none();
            matches.saver.settled().await;
            if !is_first {
                backoff.pause().await;
                // Nobody else renews the lease any more. If it ran out, another node would resume these matches from an
                // older state.
                let _ = matches.context.store().renew_node(matches.context.local()).await;
            }
        }
    };
    // If the time is over, the states of the last round are missing.
    let _ = tokio::time::timeout_at(until, writing).await;
    LastSaves {
        changed: changed.unwrap_or_default(),
        missing,
    }
}

/// Replaces the matches' journals by images, as time allows, so that their next owner has no event to replay.
pub(super) async fn add_images(matches: &Matches, until: Instant) {
    let writing = async {
        matches.executor.save_all_images().await;
        matches.saver.settled().await;
    };
    let until = until.min(Instant::now() + IMAGES_WITHIN);
    if tokio::time::timeout_at(until, writing).await.is_err() {
        tracing::info!("there was no time for an image of every match: the others go on from their journals");
    }
}

//! Lets a stopping node wait for its finished matches to write their last effects and their final rows.

use std::time::Duration;

use tokio::time::Instant;

use crate::matches::Matches;

const LOOK_EVERY: Duration = Duration::from_millis(10);

/// The minimum time that a stopping node waits for finished matches to be written. It covers one pause between two attempts.
const WITHIN: Duration = Duration::from_millis(2_500);

/// Waits until no match is ending. A node that drains has until its deadline, less the `reserve` for what follows.
pub(super) async fn wait(matches: &Matches, reserve: Duration) {
    let soon = Instant::now() + WITHIN;
    let deadline = matches.member.draining().until();
    let until = deadline.map_or(soon, |deadline| deadline.max(soon + reserve) - reserve);
    while !matches.executor.ending().is_empty() {
        if Instant::now() >= until {
            tracing::error!(
                matches = matches.executor.ending().len(),
                "matches are over, but their last effects or ends were not written in time: \
                 they go on from a backup or a save, or are lost"
            );
            return;
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

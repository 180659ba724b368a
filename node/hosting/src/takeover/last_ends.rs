//! The last ends of a node that stops: it waits for the matches that are over to write their last effects and their rows.

use std::time::Duration;

use tokio::time::Instant;

use crate::matches::Matches;

const LOOK_EVERY: Duration = Duration::from_millis(10);

/// The least time that a node waits. It covers one pause between two attempts.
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

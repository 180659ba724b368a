//! Tells players, the log and the metrics when matches are paused because the database is unreachable, and when they continue.

use std::sync::Arc;
use std::time::Duration;

use rookery_base::beat::{self, BEAT};
use rookery_base::clock::boot_ms;
use rookery_base::metrics::PauseReason;
use rookery_executor::executor::Listing;
use rookery_executor::fence::Holds;

use super::{Notice, PauseNotices};
use crate::matches::Matches;

/// How often the lease's fence is checked while it is closed, or may close before the next regular check (the 900 ms beat).
const LOOK_EVERY: Duration = Duration::from_millis(250);

/// The reason for a pause that is sent to players.
const REASON: &str = "store";

/// Watches the node's lease, and announces the pauses of matches. Runs until the node stops.
pub(crate) async fn run(matches: Arc<Matches>) {
    let (mut notices, mut of_pairs) = (PauseNotices::default(), PauseNotices::default());
    let (mut of_support, mut is_steady) = (PauseNotices::default(), false);
    while !matches.fence.is_sealed() {
        beat::within(if is_steady { BEAT } else { LOOK_EVERY }).await;
        // Before the looks, so that they have seen the end of a pause when the next sleep is long.
        is_steady = matches.fence.lasts(BEAT);
        if let Some(notice) = of_support.look(boot_ms(), matches.fence.is_supported()) {
            matches.member.set_unsupported(notice == Notice::Begins);
            match notice {
                Notice::Begins => {
                    tracing::warn!("this node reaches neither the store nor a majority: it takes no players")
                }
                Notice::Ends { lasted_ms } => tracing::info!(lasted_ms, "this node is not cut off any more"),
            }
        }
        if of_pairs.look(boot_ms(), matches.fence.holds() != Holds::ForNone) == Some(Notice::Begins) {
            tracing::warn!(
                "this node's lease for matches with a backup has ended: they stand still until it reaches the store or a majority"
            );
            matches.executor.notify_paused(REASON);
        }
        match notices.look(boot_ms(), matches.fence.is_open()) {
            None => {}
            Some(Notice::Begins) => {
                let count = matches.executor.count(stands_still);
                if count > 0 {
                    tracing::warn!(
                        matches = count,
                        "the store did not renew this node's lease: its zones, named and stored matches stand still until it does"
                    );
                    matches.executor.notify_paused(REASON);
                }
            }
            Some(Notice::Ends { lasted_ms }) => {
                let count = matches.executor.count(stands_still);
                let pause = Duration::from_millis(lasted_ms);
                (0..count).for_each(|_| matches.context.metrics().match_paused(PauseReason::Store, pause));
                if count > 0 {
                    tracing::warn!(
                        matches = count,
                        lasted_ms,
                        "the store renewed this node's lease: its matches go on"
                    );
                }
            }
        }
    }
}

/// Whether a match pauses when the node's lease expires: it is held under the lease and has no backup. A match with a backup keeps running.
fn stands_still(listing: &Listing) -> bool {
    listing.leased && listing.backup.is_none()
}

//! Frees a match's unique `match.quick` key as soon as the match takes no more players, in a cluster with high latency between nodes.
//!
//! This is only an optimization. Without it, the next caller finds the key taken, tries the match and frees the key, which takes five round
//! trips.

use std::sync::Arc;
use std::time::Duration;

use rookery_cluster::distance::is_far;
use rookery_protocol::client::ListedMatch;
use rookery_store::MatchRow;

use crate::matches::Matches;

/// How often the match is checked for whether it still takes players. It is shorter than the round trip in which the next `match.quick`
/// caller lists other regions' matches.
const LOOK_EVERY: Duration = Duration::from_millis(50);

impl Matches {
    pub(crate) fn free_quick_key_in_time(self: &Arc<Self>, row: &MatchRow) {
        if row.quick_key.is_none() || !is_far(self.member.longest_trip()) {
            return;
        }
        let (matches, match_id) = (Arc::clone(self), row.id);
        self.context.spawn(async move {
            loop {
                tokio::time::sleep(LOOK_EVERY).await;
                match matches.executor.listing_of(match_id) {
                    None => return,
                    Some(listing) if listing.listed.as_ref().is_none_or(takes_players) => {}
                    Some(_) => break,
                }
            }
            if let Err(error) = matches.context.store().clear_quick_key(match_id).await {
                let error = &error as &dyn std::error::Error;
                tracing::debug!(target = %match_id, error, "the next caller of match.quick frees the key");
            }
        });
    }
}

fn takes_players(listed: &ListedMatch) -> bool {
    listed.joinable && (listed.players == 0 || listed.connected != Some(0))
}

//! Moves matches and backups from this node to others, to balance the load or to return matches to their home regions. `admin::balance`
//! decides how many go where; this module chooses which.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::{StreamExt, stream};
use parking_lot::Mutex;
use rookery_boxed::boxed;
use rookery_executor::executor::Listing;
use rookery_executor::primary::OwnerInput;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::{MoveCause, PeerAnswer};
use rookery_protocol::{MatchId, NodeName};

use crate::matches::Matches;
use crate::moving::{hand_over, ready_life};

/// How many matches are moved concurrently when rebalancing.
const MOVED_AT_ONCE: usize = 4;

/// How long a match stays where an operator has put it.
const PINNED_FOR: Duration = Duration::from_secs(3_600);

/// The matches that operators have moved to this node, and when.
#[derive(Debug, Default)]
pub(crate) struct Pinned(Mutex<HashMap<MatchId, Instant>>);

impl Pinned {
    pub(crate) fn insert(&self, match_id: MatchId) {
        let mut pinned = self.0.lock();
        pinned.retain(|_, since| since.elapsed() < PINNED_FOR);
        pinned.insert(match_id, Instant::now());
    }

    fn contains(&self, match_id: &MatchId) -> bool {
        self.0
            .lock()
            .get(match_id)
            .is_some_and(|since| since.elapsed() < PINNED_FOR)
    }
}

#[boxed]
impl Matches {
    /// Moves up to `count` matches to the node `to`, first those that it already backs up. Zones are not moved, since the leader places
    /// them. Returns how many moved.
    ///
    /// # Errors
    /// If none has moved, the reason why one of them did not.
    pub async fn shed_matches(self: &Arc<Self>, to: &NodeName, count: usize) -> Result<u64, Refusal> {
        let movable = |has_copy: bool| {
            let fits = |listing: &Listing| {
                listing.is_capturable && !listing.is_zone && is_backed_up_on(listing, to) == has_copy
            };
            self.executor.ids(None, usize::MAX, fits)
        };
        let chosen = movable(true).into_iter().chain(movable(false));
        let chosen: Vec<MatchId> = chosen
            .filter(|match_id| !self.pinned.contains(match_id))
            .take(count)
            .collect();
        self.move_all(chosen, to).await
    }

    /// The matches of this node that belong in other regions and may be moved there, by region.
    pub fn abroad(&self) -> BTreeMap<String, Vec<MatchId>> {
        let fits = |listing: &Listing| listing.far_home.is_some() && (listing.is_capturable || listing.is_saved);
        let mut by_region: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for match_id in self.executor.ids(None, usize::MAX, fits) {
            let home = self.executor.listing_of(match_id).and_then(|listing| listing.far_home);
            if let Some(home) = home.filter(|_| !self.pinned.contains(&match_id)) {
                by_region.entry(home.to_string()).or_default().push(match_id);
            }
        }
        by_region
    }

    /// Moves up to `count` matches to the node `to`, choosing those whose home region is that node's. Returns how many moved.
    ///
    /// # Errors
    /// If none has moved, the reason why one of them did not.
    pub async fn send_home(self: &Arc<Self>, to: &NodeName, count: usize) -> Result<u64, Refusal> {
        let region = self.member.region_of(to);
        let mut chosen = region
            .and_then(|region| self.abroad().remove(&region))
            .unwrap_or_default();
        chosen.truncate(count);
        self.move_all(chosen, to).await
    }

    async fn move_all(self: &Arc<Self>, chosen: Vec<MatchId>, to: &NodeName) -> Result<u64, Refusal> {
        let moves = stream::iter(chosen)
            .map(|match_id| hand_over(Arc::clone(self), match_id, to.clone(), MoveCause::Rebalance));
        let answers: Vec<PeerAnswer> = moves.buffer_unordered(MOVED_AT_ONCE).collect().await;
        let moved = answers.iter().filter(|answer| **answer == PeerAnswer::Done).count() as u64;
        let refusal = answers.into_iter().find_map(|answer| match answer {
            PeerAnswer::Refused(refusal) if moved == 0 && refusal.code != ErrorCode::MatchClosed => Some(refusal),
            _ => None,
        });
        refusal.map_or(Ok(moved), Err)
    }

    /// Tells up to `count` matches to move their backup from the node `from` to the node `to`. Returns how many were told.
    pub fn shed_backups(&self, from: &NodeName, to: &NodeName, count: usize) -> u64 {
        let Some(to) = ready_life(self, to).ok().filter(|_| self.replicator.can_copy_to(to)) else {
            return 0;
        };
        let chosen = self.executor.ids(None, count, |listing| is_backed_up_on(listing, from));
        for match_id in &chosen {
            self.executor.ownership(*match_id, OwnerInput::Replace(to.clone()));
        }
        chosen.len() as u64
    }
}

fn is_backed_up_on(listing: &Listing, node: &NodeName) -> bool {
    listing.backup.as_ref().is_some_and(|backup| backup.name == *node)
}

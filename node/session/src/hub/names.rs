//! Keeps the display names of this node's sessions up to date. A session gets its name from a token, which may predate a rename.
//!
//! The node follows all renames in the database. It renames its open sessions, and remembers who was renamed recently, so that only those
//! players' new sessions query the database. Nothing here changes a stored name.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use rookery_auth::{ACCESS_LIFETIME, Admission, REVOKED_FOR};
use rookery_protocol::PlayerId;
use rookery_store::{Renamed, StoreError, Watched};

use super::Hub;

const FOLLOW_EVERY: Duration = Duration::from_secs(1);

/// How far each read of renames overlaps the last. A rename is timestamped by its statement, but is visible only after its commit.
const OVERLAP_MS: u64 = 10_000;

const READ_AT_ONCE: u32 = 1_000;

/// How long after a rename an access token may still carry the old name. It exceeds the token's lifetime, because a token is accepted for
/// five minutes longer and clocks differ.
const ACCESS_STALE_FOR: Duration = Duration::from_secs(ACCESS_LIFETIME.as_secs() + 15 * 60);

/// How long a new session waits for its current name from the database. A resume must not depend on the database.
const NAME_WITHIN: Duration = Duration::from_millis(500);

/// The slots in the one-megabyte table of recent renames. With 10,000 renames a day, one resume in 27 queries the database needlessly.
const SLOTS: usize = 1 << 18;

/// A hash table of players' last rename times, in Unix seconds. Players share slots, so a slot can only prove a name unchanged.
pub(super) struct RecentRenames(Box<[AtomicU32]>);

impl Default for RecentRenames {
    fn default() -> Self {
        Self((0..SLOTS).map(|_| AtomicU32::new(0)).collect())
    }
}

impl RecentRenames {
    /// The slot of a player, chosen by the low bits of their id, which are random.
    fn slot(&self, player: PlayerId) -> &AtomicU32 {
        &self.0[player.to_u128() as usize % SLOTS]
    }
}

impl Hub {
    /// Applies a rename to the player's sessions on this node, unless they already have a newer name.
    pub fn renamed(&self, Renamed { player, name, at_ms }: &Renamed) {
        let at_s = u32::try_from(at_ms / 1_000).unwrap_or(u32::MAX);
        self.renames.slot(*player).fetch_max(at_s, Ordering::Relaxed);
        for session in self.sessions().of_player(*player) {
            let mut renamed = session.renamed.lock();
            if renamed.as_ref().is_none_or(|(known_ms, _)| known_ms <= at_ms) {
                *renamed = Some((*at_ms, name.as_str().into()));
            }
        }
    }

    /// Replaces the name from a token, if it may have changed since the token was made.
    pub(crate) async fn update_name(&self, admission: &mut Admission) {
        let (player, context) = (admission.identity.player, self.context());
        let stale_for = admission.resumed.as_ref().map_or(ACCESS_STALE_FOR, |_| REVOKED_FOR);
        let changed_s = u64::from(self.renames.slot(player).load(Ordering::Relaxed));
        let within = NAME_WITHIN + 2 * context.store().distance();
        if changed_s + stale_for.as_secs() >= context.unix_ms() / 1_000
            && let Ok(Ok(Some(stored))) = tokio::time::timeout(within, context.store().read_player(player)).await
        {
            admission.identity.name = stored.name;
        }
    }

    /// Follows the changes of names. Runs until the node stops.
    pub(super) async fn follow_names(self: Arc<Self>) {
        let store = self.context().store();
        let mut since_ms = self.context().unix_ms().saturating_sub(REVOKED_FOR.as_millis() as u64);
        loop {
            let change_poll = store.change_poll(Watched::Renames, FOLLOW_EVERY).await;
            let read = match &change_poll {
                Some(unchanged) if unchanged.mark < since_ms => Ok(0),
                Some(_) | None => self.read_renames(since_ms).await,
            };
            match read {
                Ok(last_ms) => {
                    let now_ms = change_poll.map_or(last_ms, |change_poll| change_poll.now_ms);
                    since_ms = since_ms.max(now_ms.saturating_sub(OVERLAP_MS));
                }
                // The store logs its outages itself.
                Err(error) => tracing::debug!(error = &error as &dyn std::error::Error, "changes of names not read"),
            }
        }
    }

    /// Reads and applies all renames since `since_ms`. Returns the time of the last one.
    async fn read_renames(&self, since_ms: u64) -> Result<u64, StoreError> {
        let mut after = (since_ms, PlayerId::from_u128(0));
        loop {
            let page = self.context().store().renamed_after(after, READ_AT_ONCE).await?;
            for renamed in &page {
                self.renamed(renamed);
                after = (renamed.at_ms, renamed.player);
            }
            if page.len() < READ_AT_ONCE as usize {
                return Ok(after.0);
            }
        }
    }
}

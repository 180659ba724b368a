//! Marks players who have closed their sessions as absent in the database, so that they are not matched. Otherwise they would count as
//! present until their last report timed out.

use std::sync::Arc;
use std::time::Duration;

use rookery_protocol::PlayerId;

use super::Matchmaker;

/// How long departing players are collected, to be marked absent in one batch.
const GATHER_FOR: Duration = Duration::from_millis(20);

/// The delay before players are marked absent a second time. A report that a player is present, sent just before they left, may reach the
/// database after the first write.
const AGAIN_AFTER: Duration = Duration::from_millis(250);

/// The most players that one statement marks as absent.
const PLAYERS_MAX: usize = 1_000;

impl Matchmaker {
    /// Marks a player as absent, unless they have another session here. If
    /// they have one on another node, that node reports it within seconds.
    pub(super) fn mark_absent(self: &Arc<Self>, player: PlayerId) {
        let mut absent = self.absent.lock();
        absent.push(player);
        if absent.len() == 1 {
            self.context.spawn(Arc::clone(self).write_absent());
        }
    }

    async fn write_absent(self: Arc<Self>) {
        tokio::time::sleep(GATHER_FOR).await;
        let left = std::mem::take(&mut *self.absent.lock());
        for pause in [Duration::ZERO, AGAIN_AFTER] {
            tokio::time::sleep(pause).await;
            let absent: Vec<PlayerId> = {
                let notifications = self.notifications();
                let is_absent = |player: &PlayerId| !notifications.has(*player);
                left.iter().copied().filter(is_absent).collect()
            };
            for players in absent.chunks(PLAYERS_MAX) {
                if let Err(error) = self
                    .context
                    .store()
                    .miss_players(players, self.timing().seen_within_ms)
                    .await
                {
                    // While the store is away nobody is matched, and after a long outage they have not been seen for long enough anyway.
                    tracing::debug!(
                        error = &error as &dyn std::error::Error,
                        "the store is away: players are not missed yet"
                    );
                }
            }
        }
    }
}

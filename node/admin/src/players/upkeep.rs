//! Runs the background maintenance of players. Every node records when its connected players were last seen. The leader continues erasures,
//! fills in the lookup keys of names, and erases inactive guests.

use std::sync::Arc;
use std::time::{Duration, Instant};

use rookery_base::beat;
use rookery_boxed::boxed;
use rookery_cluster::leader::Leader;
use rookery_protocol::PlayerId;
use rookery_session::hub::Hub;
use rookery_session::listener::Listener;
use rookery_store::{StoreError, Watched};

use super::Players;

const ROUND_EVERY: Duration = Duration::from_secs(3);

/// How long one kind of work may take in a round, so that the others get their turn.
const TURN: Duration = Duration::from_secs(2);

/// How often the last-seen time of players with ongoing sessions is updated.
const ALL_SEEN_EVERY: Duration = Duration::from_secs(3_600);
const SEEN_AT_ONCE: usize = 1_000;

/// The pause between two searches for inactive guests to erase.
const EXPIRY_EVERY: Duration = Duration::from_secs(3_600);

/// Runs the background maintenance of players until the node stops.
#[boxed]
pub async fn run(players: Arc<Players>, hub: Arc<Hub>, leader: Arc<Leader>) {
    let seeing = async {
        let mut all_seen_at = Instant::now();
        loop {
            beat::within(ROUND_EVERY).await;
            let mut seen = players.accounts.take_seen();
            if all_seen_at.elapsed() > ALL_SEEN_EVERY {
                all_seen_at = Instant::now();
                seen.extend(hub.sessions().all().iter().map(|session| session.player()));
            }
            let seen: Vec<PlayerId> = seen.into_iter().collect();
            note(players.see(&seen).await);
        }
    };
    let leading = async {
        let (mut expiry_at, mut after) = (Instant::now(), None);
        loop {
            let change_poll = match leader.term() {
                Some(_) => players.store().change_poll(Watched::Players, ROUND_EVERY).await,
                None => {
                    beat::within(ROUND_EVERY).await;
                    None
                }
            };
            if leader.term().is_none() {
                continue;
            }
            if change_poll.is_none_or(|change_poll| change_poll.mark > 0) {
                note(players.continue_erasures().await);
                note(players.key_names().await);
            }
            if Instant::now() >= expiry_at && note(players.expire_guests(&mut after).await) == Some(true) {
                expiry_at = Instant::now() + EXPIRY_EVERY;
            }
        }
    };
    tokio::join!(seeing, leading, players.keep_access(&hub));
}

/// Logs a failed maintenance step and discards the error. Transient errors are only logged at debug level: the store logs outages itself,
/// and the next round retries.
fn note<T>(done: Result<T, StoreError>) -> Option<T> {
    let log = |error: &StoreError| match error.is_lasting() {
        true => tracing::error!(
            error = error as &dyn std::error::Error,
            "the upkeep of players has failed"
        ),
        false => tracing::debug!(error = error as &dyn std::error::Error, "the upkeep of players waits"),
    };
    done.inspect_err(log).ok()
}

impl Players {
    /// Updates these players' last-seen time. Also checks whether any is banned or erased, in case this node has missed that.
    async fn see(&self, players: &[PlayerId]) -> Result<(), StoreError> {
        for some in players.chunks(SEEN_AT_ONCE) {
            self.accounts.learn(self.store().barred_among(some).await?);
            self.store().see_players(some).await?;
        }
        Ok(())
    }

    async fn continue_erasures(&self) -> Result<(), StoreError> {
        let until = Instant::now() + TURN;
        for player in self.store().due_erasures().await? {
            note(self.continue_erasure(player, until).await);
            if Instant::now() >= until {
                break;
            }
        }
        while self.store().empty_records().await? && Instant::now() < until {}
        Ok(())
    }

    async fn key_names(&self) -> Result<(), StoreError> {
        let until = Instant::now() + TURN;
        while self.store().key_names().await? && Instant::now() < until {}
        Ok(())
    }

    /// Erases inactive guests, continuing the scan after the player `after`. Returns whether the scan is complete.
    async fn expire_guests(&self, after: &mut Option<PlayerId>) -> Result<bool, StoreError> {
        let Some(away) = self.context.config().auth.guests_expire_after else {
            return Ok(true);
        };
        let (away_ms, until) = (away.as_millis() as u64, Instant::now() + TURN);
        while Instant::now() < until {
            let (guests, next) = self.store().absent_guests(*after, away_ms).await?;
            for guest in guests {
                if self.store().expire_guest(guest, away_ms).await? {
                    self.context.metrics().guests_expired.inc();
                    self.continue_erasure(guest, Instant::now() + TURN).await?;
                }
                if Instant::now() >= until {
                    *after = Some(guest);
                    return Ok(false);
                }
            }
            *after = next;
            if next.is_none() {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

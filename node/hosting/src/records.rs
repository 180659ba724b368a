//! Writes to the database who played in which match, for the match's record. Players are queued when they are seated, and written in
//! groups within seconds. The last ones are written before the end of the match, so that the record of a match that is
//! over is complete.
//!
//! Only the end of a match waits for this. If the database is down for so long that the queue is full, further players are
//! dropped and counted.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use rookery_base::beat;
use rookery_boxed::boxed;
use rookery_cluster::context::NodeContext;
use rookery_protocol::{MatchId, PlayerId};
use rookery_store::StoreError;
use tokio::sync::Semaphore;

/// How often the queue is written. If a match is lost with its node, its record may lack the players of this last
/// interval.
const NOTE_EVERY: Duration = Duration::from_secs(2);

/// The maximum number of players in the queue. At 1,000 joins a second it bridges a database outage of one minute.
const WAITING_MAX: usize = 65_536;

/// About how many players are written to the database in one batch.
const NOTED_AT_ONCE: usize = 500;

/// Seated players who are not yet written to their matches' records.
#[derive(Debug, Default)]
struct Waiting {
    by_match: BTreeMap<MatchId, BTreeSet<PlayerId>>,
    count: usize,
}

impl Waiting {
    /// Queues a player of a match. Returns `false` if the queue is full.
    fn add(&mut self, match_id: MatchId, player: PlayerId) -> bool {
        if self.count >= WAITING_MAX {
            return false;
        }
        if self.by_match.entry(match_id).or_default().insert(player) {
            self.count += 1;
        }
        true
    }

    fn take(&mut self, match_id: MatchId) -> Vec<(MatchId, PlayerId)> {
        let players = self.by_match.remove(&match_id).unwrap_or_default();
        self.count -= players.len();
        players.into_iter().map(|player| (match_id, player)).collect()
    }

    fn take_some(&mut self) -> Vec<(MatchId, PlayerId)> {
        let mut taken = Vec::new();
        while taken.len() < NOTED_AT_ONCE
            && let Some(match_id) = self.by_match.keys().next().copied()
        {
            taken.extend(self.take(match_id));
        }
        taken
    }
}

/// Queues who played in which match, and writes that to the database in batches.
pub struct Records {
    context: Arc<NodeContext>,
    waiting: Mutex<Waiting>,
    /// Held while writing. If many matches end at once the first one writes for all, and the others wait.
    turn: Semaphore,
}

#[boxed]
impl Records {
    pub fn start(context: &Arc<NodeContext>) -> Arc<Self> {
        let records = Arc::new(Self {
            context: Arc::clone(context),
            waiting: Mutex::default(),
            turn: Semaphore::new(1),
        });
        let noting = Arc::clone(&records);
        context.spawn(async move {
            loop {
                beat::within(NOTE_EVERY).await;
                if let Err(error) = noting.write_all().await {
                    tracing::debug!(
                        error = &error as &dyn std::error::Error,
                        "who played is not written yet"
                    );
                }
            }
        });
        records
    }

    /// Queues a player who was seated in a match of this node. If the queue is full, the player is dropped and counted in a metric.
    pub(crate) fn seated(&self, match_id: MatchId, player: PlayerId) {
        if !self.waiting().add(match_id, player) {
            self.context.metrics().records_dropped.inc();
        }
    }

    /// Writes the players of this match, together with a batch of other queued players. The caller writes the match's end next.
    ///
    /// # Errors
    /// Any error of the database. The players stay queued.
    pub(crate) async fn write_players_of(&self, match_id: MatchId) -> Result<(), StoreError> {
        let _turn = self.turn.acquire().await;
        let mut players = self.waiting().take(match_id);
        if !players.is_empty() {
            players.extend(self.waiting().take_some());
        }
        self.write(players).await
    }

    /// Writes the whole queue.
    ///
    /// # Errors
    /// Any error of the database. What was not written stays queued.
    pub async fn write_all(&self) -> Result<(), StoreError> {
        loop {
            let _turn = self.turn.acquire().await;
            let players = self.waiting().take_some();
            if players.is_empty() {
                return Ok(());
            }
            self.write(players).await?;
        }
    }

    async fn write(&self, players: Vec<(MatchId, PlayerId)>) -> Result<(), StoreError> {
        if players.is_empty() {
            return Ok(());
        }
        let written = self.context.store().note_players(&players).await;
        if written.is_err() {
            players
                .into_iter()
                .for_each(|(match_id, player)| self.seated(match_id, player));
        }
        written
    }

    fn waiting(&self) -> MutexGuard<'_, Waiting> {
        self.waiting.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_waits_is_bounded_and_taken_once() {
        let (mut waiting, match_id) = (Waiting::default(), MatchId::from_parts(1, 1));
        for no in 0..WAITING_MAX as u128 {
            assert!(waiting.add(MatchId::from_parts(no as u64 / 64, 2), PlayerId::from_u128(no)));
        }
        assert!(
            !waiting.add(match_id, PlayerId::from_u128(1)),
            "there is no room for more"
        );
        let mut taken = BTreeSet::new();
        loop {
            let some = waiting.take_some();
            if some.is_empty() {
                break;
            }
            assert!(some.len() < 2 * NOTED_AT_ONCE);
            taken.extend(some);
        }
        assert_eq!((taken.len(), waiting.count), (WAITING_MAX, 0));

        // A player who joins twice counts once.
        assert!(waiting.add(match_id, PlayerId::from_u128(1)) && waiting.add(match_id, PlayerId::from_u128(1)));
        assert_eq!(waiting.take(match_id), [(match_id, PlayerId::from_u128(1))]);
        assert_eq!((waiting.take(match_id).len(), waiting.count), (0, 0));
    }
}

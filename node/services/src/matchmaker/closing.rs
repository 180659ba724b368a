//! Expires the tickets that can no longer be matched after a game release: those of a removed queue, and those of parties that are now
//! larger than a team. Their players get `queue.expired`.
//!
//! The tickets are read first and the active game release second, and only the tickets that were read expire. So a lagging node never
//! expires a ticket that was created under a newer release, however far it lags. Every node closes a removed queue, since each accepts
//! tickets until it learns of the removal.

use std::sync::Arc;
use std::time::Duration;

use rookery_cluster::settings::differences;
use rookery_protocol::TicketId;
use rookery_store::{PoolRow, StoreError};

use super::{Matchmaker, Queue};

/// The pause between two checks for remaining tickets of a removed queue.
const ROUND: Duration = Duration::from_secs(1);

/// How many rounds beyond `queues.reserve` a removed queue is checked for tickets, to cover requests and match starts in progress.
const EXTRA_ROUNDS: u64 = 5;

/// The most tickets of a removed queue that are expired in one round.
const TICKETS_MAX: u32 = 2_000;

/// A "last seen within" window that reaches back before 1970, so that the tickets of absent players are read too.
const EVER_MS: u64 = 1 << 50;

impl Matchmaker {
    /// Keeps expiring the tickets of a removed queue, for as long as a matched ticket could still return to waiting. Returns false if the
    /// queue is added again before that.
    pub(super) async fn close_queue(self: &Arc<Self>, name: &str) -> bool {
        let mut rounds = self.context.config().queues.reserve.as_secs() + EXTRA_ROUNDS;
        while rounds > 0 {
            if self.queue(name).is_some() {
                return false;
            }
            let closed = match self.formers.is_awake() {
                true => self.end_tickets_of_removed(name).await,
                false => Ok(true),
            };
            match closed {
                Ok(is_done) => rounds -= u64::from(is_done),
                Err(error) => {
                    let error = &error as &dyn std::error::Error;
                    tracing::debug!(queue = name, error, "a removed queue's tickets wait for the store");
                }
            }
            tokio::time::sleep(ROUND).await;
        }
        true
    }

    /// Expires the waiting tickets of a queue that is not in this node's settings. Returns true if there was nothing to expire.
    pub(super) async fn end_tickets_of_removed(self: &Arc<Self>, name: &str) -> Result<bool, StoreError> {
        if self.differs_between_nodes(name) {
            return Ok(true);
        }
        self.sweep_due(name).await?;
        let rows = self.context.store().ticket_pool(name, EVER_MS, TICKETS_MAX).await?;
        let tickets: Vec<TicketId> = rows.iter().map(|row| row.id).collect();
        if !tickets.is_empty() && self.catch_up().await && self.queue(name).is_none() {
            self.end_tickets(name, &tickets, "the queue was removed").await?;
        }
        Ok(tickets.is_empty())
    }

    /// Takes the parties that are larger than a team out of a pool, and ends their tickets.
    pub(super) async fn end_oversized(
        self: &Arc<Self>,
        queue: &Arc<Queue>,
        rows: &mut Vec<PoolRow>,
    ) -> Result<(), StoreError> {
        let oversized = rows.extract_if(.., |row| row.party_size as usize > queue.rules.party_max());
        let tickets: Vec<TicketId> = oversized.map(|row| row.id).collect();
        let may_end = !tickets.is_empty() && !self.differs_between_nodes(&queue.name);
        if may_end && self.catch_up().await && self.is_current(queue) {
            (self.end_tickets(&queue.name, &tickets, "their party is larger than a team now")).await?;
        }
        Ok(())
    }

    async fn end_tickets(&self, queue: &str, tickets: &[TicketId], why: &str) -> Result<(), StoreError> {
        let players = self.context.store().expire_waiting(tickets).await?;
        if !players.is_empty() {
            tracing::info!(queue, tickets = players.len(), why, "waiting tickets were ended");
            self.announce(&players);
        }
        Ok(())
    }

    /// Whether the nodes' configuration files disagree about a queue. Another node may then serve tickets that this one cannot.
    fn differs_between_nodes(&self, name: &str) -> bool {
        let below = format!("queues.{name}.");
        let differences = differences(&self.context);
        (differences.iter()).any(|difference| difference.key == "queues" || difference.key.starts_with(&below))
    }
}

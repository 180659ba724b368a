//! Reads the tickets of this node's players and notifies their sessions. It also reports to the database that these players are present.
//!
//! Rows are read when `changes` names a player, and periodically in case such an announcement was lost.
//! [`Notifications`](super::notifications::Notifications) decides what is sent.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use rookery_cluster::retry;
use rookery_protocol::client::ServerMessage;
use rookery_protocol::{PlayerId, TicketId};
use rookery_session::listener::Listener;
use rookery_store::StoreError;
use tokio::sync::watch::Receiver;
use tokio::time::Instant;

use super::Matchmaker;
use super::notifications::Effect;

/// The most players whose tickets one statement covers.
const PLAYERS_MAX: usize = 1_000;

/// How long further changes are collected before the rows are read, so that many players need one read.
const GATHER_FOR: Duration = Duration::from_millis(20);

impl Matchmaker {
    /// Reads changed tickets, notifies their sessions, and periodically reports the players as present. Runs while the node has queues.
    pub(super) async fn watch(self: Arc<Self>) {
        let report_every = Duration::from_millis(self.timing().report_every_ms());
        let mut report_at = Instant::now() + report_every;
        let mut losses = self.context.store().losses();
        loop {
            tokio::select! {
                () = self.changes.changed() => tokio::time::sleep(GATHER_FOR).await,
                () = tokio::time::sleep_until(report_at) => {}
                Ok(()) = losses.changed() => self.follow_loss().await,
            }
            if Instant::now() >= report_at {
                report_at = Instant::now() + report_every;
                self.report_players().await;
            }
            let players = self.changes.take(PLAYERS_MAX);
            let read = retry::while_needed(
                || Instant::now() < report_at,
                || self.read_tickets(&players, &losses),
                |error| {
                    tracing::debug!(
                        error = error as &dyn std::error::Error,
                        "the store is away: tickets were not read"
                    );
                },
            );
            match read.await {
                Ok(Some(())) => {}
                // The next report is due, and comes first.
                Ok(None) => self.changes.add(players),
                Err(_) => self.read_singly(&players, &losses).await,
            }
        }
    }

    /// Recovers after the database has lost writes: deletes used or left tickets that have reappeared, and has all players' tickets
    /// re-read, since some may be gone.
    async fn follow_loss(&self) {
        let doubted = self.notifications().doubt_all();
        for some in doubted.chunks(PLAYERS_MAX) {
            let players: Vec<PlayerId> = some.iter().map(|(player, _)| *player).collect();
            let spent: BTreeSet<TicketId> = some.iter().flat_map(|(_, spent)| spent).copied().collect();
            if let Err(error) = retry::until_answered(|| self.remove_spent(&players, &spent), |_| {}).await {
                tracing::error!(error = &error as &dyn std::error::Error, "used tickets may wait again");
            }
            self.changes.add(players);
        }
    }

    async fn remove_spent(&self, players: &[PlayerId], spent: &BTreeSet<TicketId>) -> Result<(), StoreError> {
        for row in self.context.store().tickets_of(players).await? {
            if spent.contains(&row.id) {
                self.context.store().leave_queue(row.id, row.player).await?;
            }
        }
        Ok(())
    }

    /// Reports the players with tickets as present, and has their tickets read.
    async fn report_players(&self) {
        let players = self.notifications().with_tickets();
        for players in players.chunks(PLAYERS_MAX) {
            if let Err(error) = self.context.store().see_tickets(players).await {
                tracing::debug!(
                    error = &error as &dyn std::error::Error,
                    "the store is away: players were not said to be here"
                );
            }
        }
        self.changes.add(players);
    }

    /// Reads each player's tickets separately, after a batch failed because one player's row cannot be read.
    async fn read_singly(&self, players: &[PlayerId], losses: &Receiver<u64>) {
        for player in players {
            if let Err(error) = self.read_tickets(&[*player], losses).await {
                let error = &error as &dyn std::error::Error;
                tracing::warn!(%player, error, "the tickets of a player cannot be read");
            }
        }
    }

    /// Marks used tickets in the database, reads these players' tickets, and notifies their sessions of any changes.
    async fn read_tickets(&self, players: &[PlayerId], losses: &Receiver<u64>) -> Result<(), StoreError> {
        let used = std::mem::take(&mut *self.used_tickets());
        if !used.is_empty()
            && let Err(error) = self.context.store().use_tickets(&used).await
        {
            self.used_tickets().extend(used);
            return Err(error);
        }
        if players.is_empty() {
            return Ok(());
        }
        let rows = self.context.store().tickets_of(players).await?;
        // These rows would make lost tickets look used. `follow_loss` comes first, and has them read again.
        if losses.has_changed().unwrap_or(false) {
            return Ok(());
        }
        let mut out = Vec::new();
        self.notifications().update(players, &rows, &mut out);
        let mut expired: Vec<TicketId> = Vec::new();
        for effect in out {
            match effect {
                Effect::Push {
                    player,
                    session,
                    message,
                } => {
                    let message = ServerMessage::Queue(message);
                    let sessions = self.sessions.of_player(player);
                    for open in sessions.iter().filter(|open| open.id() == session) {
                        open.send(None, &message);
                    }
                }
                Effect::Forget { ticket } => expired.push(ticket),
            }
        }
        if !expired.is_empty() {
            self.context.store().forget_tickets(&expired).await?;
        }
        Ok(())
    }
}

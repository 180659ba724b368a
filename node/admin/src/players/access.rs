//! Keeps bans, mutes, sign-outs and password changes in force when the database loses writes, by sharing them with the other nodes and
//! writing them again. The rules are in `rookery_auth`.

use std::time::Duration;

use rookery_auth::{Identity, REVOKED_FOR};
use rookery_base::beat;
use rookery_cluster::retry;
use rookery_protocol::PlayerId;
use rookery_protocol::peer::PeerRequest;
use rookery_session::hub::Hub;
use rookery_session::listener::Listener;
use rookery_store::{Gate, Sanction, StoreError};
use tokio::sync::broadcast::Receiver;
use tokio::sync::broadcast::error::RecvError;

use super::{ASK_WITHIN, Players};

/// How often the accounts of new sessions are checked.
const DOUBTED_EVERY: Duration = Duration::from_secs(2);

/// How many recent mutes are remembered, to write them again if the database loses them.
const MUTES_MAX: usize = 1_024;

/// The most sign-outs or password changes in one message to other nodes.
const RELAYED_AT_ONCE: usize = 512;

impl Players {
    /// Relays sign-outs and password changes to other nodes, and rewrites access changes that the database lost, until the node stops.
    pub(super) async fn keep_access(&self, hub: &Hub) {
        tokio::join!(
            self.rewrite_access(hub),
            self.relay(self.accounts.sign_outs(), |families| PeerRequest::SignedOut {
                families
            }),
            self.relay(self.accounts.password_changes(), |changes| {
                PeerRequest::PasswordsChanged { changes }
            }),
            self.accounts.follow_outages()
        );
    }

    async fn rewrite_access(&self, hub: &Hub) {
        let doubts = || self.store().gate().map(Gate::doubts);
        let (mut losses, mut seen) = (self.store().losses(), doubts());
        loop {
            let lost = tokio::time::timeout_at(beat::within(DOUBTED_EVERY).deadline(), losses.changed()).await;
            let is_loss = match lost {
                Ok(Ok(())) => true,
                Ok(Err(_)) => return,
                Err(_) => false,
            };
            // Another server answers. It may lack the last writes of a node that has died, of which no other has heard.
            let now = doubts();
            let is_in_doubt = std::mem::replace(&mut seen, now) != now || is_loss;
            let changed = self.accounts.take_changed();
            if is_in_doubt || !changed.is_empty() {
                let all = hub.sessions().all().into_iter();
                for session in all.filter(|session| is_in_doubt || changed.contains(&session.player())) {
                    self.accounts.doubt(Identity {
                        player: session.player(),
                        name: session.current_name(),
                        family: session.family().map(str::to_owned),
                    });
                }
            }
            let is_rewritten = is_loss || (is_in_doubt && matches!(self.store().is_whole().await, Ok(true)));
            if is_loss {
                self.note_rewritten(retry::until_answered(|| self.accounts.rewrite(), |_| {}).await);
            } else if is_rewritten {
                self.note_rewritten(retry::until_answered(|| self.accounts.rewrite_restrictions(), |_| {}).await);
            } else if is_in_doubt {
                seen = None;
            }
            self.note_rewritten(self.accounts.settle_doubts().await);
            if is_rewritten {
                self.note_rewritten(retry::until_answered(|| self.rewrite_mutes(), |_| {}).await);
            }
        }
    }

    /// Sends this node's position in the database's write history to the other nodes, which only remember it. After this returns, they
    /// would notice if the database lost this node's last write.
    pub(super) async fn tell_position(&self) {
        let Some(position) = self.store().position() else {
            return;
        };
        let request = PeerRequest::Position {
            of: self.context.local().clone(),
            asker: Box::new(position),
            with_primary: false,
        };
        self.peers.ask_all_within(&request, ASK_WITHIN).await;
    }

    /// Remembers a mute or unmute made through this node, to write it again if the database loses it.
    pub(super) fn remember_mute(&self, player: PlayerId, mute: Sanction, changed_ms: u64) {
        let mut mutes = self.mutes.lock();
        mutes.push_front((player, mute, changed_ms));
        mutes.truncate(MUTES_MAX);
    }

    async fn rewrite_mutes(&self) -> Result<u64, StoreError> {
        let (mutes, mut written) = (self.mutes.lock().clone(), 0);
        let since_ms = self.context.unix_ms().saturating_sub(REVOKED_FOR.as_millis() as u64);
        for (player, mute, changed_ms) in mutes {
            if changed_ms >= since_ms {
                written += u64::from(self.store().rewrite_mute(player, &mute, changed_ms).await?);
            }
        }
        Ok(written)
    }

    fn note_rewritten(&self, written: Result<u64, StoreError>) {
        match written {
            Ok(0) => {}
            Ok(rows) => {
                self.context.metrics().access_rewritten.inc_by(rows);
                tracing::warn!(
                    rows,
                    "lost accounts, sign-ins, passwords, bans or erasures were written again"
                );
            }
            Err(error) if error.is_lasting() => {
                let error = &error as &dyn std::error::Error;
                tracing::error!(
                    error,
                    "lost accounts, sign-ins, passwords, bans or erasures cannot be written again"
                );
            }
            Err(error) => tracing::debug!(error = &error as &dyn std::error::Error, "accounts are checked later"),
        }
    }

    /// Forwards sign-outs or password changes to the other nodes immediately, because the database may lose one before they have read it.
    async fn relay<T: Clone>(&self, mut news: Receiver<T>, request: fn(Vec<T>) -> PeerRequest) {
        loop {
            let mut all = match news.recv().await {
                Ok(first) => vec![first],
                Err(RecvError::Lagged(_)) => continue,
                Err(RecvError::Closed) => return,
            };
            all.extend(std::iter::from_fn(|| news.try_recv().ok()).take(RELAYED_AT_ONCE - 1));
            self.store().note_notable_write();
            self.peers.ask_all_within(&request(all), ASK_WITHIN).await;
        }
    }
}

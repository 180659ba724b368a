//! Acts on one player for the whole cluster: finds and ends their sessions, bans and mutes, exports and erases.
//!
//! A change is stored first. Then all nodes are notified, which only saves the few seconds until they would read it from the database.
//! `http` has the calls by which players export and erase themselves, and `upkeep` has the background work.

mod access;
pub(crate) mod export;
pub mod http;
pub mod upkeep;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use rookery_auth::{Accounts, REFRESH_LIFETIME};
use rookery_cluster::context::NodeContext;
use rookery_cluster::peers::{Gathered, Peers};
use rookery_config::EndpointEvent;
use rookery_hosting::modules::{Modules, unavailable};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::players::{Access, PlayerAccess, PlayerSession};
use rookery_protocol::peer::{PeerAnswer, PeerRequest};
use rookery_protocol::{NodeName, PlayerId};
use rookery_store::personal::{ErasureCause, ErasureProgress};
use rookery_store::{PlayerRow, Sanction, SanctionKind, Store, StoreError};

/// The timeout of a query to the other nodes, such as for a player's sessions.
const ASK_WITHIN: Duration = Duration::from_secs(1);

/// How long an operator's command waits for each node to confirm it. Nodes that do not are reported to the operator.
const CONFIRMED_WITHIN: Duration = Duration::from_secs(3);

const REFRESH_MS: u64 = REFRESH_LIFETIME.as_millis() as u64;

/// A player's sessions on the nodes that have answered, and the names of the other nodes.
pub(crate) struct Sessions {
    pub(crate) all: Vec<(NodeName, PlayerSession)>,
    pub(crate) unanswered: Vec<String>,
}

/// This node's service for acting on players anywhere in the cluster: their sessions, bans, mutes, export and erasure.
pub struct Players {
    context: Arc<NodeContext>,
    peers: Peers,
    modules: Modules,
    accounts: Arc<Accounts>,
    /// The recent mutes and unmutes made through this node, newest first, each with the time of the change.
    mutes: Mutex<VecDeque<(PlayerId, Sanction, u64)>>,
}

impl Players {
    pub fn new(context: Arc<NodeContext>, peers: Peers, modules: Modules, accounts: Arc<Accounts>) -> Arc<Self> {
        accounts.set_password_endpoints(listening(&context, EndpointEvent::PasswordChanged));
        Arc::new(Self {
            context,
            peers,
            modules,
            accounts,
            mutes: Mutex::default(),
        })
    }

    pub(crate) fn context(&self) -> &NodeContext {
        &self.context
    }

    pub(crate) fn store(&self) -> &Store {
        self.context.store()
    }

    /// Reads a player's account row. Fails if they have no account.
    pub(crate) async fn find(&self, player: PlayerId) -> Result<PlayerRow, Refusal> {
        match stored(self.store().player_row(player).await)? {
            Some(row) => Ok(row),
            None => Err(self.not_found(player).await),
        }
    }

    /// A player's sessions.
    pub(crate) async fn sessions(&self, player: PlayerId) -> Sessions {
        self.ask_all(PeerRequest::Sessions { player }, ASK_WITHIN).await
    }

    /// Ends a player's sessions, and returns them.
    pub(crate) async fn disconnect(&self, player: PlayerId, reason: String) -> Sessions {
        self.ask_all(PeerRequest::Disconnect { player, reason }, CONFIRMED_WITHIN)
            .await
    }

    /// Bans or mutes a player, and returns the time of the change and the nodes that have not confirmed it.
    pub(crate) async fn impose(
        &self,
        player: PlayerId,
        kind: SanctionKind,
        sanction: &Sanction,
    ) -> Result<(u64, Vec<String>), Refusal> {
        let Some(changed_ms) = stored(self.store().impose((player, kind), sanction, REFRESH_MS).await)? else {
            return Err(self.not_found(player).await);
        };
        let mut unanswered = Vec::new();
        match kind {
            SanctionKind::Ban => {
                self.context.metrics().bans.inc();
                let (reason, until_ms) = (sanction.reason.clone(), sanction.until_ms);
                unanswered = self
                    .announce(player, changed_ms, Access::Banned { reason, until_ms })
                    .await;
                self.settle_ban(player).await;
            }
            SanctionKind::Mute => {
                self.context.metrics().mutes.inc();
                self.remember_mute(player, sanction.clone(), changed_ms);
                self.tell_position().await;
            }
        }
        Ok((changed_ms, unanswered))
    }

    /// Ends a ban or a mute, if there is one. Returns the nodes that have not confirmed the end of a ban.
    pub(crate) async fn lift(&self, player: PlayerId, kind: SanctionKind) -> Result<Vec<String>, Refusal> {
        self.find(player).await?;
        let lifted = stored(self.store().lift((player, kind), REFRESH_MS).await)?;
        if let (Some(changed_ms), SanctionKind::Ban) = (lifted, kind) {
            let (reason, until_ms) = (String::new(), Some(0));
            let access = Access::Banned { reason, until_ms };
            let unanswered = self.announce(player, changed_ms, access).await;
            self.settle_ban(player).await;
            return Ok(unanswered);
        } else if let Some(changed_ms) = lifted {
            let over = Sanction {
                reason: String::new(),
                author: "unknown".into(),
                until_ms: Some(0),
            };
            self.remember_mute(player, over, changed_ms);
            self.tell_position().await;
        }
        Ok(Vec::new())
    }

    /// Removes a banned player's scores from the rankings, or restores them after a ban. If that fails, the leaderboards' background task
    /// does it later.
    async fn settle_ban(&self, player: PlayerId) {
        if let Err(error) = self.store().settle_ban(player).await {
            tracing::debug!(%player, error = &error as &dyn std::error::Error, "scores not settled after a ban");
        }
    }

    /// Begins or continues the erasure of a player, and works on it for at most `within`. The background task finishes the rest. Also
    /// returns the nodes that have not confirmed the erasure.
    pub(crate) async fn erase(
        &self,
        player: PlayerId,
        cause: ErasureCause,
        within: Duration,
    ) -> Result<(ErasureProgress, Vec<String>), Refusal> {
        let (store, until) = (self.store(), Instant::now() + within);
        if !stored(store.knows_player(player).await)? && stored(store.erased_at(player).await)?.is_none() {
            return Err(self.not_found(player).await);
        }
        if stored(store.begin_erasure(player, cause).await)? {
            self.context.metrics().players_erased.inc();
            tracing::info!(%player, cause = cause.as_str(), "a player is erased");
        }
        let unanswered = self.announce(player, 0, Access::Erased).await;
        Ok((stored(self.continue_erasure(player, until).await)?, unanswered))
    }

    async fn continue_erasure(&self, player: PlayerId, until: Instant) -> Result<ErasureProgress, StoreError> {
        let listening = listening(&self.context, EndpointEvent::PlayerErased);
        Box::pin(self.store().continue_erasure(player, &listening, until)).await
    }

    pub(crate) async fn not_found(&self, player: PlayerId) -> Refusal {
        match self.store().erased_at(player).await {
            Ok(Some(at)) => Refusal::new(ErrorCode::PlayerNotFound, "the player is erased").with("erased_at", at),
            Ok(None) => Refusal::new(ErrorCode::PlayerNotFound, "there is no such player"),
            Err(error) => unavailable(&error),
        }
    }

    /// Notifies all nodes of a change in a player's access. Returns the nodes that have not confirmed it.
    async fn announce(&self, player: PlayerId, changed_ms: u64, access: Access) -> Vec<String> {
        let change = PlayerAccess {
            player,
            changed_ms,
            access,
        };
        let asking = self.ask_all(PeerRequest::Access(change), CONFIRMED_WITHIN);
        let (answers, ()) = tokio::join!(asking, self.tell_position());
        answers.unanswered
    }

    /// Asks all nodes, this one first, and returns the sessions that they name.
    async fn ask_all(&self, request: PeerRequest, within: Duration) -> Sessions {
        let here = self.peers.ask_here(request.clone()).await;
        let Gathered {
            mut answers,
            unanswered,
        } = self.peers.gather(&request, within).await;
        answers.push((self.context.local().name.clone(), here));
        let mut all = Vec::new();
        for (node, answer) in answers {
            if let PeerAnswer::Sessions(sessions) = answer {
                all.extend(sessions.into_iter().map(|session| (node.clone(), session)));
            }
        }
        all.sort_by_key(|(_, session)| session.session);
        Sessions { all, unanswered }
    }
}

/// The names of the endpoints that get webhooks of this event.
fn listening(context: &NodeContext, event: EndpointEvent) -> Vec<String> {
    let endpoints = context.config().endpoints.by_name.iter();
    let listening = endpoints.filter(|(_, endpoint)| endpoint.events.contains(&event));
    listening.map(|(name, _)| name.clone()).collect()
}

pub(crate) fn stored<T>(result: Result<T, StoreError>) -> Result<T, Refusal> {
    result.map_err(|error| unavailable(&error))
}

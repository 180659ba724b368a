//! Serves the `player.*` requests to rename oneself and find players by name. A new name must pass the sign-up rules and gate function.

use std::sync::Arc;

use rookery_auth::{Rates, name};
use rookery_backend::{Backend, Player};
use rookery_base::metrics::RateClass;
use rookery_boxed::boxed;
use rookery_config::Registration;
use rookery_hosting::modules::unavailable;
use rookery_protocol::PlayerId;
use rookery_protocol::client::{PlayerMessage, PlayerRequest, ServerMessage};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_session::Session;
use rookery_session::listener::Listener;
use rookery_store::{Namesakes, Rename, RenameLimit, RenameOutcome};

/// The service that renames players and finds them by name.
pub struct Names {
    backend: Arc<Backend>,
    searches: Rates<PlayerId>,
}

#[boxed]
impl Names {
    pub fn new(backend: &Arc<Backend>) -> Arc<Self> {
        let context = backend.context();
        let refused = context.metrics().rate_limited(RateClass::Searches);
        Arc::new(Self {
            backend: Arc::clone(backend),
            searches: Rates::new(context.config().limits.searches, "limits.searches", refused),
        })
    }

    /// Serves a request of a session.
    ///
    /// # Errors
    /// The refusal that the client gets.
    pub(crate) async fn request(
        self: Arc<Self>,
        session: Arc<Session>,
        request: PlayerRequest,
    ) -> Result<Option<ServerMessage>, Refusal> {
        Ok(Some(ServerMessage::Player(match request {
            PlayerRequest::Rename { name } => self.rename(&session, &name).await?,
            PlayerRequest::Find { name } => self.find(session.player(), &name).await?,
            PlayerRequest::Current => {
                return Err(Refusal::new(ErrorCode::Internal, "the matchmaker serves this request"));
            }
        })))
    }

    async fn rename(&self, session: &Session, typed: &str) -> Result<PlayerMessage, Refusal> {
        let (limit, name) = (self.limit()?, name::display(typed).map_err(bad_name)?);
        let rename = Rename {
            player: session.player(),
            key: name::key(&name),
            known_as: name::keys(&name),
            name,
            limit,
        };
        match self.rename_through_gate(session, &rename).await? {
            RenameOutcome::Done(renamed) => {
                session.hub().renamed(&renamed);
                Ok(PlayerMessage::Renamed { name: renamed.name })
            }
            RenameOutcome::NameTaken => Err(Refusal::new(ErrorCode::NameTaken, "the name is taken")),
            RenameOutcome::TooOften { retry_ms } => {
                self.backend.context().metrics().rate_limited(RateClass::Renames).inc();
                let message = "the player has changed their name too often (auth.renames, auth.rename_every)";
                let refusal = Refusal::new(ErrorCode::RateLimited, message);
                Err(refusal.with("setting", "auth.renames").with("retry_ms", retry_ms))
            }
            RenameOutcome::UnknownPlayer => {
                Err(Refusal::new(ErrorCode::Forbidden, "the player has no account any more"))
            }
        }
    }

    async fn rename_through_gate(&self, session: &Session, rename: &Rename) -> Result<RenameOutcome, Refusal> {
        let store = self.backend.context().store();
        if self.backend.has_gates() {
            // The gate may charge for a name, so it is asked only about a change that can happen.
            let outcome = store.rename_without_change(rename).await;
            if let Some(outcome) = outcome.map_err(|error| unavailable(&error))? {
                return Ok(outcome);
            }
            self.backend
                .gate_name(Some(Player::of(session)), "player", &rename.name)
                .await?;
        }
        store.rename_player(rename).await.map_err(|error| unavailable(&error))
    }

    /// The configured rate limit for renaming, or a refusal if players may not change their names on this server.
    fn limit(&self) -> Result<RenameLimit, Refusal> {
        let auth = &self.backend.context().config().auth;
        let refused = |why| Err(Refusal::new(ErrorCode::Forbidden, why));
        match (auth.registration, auth.renames) {
            (Registration::External, _) => refused("this server's players get their names where they sign in"),
            (Registration::Open | Registration::Closed, 0) => {
                refused("players do not change their names here (auth.renames)")
            }
            (Registration::Open | Registration::Closed, count) => Ok(RenameLimit {
                count,
                every_ms: auth.rename_every.as_millis() as u64,
            }),
        }
    }

    async fn find(&self, asker: PlayerId, typed: &str) -> Result<PlayerMessage, Refusal> {
        self.searches.admit(&asker)?;
        let (store, name) = (self.backend.context().store(), name::sought(typed).map_err(bad_name)?);
        let found = store.namesakes(&name, &name::keys(&name), asker).await;
        let Namesakes { players, more } = found.map_err(|error| unavailable(&error))?;
        Ok(PlayerMessage::Found { players, more })
    }
}

fn bad_name(why: String) -> Refusal {
    Refusal::new(ErrorCode::BadMessage, why)
}

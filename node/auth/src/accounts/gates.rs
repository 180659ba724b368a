//! The game's say in who signs in, and under which name. Without gates nothing here costs anything.

use std::pin::Pin;
use std::sync::Arc;

use rookery_protocol::error::Refusal;
use rookery_store::{CredentialKind, Player};

use super::super::error::AuthError;
use super::{Accounts, Opening};

/// The answer of a gate, once it has run.
pub type Passed = Pin<Box<dyn Future<Output = Result<(), Refusal>> + Send>>;

/// The gates of a game.
pub trait Gates: Send + Sync {
    /// Whether a player may sign in by this method: `guest`, `register`, `login` or `session`. `is_new` says that the account is about to
    /// be opened.
    fn sign_in(self: Arc<Self>, player: Player, method: &'static str, is_new: bool) -> Passed;

    /// Whether a player may take this name. There is none if the account is about to be opened.
    fn name(self: Arc<Self>, player: Option<Player>, name: String) -> Passed;
}

impl Accounts {
    /// Has these gates asked from now on. Only the first call counts.
    pub fn set_gates(&self, gates: Arc<dyn Gates>) {
        let _ = self.gates.set(gates);
    }

    pub(super) async fn gate_sign_in(&self, player: &Player, method: &'static str) -> Result<(), AuthError> {
        let Some(gates) = self.gates.get().cloned() else {
            return Ok(());
        };
        Ok(gates.sign_in(player.clone(), method, false).await?)
    }

    pub(super) async fn gate_name(&self, player: impl Into<Option<Player>>, name: &str) -> Result<(), AuthError> {
        let Some(gates) = self.gates.get().cloned() else {
            return Ok(());
        };
        Ok(gates.name(player.into(), name.to_owned()).await?)
    }

    /// Asks the gates before an account is opened or a guest returns, so that a refusal leaves nothing behind.
    pub(super) async fn gate_opening(&self, opening: &Opening) -> Result<(), AuthError> {
        let Some(gates) = self.gates.get() else { return Ok(()) };
        let (method, known) = match &opening.credential {
            // The name of a provider's player has passed its gate, or is one of ours.
            Some(given) if given.kind == CredentialKind::External => {
                let (id, name) = (opening.player, opening.name.clone());
                return Ok(Arc::clone(gates).sign_in(Player { id, name }, "register", true).await?);
            }
            Some(given) if given.kind == CredentialKind::Password => ("register", None),
            Some(device) => ("guest", self.store.find_credential(device.kind, &device.key).await?),
            None => ("guest", None),
        };
        let (known, name) = (known.map(|known| known.player), opening.name.clone());
        let is_chosen = opening.rename || method == "register";
        if is_chosen && known.as_ref().is_none_or(|known| known.name != name) {
            Arc::clone(gates).name(known.clone(), name.clone()).await?;
        }
        let (is_new, id) = (known.is_none(), opening.player);
        let player = known.unwrap_or(Player { id, name });
        Ok(Arc::clone(gates).sign_in(player, method, is_new).await?)
    }
}

//! The game's say in who signs in, and under which name. Without gates nothing here costs anything.

use std::pin::Pin;
use std::sync::Arc;

use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_store::{AccountOutcome, CredentialKind, NewAccount, OnExisting, Player, StoreError};

use super::super::error::AuthError;
use super::Accounts;

/// The answer of a gate, once it has run.
pub type Passed = Pin<Box<dyn Future<Output = Result<(), Refusal>> + Send>>;

/// The decision of the gates about a new account, once they have run.
pub type Decided = Pin<Box<dyn Future<Output = Result<Admitted, Refusal>> + Send>>;

/// An account that is about to be opened.
#[derive(Debug, Clone)]
pub struct Applicant {
    pub account: NewAccount,
    /// `guest` or `register`.
    pub method: &'static str,
    /// The name is not one of ours, so its gate is asked.
    pub is_name_chosen: bool,
}

/// The gates' decision on an [`Applicant`].
#[derive(Debug)]
pub enum Admitted {
    /// They allow the account, and have written nothing.
    Passed,
    /// They allow it, and have tried to open it together with their commit. A credential that exists is `Taken`.
    Written(AccountOutcome),
    /// The name is not allowed. Nothing was written.
    NameRefused(Refusal),
}

impl Applicant {
    pub fn player(&self) -> Player {
        let (id, name) = (self.account.player, self.account.name.clone());
        Player { id, name }
    }
}

/// The gates of a game.
pub trait Gates: Send + Sync {
    /// Whether a player may sign in by this method: `guest`, `register`, `login` or `session`. `is_new` says that the account is about to
    /// be opened.
    fn sign_in(self: Arc<Self>, player: Player, method: &'static str, is_new: bool) -> Passed;

    /// Whether a player may take this name. There is none if the account is about to be opened.
    fn name(self: Arc<Self>, player: Option<Player>, name: String) -> Passed;

    /// Asks both gates about a new account. Gates that write open the account themselves, so that their commit counts only with it.
    fn open(self: Arc<Self>, applicant: Applicant) -> Decided;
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

    /// Opens an account or signs its holder in, if the gates allow it. A refusal leaves nothing behind. A new account gets the first of the
    /// `offered` names that they allow, or else its own.
    pub(super) async fn open_gated(
        &self,
        account: NewAccount,
        offered: Vec<String>,
    ) -> Result<AccountOutcome, AuthError> {
        let kind = account.credential.as_ref().map(|credential| credential.kind);
        // Otherwise the holder of a lost credential would get a second account.
        if kind.is_some() && self.store.may_lack_sign_ins() && self.holder_of(&account).await?.is_none() {
            self.store.await_lost_sign_ins().await;
        }
        let (method, returning) = match kind {
            Some(CredentialKind::External | CredentialKind::Password) => ("register", "login"),
            Some(CredentialKind::Device) | None => ("guest", "guest"),
        };
        let is_chosen = account.rename || kind == Some(CredentialKind::Password);
        let mut offered = offered.into_iter();
        let adopted = account
            .credential
            .as_ref()
            .filter(|_| account.on_existing == OnExisting::Adopt);
        let holder = async {
            match (self.gates.get(), kind) {
                (Some(_), Some(CredentialKind::Device)) => self.holder_of(&account).await,
                _ => Ok(None),
            }
        };
        let (allowed, holder) = tokio::join!(self.unless_holder_banned(adopted), holder);
        allowed?;
        let Some(gates) = self.gates.get() else {
            let name = offered.next().unwrap_or(account.name);
            return Ok(self.store.open_account(NewAccount { name, ..account }).await?);
        };
        if let Some(known) = holder? {
            return self.adopt(known, account, returning).await;
        }
        loop {
            let offer = offered.next();
            let is_offered = offer.is_some();
            let name = offer.unwrap_or_else(|| account.name.clone());
            let account = NewAccount {
                name,
                ..account.clone()
            };
            let applicant = Applicant {
                account: account.clone(),
                method,
                is_name_chosen: is_offered || is_chosen,
            };
            return match Arc::clone(gates).open(applicant).await? {
                Admitted::NameRefused(_) if is_offered => continue,
                Admitted::NameRefused(refusal) => Err(refusal.into()),
                Admitted::Passed => Ok(self.store.open_account(account).await?),
                // Another first sign-in with this credential was faster.
                Admitted::Written(AccountOutcome::Taken) if account.on_existing == OnExisting::Adopt => {
                    let known = self.holder_of(&account).await?.ok_or(StoreError::Busy)?;
                    self.adopt(known, account, returning).await
                }
                Admitted::Written(outcome) => Ok(outcome),
            };
        }
    }

    async fn holder_of(&self, account: &NewAccount) -> Result<Option<Player>, StoreError> {
        let Some(credential) = &account.credential else {
            return Ok(None);
        };
        let found = self.store.find_credential(credential.kind, &credential.key).await?;
        Ok(found.map(|found| found.player))
    }

    /// Signs in the player who has the account's credential.
    async fn adopt(
        &self,
        known: Player,
        account: NewAccount,
        method: &'static str,
    ) -> Result<AccountOutcome, AuthError> {
        if account.rename && known.name != account.name && !self.store.keeps_name(known.id).await? {
            self.gate_name(known.clone(), &account.name).await?;
        }
        self.gate_sign_in(&known, method).await?;
        Ok(self.store.open_account(account).await?)
    }
}

//! Signs players in with a provider, and links providers and devices to the account that they have.
//!
//! Invariant: only a provider's subject finds an account. Nothing here merges two accounts, or takes a credential from one.

use std::sync::Arc;

use rookery_boxed::boxed;
use rookery_protocol::error::Refusal;
use rookery_protocol::{ErrorCode, PlayerId};
use rookery_store::{
    Basis, CredentialKind, HeldCredential, Linking, NewCredential, OnExisting, Unlink, Unlinking, provider_key,
};
use tokio_util::sync::CancellationToken;

use super::super::error::{AuthError, TokenError};
use super::super::providers::{self, Proof, Providers, Verified};
use super::{
    Accounts, CLOSED, EXTERNAL, IssuedTokens, OpenPolicy, Opening, checked_name, device_key, guest_name, new_player,
};

/// A player who has signed in with a provider.
pub(crate) struct ProviderSignIn {
    pub(crate) tokens: IssuedTokens,
    pub(crate) created: bool,
    /// The provider's access token, for the client.
    pub(crate) provider_token: Option<String>,
}

/// A player authenticated by an access token, with its sign-in. They may change their credentials unless that sign-in is revoked.
pub(crate) struct Holder {
    pub(crate) player: PlayerId,
    pub(crate) sign_in: String,
}

impl Holder {
    fn basis(&self) -> Option<Basis<'_>> {
        Some(Basis::SignIn(&self.sign_in))
    }
}

#[boxed]
impl Accounts {
    /// Lets players sign in with these providers from now on. Only the first call counts.
    pub fn set_providers(&self, providers: Providers) {
        let _ = self.providers.set(providers);
    }

    /// Revokes the providers' tokens of players who have left, until `shutdown`. Returns at once if no provider has such tokens.
    pub async fn revoke_provider_tokens(self: Arc<Self>, shutdown: CancellationToken) {
        if let Some(providers) = self.providers.get() {
            shutdown.run_until_cancelled(providers.keep_revoking(&self.store)).await;
        }
    }

    /// Signs in the player who has the provider's subject. If there is none, opens an account, with `name` as the requested name.
    pub(crate) async fn sign_in_with(
        &self,
        provider: &str,
        proof: Proof,
        name: Option<String>,
    ) -> Result<ProviderSignIn, AuthError> {
        let is_open = match &self.policy {
            OpenPolicy::Open => true,
            OpenPolicy::Closed => false,
            OpenPolicy::External { .. } => return Err(EXTERNAL),
        };
        let (key, verified) = self.verify_proof(provider, proof).await?;
        let (tokens, created) = match self.store.find_credential(CredentialKind::External, &key).await? {
            Some(known) => {
                self.gate_sign_in(&known.player, "login").await?;
                let basis = Basis::Credential(CredentialKind::External, &key);
                (self.sign_in(known.player, basis).await?, false)
            }
            None if is_open => {
                let player = new_player()?;
                let credential = NewCredential {
                    kind: CredentialKind::External,
                    key: key.clone(),
                    secret: None,
                };
                let opening = Opening {
                    player,
                    name: guest_name(player).replace("guest", "player"),
                    rename: false,
                    credential: Some(credential),
                    // Two first sign-ins at the same moment get one account.
                    on_existing: OnExisting::Adopt,
                };
                // The player did not choose these names for this game, so a refusal must not keep them out.
                let offered = [name, verified.name.clone()].into_iter().flatten();
                let offered = offered.filter_map(|name| checked_name(&name).ok()).collect();
                let tokens = self.open_account_named(opening, offered).await?;
                let created = tokens.player.id == player;
                (tokens, created)
            }
            None => return Err(CLOSED),
        };
        let provider_token = self.keep_grant(tokens.player.id, &key, verified).await?;
        Ok(ProviderSignIn {
            tokens,
            created,
            provider_token,
        })
    }

    /// Returns the player of an access token, who may change their credentials.
    pub(crate) async fn account_holder(&self, access_token: &str) -> Result<Holder, AuthError> {
        match &self.policy {
            OpenPolicy::Open | OpenPolicy::Closed => self.authenticate(access_token).await.map(|identity| Holder {
                player: identity.player,
                sign_in: identity.family.unwrap_or_default(),
            }),
            OpenPolicy::External { .. } => Err(EXTERNAL),
        }
    }

    pub(crate) async fn credentials(&self, player: PlayerId) -> Result<Vec<HeldCredential>, AuthError> {
        Ok(self.store.held_credentials(player).await?)
    }

    /// Links a provider's identity to a player's account. Returns the provider's access token, if it has one for the client.
    pub(crate) async fn link_provider(
        &self,
        holder: &Holder,
        provider: &str,
        proof: Proof,
    ) -> Result<Option<String>, AuthError> {
        let (key, verified) = self.verify_proof(provider, proof).await?;
        self.link(holder, CredentialKind::External, &key).await?;
        self.keep_grant(holder.player, &key, verified).await
    }

    pub(crate) async fn link_device(&self, holder: &Holder, device: &str) -> Result<(), AuthError> {
        let placeholder =
            || AuthError::BadRequest("device is a placeholder that many devices share; send a random text".into());
        let key = device_key(device)?.ok_or_else(placeholder)?;
        self.link(holder, CredentialKind::Device, &key).await
    }

    /// Unlinks a provider (even one that is no longer configured) or all devices from a player's account.
    pub(crate) async fn unlink(&self, holder: &Holder, which: Unlink<'_>) -> Result<(), AuthError> {
        if let Unlink::Provider(name) = which {
            let held = self.credentials(holder.player).await?;
            let mut linked = held.iter().filter_map(HeldCredential::provider);
            if !linked.any(|(provider, _)| provider == name) {
                // A name with a typing error must not look like a success.
                return self.providers()?.require(name);
            }
        }
        match self
            .store
            .unlink_credentials_on(holder.player, which, holder.basis())
            .await?
        {
            Unlinking::Done => {
                self.providers.get().inspect(|providers| providers.revoke_soon());
                Ok(())
            }
            Unlinking::Last => Err(last_credential()),
            Unlinking::UnknownPlayer => Err(TokenError::Expired.into()),
        }
    }

    async fn link(&self, holder: &Holder, kind: CredentialKind, key: &str) -> Result<(), AuthError> {
        match self
            .store
            .link_credential_on(holder.player, kind, key, holder.basis())
            .await?
        {
            Linking::Done => Ok(()),
            Linking::Taken => Err(conflict("taken", "another player signs in this way")),
            Linking::HasOther => Err(conflict(
                "has_other",
                "another account of this provider is linked; unlink it first",
            )),
            Linking::TooManyDevices => Err(conflict(
                "too_many_devices",
                "the account has too many devices; unlink them first",
            )),
            Linking::UnknownPlayer => Err(TokenError::Expired.into()),
        }
    }

    fn providers(&self) -> Result<&Providers, AuthError> {
        self.providers.get().ok_or_else(|| providers::unknown(Vec::new()))
    }

    /// Verifies a sign-in proof with its provider. Returns the credential's key, and the provider's answer.
    async fn verify_proof(&self, provider: &str, proof: Proof) -> Result<(String, Verified), AuthError> {
        let verified = self.providers()?.verify(provider, proof).await?;
        let key = provider_key(provider, &verified.subject);
        if let Some(former) = &verified.former_subject {
            self.store
                .move_provider_key(&provider_key(provider, former), &key)
                .await?;
        }
        Ok((key, verified))
    }

    /// Stores the provider's refresh token, and returns its access token.
    async fn keep_grant(&self, player: PlayerId, key: &str, verified: Verified) -> Result<Option<String>, AuthError> {
        if let Some(token) = &verified.refresh_token {
            self.store.keep_provider_token(player, key, token).await?;
        }
        Ok(verified.access_token)
    }
}

pub(super) fn last_credential() -> AuthError {
    conflict("last_credential", "the account would have no way left to sign in")
}

fn conflict(reason: &'static str, message: &'static str) -> AuthError {
    AuthError::Refused(Refusal::new(ErrorCode::AccountConflict, message).with("reason", reason))
}

//! Sign-in providers, and the ways to sign in to one's own account.

use std::fmt;

use rookery_protocol::ErrorCode;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::account::{self, Adoption};
use crate::command::{Command, Status, ask};
use crate::error::Error;
use crate::rookery::{Connect, Rookery};

/// Proves to a sign-in provider of the server who the player is. `docs/reference/accounts.md` says which fields each provider takes.
#[derive(Clone, Default, PartialEq, Eq, Serialize)]
pub struct Proof {
    /// An ID token, a Steam ticket in hexadecimal, or Discord's access token.
    pub token: Option<String>,
    /// An authorization code of Apple or Discord.
    pub code: Option<String>,
    /// The nonce with which the ID token was requested.
    pub nonce: Option<String>,
    /// The `redirect_uri` with which the code was requested.
    pub redirect_uri: Option<String>,
    /// The PKCE verifier of Discord's code.
    pub code_verifier: Option<String>,
    /// The name that a new account gets if the server allows it.
    pub name: Option<String>,
}

impl Proof {
    /// Makes a proof that has only a token.
    pub fn token(token: impl Into<String>) -> Self {
        Self {
            token: Some(token.into()),
            ..Self::default()
        }
    }

    fn request(&self, provider: &str) -> Value {
        let mut request = json!(self);
        request["provider"] = provider.into();
        request
    }
}

impl fmt::Debug for Proof {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The other fields are secrets.
        f.debug_struct("Proof")
            .field("name", &self.name)
            .finish_non_exhaustive()
    }
}

/// The result of [`Connect::sign_in`].
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[non_exhaustive]
pub struct ProviderSignIn {
    /// The player's name.
    pub name: String,
    /// Whether this sign-in created the account.
    pub created: bool,
    /// Discord's access token, if the proof was an authorization code.
    pub provider_token: Option<String>,
}

/// One way to sign in to an account.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[non_exhaustive]
pub struct Credential {
    /// The credential's type: `device`, `password`, `provider` or `external`.
    pub kind: String,
    /// The provider's name, for the kind `provider`.
    pub provider: Option<String>,
    /// The player's id at the sign-in provider.
    pub subject: Option<String>,
    /// When it was added, in Unix milliseconds.
    pub created_at: u64,
}

/// The result of [`Rookery::link`].
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[non_exhaustive]
pub struct Linked {
    /// All ways to sign in to the account, the oldest first.
    pub credentials: Vec<Credential>,
    /// Discord's access token, if the proof was an authorization code.
    pub provider_token: Option<String>,
}

impl Connect {
    /// Signs in with one of the server's providers, such as `steam`. To keep what a guest has, use [`Rookery::link`] instead.
    ///
    /// # Errors
    /// As for [`Connect::guest`]; `unauthenticated` if the proof is refused, `unavailable` if the provider cannot be asked.
    pub async fn sign_in(self, provider: &str, proof: &Proof) -> Result<(Rookery, ProviderSignIn), Error> {
        let answer = account::post(self.places()?.all(), "provider", proof.request(provider)).await?;
        let (account, signed_in) = (account::read(&answer, None), read(answer)?);
        Ok((self.begin(account).await?, signed_in))
    }
}

impl Rookery {
    /// Lists the ways to sign in to this account, the oldest first.
    ///
    /// # Errors
    /// The server refuses, or does not answer.
    pub async fn credentials(&self) -> Result<Vec<Credential>, Error> {
        self.listing("credentials", json!({})).await
    }

    /// Lets the player sign in with a provider from now on. They keep their id and all their data, and are no guest any more.
    ///
    /// # Errors
    /// As for [`Connect::sign_in`]; `account.conflict` if that account of the provider belongs to another player.
    pub async fn link(&self, provider: &str, proof: &Proof) -> Result<Linked, Error> {
        let linked = read(self.account_call("link", proof.request(provider)).await?)?;
        if self.status().account.guest.is_some() {
            ask(&self.handle.commands, |reply| Command::Adopt(Adoption::Link, reply)).await?;
        }
        Ok(linked)
    }

    /// Links a device id to this account, so that a guest sign-in with that id opens this account.
    ///
    /// # Errors
    /// `account.conflict` if the device belongs to another player.
    pub async fn link_device(&self, device: &str) -> Result<Vec<Credential>, Error> {
        self.listing("link", json!({"device": device})).await
    }

    /// Removes a provider.
    ///
    /// # Errors
    /// `account.conflict` if no other way to sign in would be left.
    pub async fn unlink(&self, provider: &str) -> Result<Vec<Credential>, Error> {
        self.listing("unlink", json!({"provider": provider})).await
    }

    /// Removes all devices.
    ///
    /// # Errors
    /// As for [`Rookery::unlink`].
    pub async fn unlink_devices(&self) -> Result<Vec<Credential>, Error> {
        self.listing("unlink", json!({"devices": true})).await
    }

    pub(crate) async fn listing(&self, call: &'static str, body: Value) -> Result<Vec<Credential>, Error> {
        Ok(read::<Linked>(self.account_call(call, body).await?)?.credentials)
    }

    /// Posts to `/v1/auth/CALL` with the access token, which is renewed once if it has expired.
    pub(crate) async fn account_call(&self, call: &'static str, body: Value) -> Result<Value, Error> {
        let post = || async {
            if call == "password" {
                self.unite().await?;
            }
            let Status { account, url, .. } = self.status();
            account::post_as(vec![url], call, body.clone(), Some(account.access_token)).await
        };
        let player = self.status().account.player;
        match post().await {
            // With `provider` it is the provider's token that was refused.
            Err(error) if error.is(ErrorCode::Unauthenticated) && !error.details.contains_key("provider") => {
                ask(&self.handle.commands, Command::Renew).await?;
                let renewed = self.status();
                // A new guest may have taken the place of one whose account is gone.
                if !player.is_empty() && renewed.account.player != player {
                    return Err(error);
                }
                post().await
            }
            answered => answered,
        }
    }
}

pub(crate) fn read<T: DeserializeOwned>(answer: Value) -> Result<T, Error> {
    serde_json::from_value(answer).map_err(|error| Error::new(ErrorCode::BadMessage, error.to_string()))
}

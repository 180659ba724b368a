//! Claiming, changing, removing and resetting a player's password.

use std::time::Duration;

use rookery_protocol::ErrorCode;
use serde::Deserialize;
use serde_json::json;

use crate::account::{self, Adoption, Kept};
use crate::command::{Command, ask};
use crate::error::Error;
use crate::linking::{Credential, read};
use crate::rookery::{Connect, Rookery};

/// How long a password change waits for the session to reopen with the newest token. After that it goes ahead, so that a player who cannot
/// reconnect can still change their password.
const REOPEN_WITHIN: Duration = Duration::from_secs(10);

/// The result of [`Connect::reset_password`].
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[non_exhaustive]
pub struct PasswordReset {
    /// The player's id.
    pub player: String,
    /// The name for [`Connect::login`].
    pub name: String,
    /// The ways to sign in that the account has now.
    pub credentials: Vec<Credential>,
}

impl Connect {
    /// Sets a new password with a reset code, and ends all sign-ins of the code's account. It does not sign in: call [`Connect::login`]
    /// next. `name` is used only if the account has no password and its name is taken.
    ///
    /// # Errors
    /// `unauthenticated` if the code is unknown, used or expired. After [`Code::Network`](crate::Code::Network) the password may be set.
    pub async fn reset_password(&self, code: &str, password: &str, name: Option<&str>) -> Result<PasswordReset, Error> {
        let mut request = json!({"code": code, "password": password});
        if let Some(name) = name {
            request["name"] = name.into();
        }
        read(account::post(self.places()?.all(), "reset", request).await?)
    }
}

impl Rookery {
    /// Gives the guest a name and a password. The player keeps their id, their data and their seats.
    ///
    /// # Errors
    /// `name.taken`; `forbidden` if the player has a password already.
    pub async fn claim(&self, name: &str, password: &str) -> Result<(), Error> {
        let request = json!({"name": name, "password": password});
        let account = account::read(&self.account_call("claim", request).await?, None);
        ask(&self.handle.commands, |reply| {
            Command::Adopt(Adoption::SignIn(account), reply)
        })
        .await
    }

    /// Signs the same player in again with new tokens, keeping their seats. A later password change then also revokes the earlier sign-in.
    ///
    /// # Errors
    /// As for [`Connect::login`]; `forbidden` if the name is another player's.
    pub async fn login_again(&self, name: &str, password: &str) -> Result<(), Error> {
        let places = vec![self.status().url];
        let account = account::named(places.clone(), "login", name, password).await?;
        if account.player != self.status().account.player {
            // Nobody else has these tokens, so it does no harm if they stay valid.
            let _ = account::revoke(places, account).await;
            let message = "that is another player: sign in with a new client";
            return Err(Error::new(ErrorCode::Forbidden, message));
        }
        ask(&self.handle.commands, |reply| {
            Command::Adopt(Adoption::SignIn(account), reply)
        })
        .await
    }

    /// Changes the password. The player's other sign-ins end and their devices are removed; this session continues. Show the player the
    /// providers in the result, since a thief may have linked one.
    ///
    /// # Errors
    /// `forbidden` if `current` is wrong or there is no password; `rate_limited` after too many guesses.
    pub async fn change_password(&self, current: &str, password: &str) -> Result<Vec<Credential>, Error> {
        self.listing("password", json!({"current": current, "password": password}))
            .await
    }

    /// Removes the password.
    ///
    /// # Errors
    /// As for [`Rookery::change_password`] and [`Rookery::unlink`].
    pub async fn remove_password(&self, current: &str) -> Result<Vec<Credential>, Error> {
        self.listing("unlink", json!({"password": current})).await
    }

    /// Makes the next account call, the account file and the session use the same sign-in, since a password change revokes all others.
    pub(crate) async fn unite(&self) -> Result<(), Error> {
        let own = self.status().account;
        let file = Kept::new(self.kept_in.clone()).open().await;
        let kept = file
            .ok()
            .flatten()
            .and_then(|file| file.account_of(&own.player).cloned());
        // A renewal takes the file's tokens.
        if kept.is_some_and(|kept| kept != own) {
            ask(&self.handle.commands, Command::Renew).await?;
        }
        let united = ask(&self.handle.commands, Command::Unite);
        tokio::time::timeout(REOPEN_WITHIN, united).await.unwrap_or(Ok(()))
    }
}

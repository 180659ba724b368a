//! Rechecks the credential behind a new sign-in or account link at the moment when that is written.
//!
//! A node verifies a password or a token first, and writes seconds later. A password change in between would miss that write, so a thief
//! who keeps signing in would survive the change. The write therefore locks the player's row, as the change does, and checks the credential
//! again.

use rookery_protocol::PlayerId;
use serde::{Deserialize, Serialize};

use super::StoreError;
use super::players::CredentialKind;
use super::sql::{Sql, Transaction, args};

/// The credential that authorizes a write for a player.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub enum Basis<'a> {
    /// The hash of the password that was verified.
    Password(&'a str),
    /// A device or a provider's subject, by its key.
    Credential(CredentialKind, &'a str),
    /// The id of the sign-in that the access token belongs to.
    SignIn(&'a str),
}

const HAS_PASSWORD: Sql =
    Sql::both("select key from credentials where player = $1 and kind = 'password' and secret = $2");

const HAS_CREDENTIAL: Sql = Sql::both("select key from credentials where player = $1 and kind = $2 and key = $3");

/// Returns a row if a sign-in has ended. That is so if it was revoked, or if its row is missing and the player has changed or reset their
/// password: that change could not revoke a row which the database had lost.
const HAS_ENDED: Sql = Sql::both(
    "select family from revocations where family = $2
     union all select player from password_events
     where player = $1 and event in ('changed', 'reset') and not exists (select 1 from refresh_tokens where family = $2)",
);

impl Basis<'_> {
    /// Whether the credential is still valid. The transaction must have locked the player's row.
    pub(super) async fn holds(self, transaction: &mut Transaction, player: PlayerId) -> Result<bool, StoreError> {
        let id = player.to_string();
        Ok(match self {
            Self::Password(secret) => transaction.row(&HAS_PASSWORD, args![id, secret]).await?.is_some(),
            Self::Credential(kind, key) => {
                let found = transaction.row(&HAS_CREDENTIAL, args![id, kind.as_str(), key]);
                found.await?.is_some()
            }
            Self::SignIn(family) => transaction.row(&HAS_ENDED, args![id, family]).await?.is_none(),
        })
    }
}

//! Turns a guest account into a full account by giving it a unique name and a password. The player keeps their id and all their data.

use rookery_boxed::boxed;
use rookery_protocol::PlayerId;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::players::{INSERT_CREDENTIALS, NewCredential, RENAME_PLAYERS};
use super::sql::{Sql, args};
use super::{Store, StoreError};

/// The outcome of [`Store::claim_account`]. Nothing was written unless it is `Done`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum AccountClaim {
    Done,
    /// Another player has the name.
    NameTaken,
    /// The player has a name and a password already.
    HasPassword,
    UnknownPlayer,
}

/// Locks the player, so that two claims at the same moment do not both succeed.
pub(super) const LOCK_PLAYER: Sql = Sql::both("update players set name = name where id = $1 returning id");

pub(super) const PASSWORDS_OF: Sql = Sql::both("select key from credentials where player = $1 and kind = 'password'");

/// Counts the deadlocks of a write that locks a player and then adds a credential, to limit its retries. Batched sign-ins take these locks
/// in the opposite order.
#[derive(Default)]
pub(super) struct Deadlocks(u32);

impl Deadlocks {
    /// Counts a failed attempt, and returns whether to retry. Only deadlocks (`StoreError::Collision`) are retried, at most twice.
    pub(super) fn allow_repeat(&mut self, error: &StoreError) -> bool {
        self.0 += 1;
        matches!(error, StoreError::Collision { .. }) && self.0 <= 2
    }
}

#[boxed]
impl Store {
    /// Gives a player their first password credential, and the account name that goes with it. Safe to retry.
    #[near]
    pub async fn claim_account(
        &self,
        player: PlayerId,
        name: &str,
        credential: &NewCredential,
    ) -> Result<AccountClaim, StoreError> {
        let mut deadlocks = Deadlocks::default();
        loop {
            let writing = self.write("open_account", async |transaction| {
                if transaction
                    .row(&LOCK_PLAYER, args![player.to_string()])
                    .await?
                    .is_none()
                {
                    return Ok(AccountClaim::UnknownPlayer);
                }
                if let Some(row) = transaction.row(&PASSWORDS_OF, args![player.to_string()]).await? {
                    let is_repeat = row.get::<String>("key")? == credential.key;
                    return Ok(if is_repeat {
                        AccountClaim::Done
                    } else {
                        AccountClaim::HasPassword
                    });
                }
                let row = json!([[credential.kind.as_str(), credential.key, player, credential.secret]]);
                if transaction
                    .row(&INSERT_CREDENTIALS, args![row.to_string()])
                    .await?
                    .is_none()
                {
                    return Ok(AccountClaim::NameTaken);
                }
                let row = json!([[player, name]]);
                transaction.rows(&RENAME_PLAYERS, args![row.to_string()]).await?;
                Ok(AccountClaim::Done)
            });
            match writing.await {
                Err(error) if deadlocks.allow_repeat(&error) => {}
                outcome => return outcome,
            }
        }
    }
}

//! Stores the tokens that a sign-in provider requires to be revoked when the player leaves.
//!
//! Invariant: each row has either a player who holds that provider's credential, or a time at which the token is to be revoked.

use rookery_boxed::boxed;
use rookery_protocol::PlayerId;
use serde::{Deserialize, Serialize};

use super::links::lock_credentials;
use super::sql::{Arg, Sql, args};
use super::{Store, StoreError};

/// A refresh token of a provider.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderToken {
    /// The row's id, which is the same for all tokens of one subject and client. So the newest token replaces the others.
    pub id: String,
    pub provider: String,
    /// The application to which the provider issued the token.
    pub client_id: String,
    pub token: String,
}

/// A token that this node is to revoke now.
pub struct DueToken {
    pub token: ProviderToken,
    /// The number of this attempt, from 1.
    pub attempt: u64,
}

/// Stores a provider's token, replacing the previous one. If a user returns before their old token is revoked, this cancels the revocation,
/// so they keep their authorization.
const KEEP: Sql = Sql::both(
    "insert into provider_tokens (id, provider, client_id, token, player, revoke_at)
     values ($1, $2, $3, $4, $5, case when $5 = '' then (select now_ms from clock) end)
     on conflict (id) do update
     set token = excluded.token, player = excluded.player, revoke_at = excluded.revoke_at, attempts = 0",
);

/// Claims a token due for revocation by postponing its due time. No other node takes it meanwhile, and any node retries on failure.
const CLAIM: Sql = Sql {
    sqlite: "update provider_tokens
             set attempts = attempts + 1, revoke_at = (select now_ms from clock) + min($2 * (attempts + 1) * (attempts + 1), $3)
             where id = (select id from provider_tokens
                         where revoke_at <= (select now_ms from clock) and provider in (select value from json_each($1))
                         order by revoke_at limit 1)
             returning id, provider, client_id, token, attempts",
    postgres: "update provider_tokens
               set attempts = attempts + 1, revoke_at = (select now_ms from clock) + least($2 * (attempts + 1) * (attempts + 1), $3)
               where id = (select id from provider_tokens
                           where revoke_at <= (select now_ms from clock) and provider in (select jsonb_array_elements_text($1::jsonb))
                           order by revoke_at limit 1 for update skip locked)
               returning id, provider, client_id, token, attempts",
};

const DELETE: Sql = Sql::both("delete from provider_tokens where id = $1 and token = $2 and revoke_at is not null");

#[boxed]
impl Store {
    /// Stores a provider's token for the player with the credential `key`. If they no longer have it, the token is due for revocation now.
    #[near]
    pub async fn keep_provider_token(
        &self,
        player: PlayerId,
        key: &str,
        token: &ProviderToken,
    ) -> Result<(), StoreError> {
        self.write("provider_tokens", async |transaction| {
            let held = lock_credentials(transaction, player, None).await?.unwrap_or_default();
            let holder = held.iter().any(|held| held.key == key).then(|| player.to_string());
            let row = args![
                &*token.id,
                &*token.provider,
                &*token.client_id,
                &*token.token,
                holder.unwrap_or_default()
            ];
            transaction.rows(&KEEP, row).await.map(drop)
        })
        .await
    }

    /// Claims one token of these providers that is due for revocation. For a retry, it becomes due again after `wait_ms` times the square
    /// of the attempt number, but at most `wait_ms_max`.
    pub async fn claim_provider_token(
        &self,
        providers: &[&str],
        wait_ms: u64,
        wait_ms_max: u64,
    ) -> Result<Option<DueToken>, StoreError> {
        let args = vec![Arg::list(providers), wait_ms.into(), wait_ms_max.into()];
        let rows = self.write_alone("provider_tokens", &CLAIM, args).await?;
        let Some(row) = rows.first() else { return Ok(None) };
        let token = ProviderToken {
            id: row.get("id")?,
            provider: row.get("provider")?,
            client_id: row.get("client_id")?,
            token: row.get("token")?,
        };
        let attempt = row.unsigned("attempts")?;
        Ok(Some(DueToken { token, attempt }))
    }

    /// Deletes a token that was revoked, unless a new one has taken its row.
    #[near]
    pub async fn delete_provider_token(&self, token: &ProviderToken) -> Result<(), StoreError> {
        self.write("provider_tokens", async |transaction| {
            transaction
                .rows(&DELETE, args![&*token.id, &*token.token])
                .await
                .map(drop)
        })
        .await
    }
}

//! Adds credentials to a player who exists, and removes them.
//!
//! Invariants: a credential never changes its player, a player has at most one subject of each provider, and unlinking leaves a
//! credential. Each change locks the player first, so that these hold for changes on several nodes at once.

use rookery_boxed::boxed;
use rookery_protocol::PlayerId;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::basis::Basis;
use super::claims::{Deadlocks, LOCK_PLAYER};
use super::players::{CredentialKind, INSERT_CREDENTIALS};
use super::sql::{Row, Sql, Transaction, args};
use super::{Store, StoreError};

/// The maximum number of device credentials of one player. A client could otherwise add rows without limit.
const DEVICES_MAX: usize = 16;

/// One of a player's credentials, without its secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HeldCredential {
    pub kind: CredentialKind,
    pub key: String,
    pub created_at: u64,
}

impl HeldCredential {
    /// Returns the provider's name and its subject, if this is the credential of a provider.
    pub fn provider(&self) -> Option<(&str, &str)> {
        provider_of(self.kind, &self.key)
    }
}

/// The outcome of [`Store::link_credential_on`]. Only after `Done` anything was written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Linking {
    /// The credential is linked to the player, by this call or an earlier one.
    Done,
    /// Another player has the credential.
    Taken,
    /// The player is already linked to a different account (subject) at this sign-in provider.
    HasOther,
    TooManyDevices,
    UnknownPlayer,
}

/// The credentials that [`Store::unlink_credentials_on`] removes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Unlink<'a> {
    Provider(&'a str),
    Devices,
}

/// The outcome of [`Store::unlink_credentials_on`]. Only after `Done` anything was written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Unlinking {
    /// The player does not have the credential: this call removed it, or it was already absent.
    Done,
    /// The player would have no credential left.
    Last,
    UnknownPlayer,
}

/// Returns the key of a provider's credential, whose kind is [`CredentialKind::External`]. The keys of `auth.issuer` have no line feed
/// before their first space, so they cannot collide with this key.
pub fn provider_key(provider: &str, subject: &str) -> String {
    format!("provider\n{provider}\n{subject}")
}

/// Returns the provider and the subject of a key that [`provider_key`] has made.
pub(crate) fn split_provider_key(key: &str) -> Option<(&str, &str)> {
    key.strip_prefix("provider\n")?.split_once('\n')
}

const HELD: Sql =
    Sql::both("select kind, key, created_at from credentials where player = $1 order by created_at, kind, key");

pub(super) const DELETE: Sql = Sql::both("delete from credentials where kind = $1 and key = $2");

pub(super) const SPELL: Sql = Sql::both(
    "insert into credentials (kind, key, player, secret, created_at)
     select kind, $2, player, secret, created_at from credentials where kind = 'password' and key = $1 on conflict do nothing",
);

const MOVE: Sql = Sql::both(
    "update credentials set key = $2 where kind = 'external' and key = $1
         and not exists (select 1 from credentials where kind = 'external' and key = $2)",
);

const GIVE_UP_TOKENS: Sql = Sql::both(
    "update provider_tokens set player = '', revoke_at = (select now_ms from clock) where player = $1 and provider = $2",
);

#[boxed]
impl Store {
    /// Returns a player's credentials, the oldest first.
    pub async fn held_credentials(&self, player: PlayerId) -> Result<Vec<HeldCredential>, StoreError> {
        let rows = self.read("read_player", &HELD, args![player.to_string()]).await?;
        let mut held = rows.iter().map(held_row).collect::<Result<Vec<_>, _>>()?;
        // A name may have two keys.
        held.dedup_by(|one, other| one.kind == CredentialKind::Password && other.kind == one.kind);
        Ok(held)
    }

    /// Changes the key of a provider's credential, unless the new key is in use. Safe to retry.
    #[near]
    pub async fn move_provider_key(&self, from: &str, to: &str) -> Result<(), StoreError> {
        self.write("link_credential", async |transaction| {
            transaction.change(&MOVE, args![from, to]).await.map(drop)
        })
        .await
    }

    /// Gives a player a device or a provider's subject. May be repeated. The player counts as unknown if the sign-in that asks was revoked.
    #[near]
    pub async fn link_credential_on(
        &self,
        player: PlayerId,
        kind: CredentialKind,
        key: &str,
        basis: Option<Basis<'_>>,
    ) -> Result<Linking, StoreError> {
        let mut deadlocks = Deadlocks::default();
        loop {
            let writing = self.write("link_credential", async |transaction| {
                let Some(held) = lock_credentials(transaction, player, basis).await? else {
                    return Ok(Linking::UnknownPlayer);
                };
                if let Some(outcome) = without_writing(&held, kind, key) {
                    return Ok(outcome);
                }
                let row = json!([[kind.as_str(), key, player, null]]).to_string();
                let inserted = transaction.row(&INSERT_CREDENTIALS, args![row]).await?;
                Ok(inserted.map_or(Linking::Taken, |_| Linking::Done))
            });
            match writing.await {
                Err(error) if deadlocks.allow_repeat(&error) => {}
                outcome => return outcome,
            }
        }
    }

    /// Removes credentials of a player, and makes the provider's tokens due for revocation. May be repeated. The player counts as unknown
    /// if the sign-in that asks was revoked.
    #[near]
    pub async fn unlink_credentials_on(
        &self,
        player: PlayerId,
        which: Unlink<'_>,
        basis: Option<Basis<'_>>,
    ) -> Result<Unlinking, StoreError> {
        self.write("link_credential", async |transaction| {
            let Some(held) = lock_credentials(transaction, player, basis).await? else {
                return Ok(Unlinking::UnknownPlayer);
            };
            let (removed, kept): (Vec<_>, Vec<_>) = held.into_iter().partition(|held| match which {
                Unlink::Provider(name) => held.provider().is_some_and(|(provider, _)| provider == name),
                Unlink::Devices => held.kind == CredentialKind::Device,
            });
            if kept.is_empty() && !removed.is_empty() {
                return Ok(Unlinking::Last);
            }
            for held in removed {
                transaction
                    .rows(&DELETE, args![held.kind.as_str(), held.key.as_str()])
                    .await?;
                if let Some((provider, _)) = held.provider() {
                    transaction
                        .rows(&GIVE_UP_TOKENS, args![player.to_string(), provider])
                        .await?;
                }
            }
            Ok(Unlinking::Done)
        })
        .await
    }
}

/// Locks a player and returns their credentials. `None` if there is no such player, or the requesting sign-in `basis` is now invalid.
pub(super) async fn lock_credentials(
    transaction: &mut Transaction,
    player: PlayerId,
    basis: Option<Basis<'_>>,
) -> Result<Option<Vec<HeldCredential>>, StoreError> {
    if transaction
        .row(&LOCK_PLAYER, args![player.to_string()])
        .await?
        .is_none()
    {
        return Ok(None);
    }
    if let Some(basis) = basis
        && !basis.holds(transaction, player).await?
    {
        return Ok(None);
    }
    let rows = transaction.rows(&HELD, args![player.to_string()]).await?;
    rows.iter().map(held_row).collect::<Result<_, _>>().map(Some)
}

/// Returns the outcome of linking a credential if the player's existing credentials already decide it, so that no write is needed.
fn without_writing(held: &[HeldCredential], kind: CredentialKind, key: &str) -> Option<Linking> {
    if held.iter().any(|held| held.kind == kind && held.key == key) {
        return Some(Linking::Done);
    }
    if let Some((provider, _)) = provider_of(kind, key) {
        let mut providers = held.iter().filter_map(HeldCredential::provider);
        return providers.any(|(held, _)| held == provider).then_some(Linking::HasOther);
    }
    (held.iter().filter(|held| held.kind == kind).count() >= DEVICES_MAX).then_some(Linking::TooManyDevices)
}

fn provider_of(kind: CredentialKind, key: &str) -> Option<(&str, &str)> {
    split_provider_key(key).filter(|_| kind == CredentialKind::External)
}

fn held_row(row: &Row) -> Result<HeldCredential, StoreError> {
    Ok(HeldCredential {
        kind: row.parse("kind")?,
        key: row.get("key")?,
        created_at: row.unsigned("created_at")?,
    })
}

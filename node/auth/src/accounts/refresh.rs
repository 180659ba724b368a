//! Rotates refresh tokens, and detects their reuse.
//!
//! A token is valid if it is the one in its sign-in's database row, or descends from that one. The previous token may be presented again
//! for a short while. Any other token means that somebody has a copy, and the whole sign-in is revoked.
//!
//! That would cost a guest whose client has nothing else the account. So their earlier tokens stay valid and yield the current one, and no refresh
//! revokes their sign-in.

use std::time::{Duration, Instant};

use rookery_boxed::boxed;
use rookery_protocol::peer::players::Access;
use rookery_store::{Rotation, ShownToken, StoreError, TokenStep};

use super::super::error::{AuthError, TokenError};
use super::super::token::{REFRESH_LIFETIME, RefreshToken};
use super::sanctions::refuse;
use super::{Accounts, IssuedTokens, new_family};

/// How many times a refresh is attempted if its sign-in's row keeps changing between the read and the write.
const ATTEMPTS_MAX: usize = 3;

#[boxed]
impl Accounts {
    /// Replaces a refresh token by its successor, or revokes its sign-in if it was replaced before.
    pub(crate) async fn refresh(&self, refresh_token: &str) -> Result<IssuedTokens, AuthError> {
        let shown = RefreshToken::parse(refresh_token)?;
        let (chain, hash) = (&self.tokens.refresh, shown.hash());
        let successor = chain.successor(&shown);
        for _ in 0..ATTEMPTS_MAX {
            let mut rows = self.store.read_sign_ins(std::slice::from_ref(&shown.family)).await?;
            // A refusal makes the client forget its token, and a guest may have no other way to the account.
            let row = match rows.pop() {
                Some(row) => row,
                None if self.store.await_lost_sign_ins().await => continue,
                None => return Err(TokenError::Expired.into()),
            };
            // The store may have lost what this node knows.
            if self.is_family_revoked(&row.family) || self.barred(row.player.id) == Some(Access::Erased) {
                return Err(TokenError::Revoked.into());
            }
            let is_previous = row.previous.as_ref() == Some(&hash);
            let counts = row.hash == hash || !is_previous && chain.descends_from(&shown, &row.hash);
            if counts || is_previous {
                refuse(row.ban.clone())?;
                self.unless_ban_is_lost(row.player.id)?;
            }
            if !counts {
                if !is_previous && self.store.await_lost_sign_ins().await {
                    continue;
                }
                if !self.store.is_sign_in_of_guest(&row.family).await? {
                    let issued = chain.find_successor(&shown, &row.hash).unwrap_or(successor);
                    let within = self.repeats.lock().length(Instant::now());
                    return self.repeat_or_revoke(&shown, &issued, within).await;
                }
                // The client has lost an answer, could not store it, or has got its storage back from a backup.
                if let Some(current) = chain.find_descendant(&shown, &row.hash) {
                    refuse(row.ban)?;
                    self.unless_ban_is_lost(row.player.id)?;
                    return Ok(self.issue_tokens(row.player, &current));
                }
                // The previous token has no known successor if the cluster's secret has changed since. It gets a new one.
                if !is_previous {
                    return Err(TokenError::Expired.into());
                }
            }
            if self
                .store
                .replace_token(step(row.hash, &shown, &successor, Duration::ZERO))
                .await?
            {
                self.recent.lock().refreshed(&row.player, shown, &successor);
                return Ok(self.issue_tokens(row.player, &successor));
            }
        }
        Err(StoreError::Busy.into())
    }

    /// Records database outages until the store is closed. A client whose refresh lost its answer in an outage can retry only afterwards,
    /// so the retry window must allow for that.
    pub async fn follow_outages(&self) {
        let mut up = self.store.up();
        while up.changed().await.is_ok() {
            self.repeats.lock().store_changed(Instant::now(), *up.borrow());
        }
    }

    async fn repeat_or_revoke(
        &self,
        shown: &RefreshToken,
        issued: &RefreshToken,
        within: Duration,
    ) -> Result<IssuedTokens, AuthError> {
        let asked = ShownToken {
            family: &shown.family,
            hash: &shown.hash(),
            other_successor: None,
            repeat_within_ms: within.as_millis() as u64,
        };
        match self.store.rotate(&asked, &new_family(issued)).await? {
            Rotation::Done(player) | Rotation::DoneByOther(player) => Ok(self.issue_tokens(player, issued)),
            Rotation::Unknown => Err(TokenError::Expired.into()),
            Rotation::Reused => {
                tracing::info!("a refresh token was shown twice, its sign-in is revoked");
                self.signed_out(std::slice::from_ref(&shown.family));
                Err(TokenError::Revoked.into())
            }
        }
    }
}

/// Builds the rotation of a sign-in's row from the hash `from` to the token `issued`, which was issued `age` ago in exchange for `shown`.
pub(super) fn step(from: String, shown: &RefreshToken, issued: &RefreshToken, age: Duration) -> TokenStep {
    TokenStep {
        family: shown.family.clone(),
        from,
        previous: shown.hash(),
        to: issued.hash(),
        age_ms: age.as_millis() as u64,
        expires_in_ms: REFRESH_LIFETIME.as_millis() as u64,
    }
}

//! Keeps banned and erased players out. Issuing a token checks the database; accepting one checks only the in-memory [`Barred`].
//!
//! [`Barred`]: crate::barred::Barred

use std::collections::HashSet;
use std::net::IpAddr;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use axum::http::HeaderMap;
use rookery_boxed::boxed;
use rookery_protocol::PlayerId;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::players::{Access, PlayerAccess};
use rookery_store::{Claimant, NewCredential};

use super::super::error::{AuthError, TokenError};
use super::super::http::bearer;
use super::super::token::{Identity, REVOKED_FOR};
use super::{Accounts, OpenPolicy, unix_s};

/// How many players may wait for their last-seen time to be written. Any beyond that are covered by the hourly update of all sessions.
const SEEN_MAX: usize = 100_000;

/// How long after a loss of writes the database may still lack a ban. Nodes that are short of CPU take long to write it again.
const BANS_DOUBTED_FOR: Duration = Duration::from_secs(10 * 60);

/// The refusal that a banned player gets.
pub fn banned(reason: &str, until_ms: Option<u64>) -> Refusal {
    let refusal = Refusal::new(ErrorCode::Forbidden, "the player is banned").with("banned", true);
    refusal.with("reason", reason).with("until", until_ms)
}

#[boxed]
impl Accounts {
    /// Why a player may have no session now, as far as this node knows. Never waits.
    pub fn barred(&self, player: PlayerId) -> Option<Access> {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        self.barred.read().of(player, now.as_millis() as u64).cloned()
    }

    /// Applies bans, unbans and erasures to this node's list. If any of them is new, [`Accounts::revocations`] changes.
    pub fn learn(&self, changes: impl IntoIterator<Item = PlayerAccess>) {
        let (mut barred, now) = (self.barred.write(), Instant::now());
        let news = changes.into_iter().map(|change| barred.learn(change, now));
        let count = news.filter(|is_news| *is_news).count();
        drop(barred);
        self.revoked.announce(count as u64);
    }

    /// Counts an account call from this address, and returns the player of its access token.
    pub async fn bearer_of(&self, address: IpAddr, headers: &HeaderMap) -> Result<Identity, AuthError> {
        self.admit(address)?;
        self.authenticate(bearer(headers).ok_or(TokenError::Malformed)?).await
    }

    /// The player of an access token that would be valid if they were not erased.
    pub fn erased_bearer(&self, headers: &HeaderMap) -> Option<PlayerId> {
        let player = self.tokens.check_access(bearer(headers)?, unix_s()).ok()?.player;
        (self.barred(player) == Some(Access::Erased)).then_some(player)
    }

    /// Returns the players who have opened a session since the last call.
    pub fn take_seen(&self) -> HashSet<PlayerId> {
        std::mem::take(&mut *self.seen.lock())
    }

    pub(super) fn see(&self, player: PlayerId) {
        let mut seen = self.seen.lock();
        if seen.len() < SEEN_MAX {
            seen.insert(player);
        }
    }

    /// Checks an access token of this cluster. The rest of the HTTP request then counts against that player's quota.
    pub(super) fn identify(&self, token: &str) -> Result<Identity, AuthError> {
        let identity = self.tokens.check_access(token, unix_s())?;
        self.unless_barred(identity.player)?;
        let identity = self.unless_revoked(identity)?;
        rookery_base::share::identify(identity.player)?;
        Ok(identity)
    }

    pub(super) fn unless_barred(&self, player: PlayerId) -> Result<(), AuthError> {
        refuse(self.barred(player))
    }

    /// Refuses a player whom this node knows to be banned, but only while the database may have lost the ban. At other times the database
    /// decides, since a lifted ban takes seconds to reach this node.
    pub(super) fn unless_ban_is_lost(&self, player: PlayerId) -> Result<(), AuthError> {
        let may_be_lost = || self.store.may_lack_sign_ins() || !self.store.losses_within(BANS_DOUBTED_FOR).is_empty();
        refuse(self.barred(player).filter(|_| may_be_lost()))
    }

    /// Fails if the database says that the player is banned. Called before anything is written for a sign-in.
    pub(super) async fn unless_banned(&self, claimant: Claimant<'_>) -> Result<(), AuthError> {
        refuse(self.store.ban_of(claimant).await?.map(|ban| ban.access))
    }

    pub(super) async fn unless_holder_banned(&self, credential: Option<&NewCredential>) -> Result<(), AuthError> {
        match credential {
            Some(NewCredential { kind, key, .. }) => self.unless_banned(Claimant::Credential(*kind, key)).await,
            None => Ok(()),
        }
    }

    /// Drops old bans and erasures from memory. Those players also leave the cache of external subjects, so that the database is asked
    /// about them again: an external issuer keeps giving them valid tokens.
    pub(super) fn forget_barred(&self, now: Instant) {
        let forgotten: HashSet<PlayerId> = self.barred.write().forget_old(now, REVOKED_FOR).into_iter().collect();
        if let OpenPolicy::External { known, .. } = &self.policy {
            known.lock().retain(|_, player| !forgotten.contains(&player.id));
        }
    }
}

pub(super) fn refuse(access: Option<Access>) -> Result<(), AuthError> {
    match access {
        None => Ok(()),
        Some(Access::Banned { reason, until_ms }) => Err(AuthError::Banned(banned(&reason, until_ms))),
        Some(Access::Erased) => Err(TokenError::Revoked.into()),
    }
}

//! Decides who may open a session, and until when.
//!
//! Invariant: a sign-in ends a bounded time after its player last showed a valid access token. Each resume token inherits that time, so
//! resuming cannot extend a sign-in for ever. A resume token that is too old to prove who the player is still names the session to
//! continue.

use std::time::Duration;

use rookery_boxed::boxed;

use super::super::error::{AuthError, TokenError};
use super::super::token::{Identity, REFRESH_LIFETIME, ResumeToken};
use super::{Accounts, OpenPolicy, unix_s};

/// A player who may open a session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Admission {
    pub identity: Identity,
    /// The session that the new one continues.
    pub resumed: Option<ResumeToken>,
    /// When the player has to show a valid access token again, in Unix seconds. The session's connection must end then.
    pub until_s: u64,
    authenticated_s: u64,
}

#[boxed]
impl Accounts {
    /// Checks the tokens of a `session.open`, and finds out whose session it is. `external_for` is `auth.reauthenticate_after`.
    pub async fn identify_session(
        &self,
        access_token: Option<&str>,
        resume_token: Option<&str>,
        external_for: Duration,
    ) -> Result<Admission, AuthError> {
        let authenticated = match access_token {
            Some(token) => self.authenticate(token).await,
            None if resume_token.is_some() => Err(TokenError::Expired.into()),
            None => Err(TokenError::Malformed.into()),
        };
        let admission = self.admission(authenticated, resume_token, external_for, unix_s())?;
        self.unless_barred(admission.identity.player)?;
        Ok(admission)
    }

    /// Asks the game's sign-in gate about an identified session, unless the session is a resumed one.
    pub async fn gate_session(&self, admission: &Admission) -> Result<(), AuthError> {
        // A session that is resumed must not depend on the database.
        if admission.resumed.is_none() {
            let (id, name) = (admission.identity.player, admission.identity.name.clone());
            self.gate_sign_in(&rookery_store::Player { id, name }, "session")
                .await?;
        }
        self.see(admission.identity.player);
        self.doubt(admission.identity.clone());
        Ok(())
    }

    /// Makes the resume token of a session that was admitted.
    pub fn next_resume_token(&self, admission: &Admission, token: &ResumeToken) -> String {
        self.tokens.resume_since(token, admission.authenticated_s, unix_s())
    }

    fn admission(
        &self,
        authenticated: Result<Identity, AuthError>,
        resume_token: Option<&str>,
        external_for: Duration,
        now_s: u64,
    ) -> Result<Admission, AuthError> {
        // With a valid access token, an invalid resume token only means that a new session begins.
        let resumed = resume_token.and_then(|token| self.tokens.check_resume_since(token, now_s).ok());
        let resumed = resumed.filter(|(token, _)| !self.is_revoked(&token.identity));
        let admit = |identity: Identity, resumed, authenticated_s: u64| Admission {
            until_s: authenticated_s.saturating_add(self.lasts(&identity, external_for).as_secs()),
            identity,
            resumed,
            authenticated_s,
        };
        match (authenticated, resumed) {
            (Ok(identity), resumed) => {
                let resumed = resumed.map(|(token, _)| token);
                let same = resumed.filter(|token| token.identity.player == identity.player);
                Ok(admit(identity, same, now_s))
            }
            (Err(error @ AuthError::Banned(_)), Some(_)) => Err(error),
            (Err(error), Some((token, authenticated_s))) => {
                let admission = admit(token.identity.clone(), Some(token), authenticated_s);
                (now_s < admission.until_s).then_some(admission).ok_or(error)
            }
            (Err(error), None) => Err(error),
        }
    }

    /// How long a sign-in lasts without a valid access token.
    ///
    /// An external issuer does not report whom it has locked out, so its players must reauthenticate after `external_for`. So must players
    /// whose kind of account the cluster no longer accepts. The cluster's own sign-ins can be revoked at once, so their bound only keeps
    /// them from outliving their refresh token.
    fn lasts(&self, identity: &Identity, external_for: Duration) -> Duration {
        match (&self.policy, &identity.family) {
            (OpenPolicy::Open | OpenPolicy::Closed, Some(_)) => REFRESH_LIFETIME,
            (OpenPolicy::Open | OpenPolicy::Closed, None) | (OpenPolicy::External { .. }, _) => external_for,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::num::NonZeroU32;
    use std::sync::Arc;

    use rookery_protocol::{PlayerId, SessionId};
    use rookery_store::{Store, StoreOptions};

    use super::*;
    use crate::{AuthOptions, Policy, TokenKeys};

    const NOW: u64 = 1_700_000_000;
    const HOUR: u64 = 3_600;
    const DAY: Duration = Duration::from_secs(24 * HOUR);

    async fn accounts(directory: &tempfile::TempDir) -> Arc<Accounts> {
        let url = format!("sqlite://{}/rookery.db", directory.path().display());
        let store = Store::open(&url, StoreOptions::default()).await.unwrap();
        let options = AuthOptions {
            keys: TokenKeys::of_cluster(&[3; 32], None),
            policy: Policy::Open,
            quota: governor::Quota::per_second(NonZeroU32::MIN),
            rate_limited: prometheus::IntCounter::new("refused", "not exported").unwrap(),
        };
        Accounts::open(store, options).await.unwrap()
    }

    fn session(family: Option<&str>) -> ResumeToken {
        ResumeToken {
            session: SessionId::from_u128(1),
            identity: Identity {
                player: PlayerId::from_u128(2),
                name: "Ana".into(),
                family: family.map(str::to_owned),
            },
            attachment: 1,
            node: None,
        }
    }

    /// Simulates a player who resumes every hour without an access token, and returns after how many hours they are refused.
    fn hours_of_resuming(accounts: &Accounts, session: &ResumeToken, external_for: Duration) -> Option<u64> {
        let mut token = accounts.tokens.resume(session, NOW);
        (1..1_000).find(|hour| {
            let now_s = NOW + hour * HOUR;
            let admitted = accounts.admission(Err(TokenError::Expired.into()), Some(&token), external_for, now_s);
            if let Ok(admission) = &admitted {
                token = accounts.tokens.resume_since(session, admission.authenticated_s, now_s);
            }
            admitted.is_err()
        })
    }

    #[tokio::test]
    async fn every_chain_of_resume_tokens_ends() {
        let directory = tempfile::tempdir().unwrap();
        let accounts = accounts(&directory).await;
        assert_eq!(hours_of_resuming(&accounts, &session(None), DAY), Some(24));
        assert_eq!(hours_of_resuming(&accounts, &session(None), 3 * DAY), Some(72));
        assert_eq!(hours_of_resuming(&accounts, &session(Some("own")), DAY), Some(720));
    }

    #[tokio::test]
    async fn a_valid_access_token_begins_the_time_anew_and_the_session_goes_on() {
        let directory = tempfile::tempdir().unwrap();
        let (accounts, session) = (accounts(&directory).await, session(None));
        let token = accounts.tokens.resume_since(&session, NOW - 30 * HOUR, NOW - HOUR);
        let admitted = accounts.admission(Ok(session.identity.clone()), Some(&token), DAY, NOW);
        let admitted = admitted.unwrap();
        assert_eq!((admitted.resumed, admitted.until_s), (Some(session), NOW + 24 * HOUR));
    }
}

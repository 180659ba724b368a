//! Makes and checks tokens. Pure: the caller gives the time.
//!
//! Access and resume tokens are JWTs (HS256). Each kind has its own keys, so that one is not accepted as the other, and
//! every node that has the cluster secret can check them. Refresh tokens are opaque: a family and a secret, of which
//! the store has only the hash. `chain` derives each refresh token from its predecessor.

mod chain;

use std::time::Duration;

use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use jsonwebtoken::{Algorithm, DecodingKey, EncodingKey, Header, Validation};
use ring::digest;
use rookery_protocol::{NodeName, PlayerId, SessionId};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use self::chain::Chain;
use super::error::{KeyError, TokenError};
use super::key::{TokenKeys, derive, random};

/// How long an access token is valid. Clients refresh it before.
pub const ACCESS_LIFETIME: Duration = Duration::from_secs(60 * 60);

/// How long a resume token is valid. Each can be exchanged for a new one, so `accounts/admission.rs` bounds the total time.
pub(super) const RESUME_LIFETIME: Duration = Duration::from_secs(24 * 60 * 60);

/// How long a refresh token is valid if it is not used, unless it is the only way to its account.
pub const REFRESH_LIFETIME: Duration = Duration::from_secs(30 * 24 * 60 * 60);

/// How far the clocks of two nodes may differ. A token is valid on every node for at least as long as its client was
/// told, and for up to five minutes longer. `rookery status` warns when clocks differ by seconds.
const LEEWAY_S: u64 = 5 * 60;

/// How long a revocation is remembered. After that no node accepts a token that was issued before it, even if the
/// issuer's clock was ahead and the reader's is behind.
pub const REVOKED_FOR: Duration = Duration::from_secs(RESUME_LIFETIME.as_secs() + 2 * LEEWAY_S);

/// The length beyond which a token is refused without being decoded. This cluster's tokens have less than 1 KiB; an external issuer's may
/// be longer.
pub(super) const TOKEN_LEN_MAX: usize = 8 * 1024;

/// Whom a token stands for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Identity {
    pub player: PlayerId,
    pub name: String,
    /// The sign-in to which the token belongs. None for tokens of an external issuer.
    pub family: Option<String>,
}

/// The content of a resume token, with which a session continues on any node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ResumeToken {
    pub session: SessionId,
    pub identity: Identity,
    /// The attachment number of the socket on which the client received this token.
    pub attachment: u64,
    /// The node that held the socket on which the client received this token. `None` in tokens of earlier versions.
    pub node: Option<NodeName>,
}

#[derive(Serialize, Deserialize)]
struct AccessClaims {
    sub: PlayerId,
    name: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    fam: Option<String>,
    iat: u64,
    exp: u64,
}

#[derive(Serialize, Deserialize)]
struct ResumeClaims {
    sid: SessionId,
    att: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    node: Option<NodeName>,
    /// When the player last showed a valid access token. Tokens of earlier versions lack it, and count from `iat`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    auth_time: Option<u64>,
    #[serde(flatten)]
    access: AccessClaims,
}

/// Makes and checks tokens, with keys prepared for each kind.
pub struct Tokens {
    access: PurposeKeys,
    resume: PurposeKeys,
    pub(super) refresh: Chain,
    validation: Validation,
}

/// The keys for one kind of token. The first one signs, and all of them check.
struct PurposeKeys {
    sign: EncodingKey,
    check: Vec<DecodingKey>,
}

impl PurposeKeys {
    fn new(keys: &TokenKeys, purpose: &[u8]) -> Self {
        let (current, next) = (
            derive(&keys.current, purpose),
            keys.next.map(|next| derive(&next, purpose)),
        );
        let check = [current]
            .into_iter()
            .chain(next)
            .map(|key| DecodingKey::from_secret(&key));
        Self {
            sign: EncodingKey::from_secret(&current).expect("a derived key is not empty"),
            check: check.collect::<Result<_, _>>().expect("a derived key is not empty"),
        }
    }

    fn issue<C: Serialize>(&self, claims: &C) -> String {
        jsonwebtoken::encode(&Header::new(Algorithm::HS256), claims, &self.sign).expect("claims are plain data")
    }

    fn check<C: DeserializeOwned>(&self, token: &str, validation: &Validation) -> Result<C, TokenError> {
        if token.len() > TOKEN_LEN_MAX {
            return Err(TokenError::Malformed);
        }
        let mut refused = TokenError::Malformed;
        for key in &self.check {
            match jsonwebtoken::decode::<C>(token, key, validation) {
                Ok(token) => return Ok(token.claims),
                Err(error) => {
                    use jsonwebtoken::errors::ErrorKind;
                    if matches!(error.kind(), ErrorKind::InvalidSignature | ErrorKind::InvalidAlgorithm) {
                        refused = TokenError::Forged;
                    }
                }
            }
        }
        Err(refused)
    }
}

impl Tokens {
    pub(crate) fn new(keys: &TokenKeys) -> Self {
        let mut validation = Validation::new(Algorithm::HS256);
        // The time is a parameter, so it is checked in `into_identity`.
        validation.validate_exp = false;
        validation.validate_aud = false;
        validation.required_spec_claims.clear();

        Self {
            access: PurposeKeys::new(keys, b"access"),
            resume: PurposeKeys::new(keys, b"resume"),
            refresh: Chain::new(keys),
            validation,
        }
    }

    /// Makes an access token that is valid from now (Unix seconds).
    pub(crate) fn access(&self, identity: &Identity, now_s: u64) -> String {
        self.access.issue(&AccessClaims::new(identity, now_s, ACCESS_LIFETIME))
    }

    /// Checks an access token and returns whom it stands for.
    pub(crate) fn check_access(&self, token: &str, now_s: u64) -> Result<Identity, TokenError> {
        let claims: AccessClaims = self.access.check(token, &self.validation)?;
        claims.into_identity(now_s)
    }

    /// Makes a resume token that is valid from now (Unix seconds), for a player who has just shown an access token.
    pub(crate) fn resume(&self, token: &ResumeToken, now_s: u64) -> String {
        self.resume_since(token, now_s, now_s)
    }

    /// Makes a resume token that is valid from now, for a player who last showed an access token at `authenticated_s`.
    pub(super) fn resume_since(&self, token: &ResumeToken, authenticated_s: u64, now_s: u64) -> String {
        self.resume.issue(&ResumeClaims {
            sid: token.session,
            att: token.attachment,
            node: token.node.clone(),
            auth_time: Some(authenticated_s),
            access: AccessClaims::new(&token.identity, now_s, RESUME_LIFETIME),
        })
    }

    /// Checks a resume token and returns its content.
    pub(crate) fn check_resume(&self, token: &str, now_s: u64) -> Result<ResumeToken, TokenError> {
        self.check_resume_since(token, now_s).map(|(token, _)| token)
    }

    /// Checks a resume token. Returns its content, and when its player last showed an access token.
    pub(super) fn check_resume_since(&self, token: &str, now_s: u64) -> Result<(ResumeToken, u64), TokenError> {
        let claims: ResumeClaims = self.resume.check(token, &self.validation)?;
        let authenticated_s = claims.auth_time.unwrap_or(claims.access.iat);
        let token = ResumeToken {
            session: claims.sid,
            identity: claims.access.into_identity(now_s)?,
            attachment: claims.att,
            node: claims.node,
        };
        Ok((token, authenticated_s))
    }
}

impl AccessClaims {
    fn new(identity: &Identity, now_s: u64, lifetime: Duration) -> Self {
        Self {
            sub: identity.player,
            name: identity.name.clone(),
            fam: identity.family.clone(),
            iat: now_s,
            exp: now_s + lifetime.as_secs(),
        }
    }

    fn into_identity(self, now_s: u64) -> Result<Identity, TokenError> {
        if now_s > self.exp.saturating_add(LEEWAY_S) {
            return Err(TokenError::Expired);
        }
        Ok(Identity {
            player: self.sub,
            name: self.name,
            family: self.fam,
        })
    }
}

/// A refresh token: `<family>.<secret>`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct RefreshToken {
    pub(super) family: String,
    secret: String,
}

impl RefreshToken {
    /// The first token of a new family.
    pub(super) fn first() -> Result<Self, KeyError> {
        Ok(Self {
            family: BASE64_URL_SAFE_NO_PAD.encode(random::<16>()?),
            secret: BASE64_URL_SAFE_NO_PAD.encode(random::<32>()?),
        })
    }

    pub(super) fn parse(text: &str) -> Result<Self, TokenError> {
        // 16 and 32 bytes have 22 and 43 digits.
        match text.split_once('.') {
            Some((family, secret)) if family.len() == 22 && secret.len() == 43 && text.is_ascii() => Ok(Self {
                family: family.into(),
                secret: secret.into(),
            }),
            _ => Err(TokenError::Malformed),
        }
    }

    pub(super) fn to_text(&self) -> String {
        format!("{}.{}", self.family, self.secret)
    }

    /// The hash that the database stores in place of the refresh token's secret.
    pub(super) fn hash(&self) -> String {
        hash(b"refresh", self.secret.as_bytes())
    }
}

/// A fast hash, for secrets that are random enough.
pub(super) fn hash(purpose: &[u8], secret: &[u8]) -> String {
    let mut context = digest::Context::new(&digest::SHA256);
    context.update(purpose);
    context.update(&[0]);
    context.update(secret);
    BASE64_URL_SAFE_NO_PAD.encode(context.finish())
}

#[cfg(test)]
mod tests;

//! The errors of accounts and tokens, and how clients see them.

use std::path::PathBuf;
use std::time::Duration;

use rookery_protocol::ErrorCode;
use rookery_protocol::error::Refusal;
use rookery_store::StoreError;

/// Why a token is not accepted. Clients get `unauthenticated` for all of these, with this text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    #[error("the token is not one of ours")]
    Malformed,
    #[error("the token's signature does not fit")]
    Forged,
    #[error("the token has expired")]
    Expired,
    #[error("the token was revoked")]
    Revoked,
}

/// Why an account call was refused. Nothing was changed, except that the store may have done its part if it did not
/// answer.
#[derive(Debug, Clone, thiserror::Error)]
pub enum AuthError {
    #[error("{0}")]
    BadRequest(String),
    #[error("the request is larger than {limit} bytes")]
    TooLarge { limit: usize },
    #[error(transparent)]
    Token(#[from] TokenError),
    /// The name or the password is wrong. The error does not reveal which.
    #[error("name or password is wrong")]
    WrongCredentials,
    #[error("{0}")]
    Forbidden(&'static str),
    #[error(transparent)]
    Banned(Refusal),
    #[error("the name is taken")]
    NameTaken,
    #[error("too many account calls")]
    RateLimited { retry: Duration },
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("hashing failed")]
    Hashing,
    #[error("the keys by which players' tokens are checked cannot be had now, try again")]
    NoIssuerKeys,
    /// The external issuer's token is not for this game, a sign-in provider has refused or cannot be asked, or a link conflicts.
    #[error(transparent)]
    Refused(Refusal),
    /// A gate of the game has refused or did not answer, the player's quota is used up, or the password hashing queue is full.
    #[error(transparent)]
    Gate(#[from] Refusal),
}

impl AuthError {
    /// The refusal that clients get. It contains nothing internal.
    pub fn refusal(&self) -> Refusal {
        let code = match self {
            Self::BadRequest(_) => ErrorCode::BadMessage,
            Self::TooLarge { .. } => ErrorCode::TooLarge,
            Self::Token(_) | Self::WrongCredentials => ErrorCode::Unauthenticated,
            Self::Forbidden(_) => ErrorCode::Forbidden,
            Self::Gate(refusal) | Self::Banned(refusal) | Self::Refused(refusal) => return refusal.clone(),
            Self::NameTaken => ErrorCode::NameTaken,
            Self::NoIssuerKeys => ErrorCode::Unavailable,
            Self::RateLimited { retry } => {
                let retry_ms = u64::try_from(retry.as_millis()).unwrap_or(u64::MAX).max(1);
                return Refusal::new(ErrorCode::RateLimited, self.to_string()).with("retry_ms", retry_ms);
            }
            Self::Store(error) => {
                return match error.is_lasting() {
                    true => Refusal::new(ErrorCode::Internal, "something went wrong here"),
                    false => Refusal::new(ErrorCode::Unavailable, "accounts are not available now, try again"),
                };
            }
            Self::Hashing => return Refusal::new(ErrorCode::Internal, "something went wrong here"),
        };
        Refusal::new(code, self.to_string())
    }
}

/// Why the keys for tokens could not be set up. The node then does not start.
#[derive(Debug, thiserror::Error)]
pub enum KeyError {
    #[error("cannot read or write {path}")]
    File {
        path: PathBuf,
        #[source]
        cause: std::io::Error,
    },
    #[error("{path} is damaged: it must hold 32 bytes; remove it to get a new key, which ends all sign-ins")]
    Damaged { path: PathBuf },
    #[error("the system gives no random bytes")]
    NoRandom,
    #[error("auth.key: {source_name} {problem}")]
    External { source_name: String, problem: String },
}

//! Defines the proof of identity that a player presents for a sign-in provider, and the success and failure results of checking it.

use rookery_protocol::ErrorCode;
use rookery_protocol::error::Refusal;
use rookery_store::ProviderToken;
use serde::Deserialize;

/// The fields of a request that a provider checks.
#[derive(Deserialize)]
pub(crate) struct Proof {
    token: Option<String>,
    code: Option<String>,
    pub(super) nonce: Option<String>,
    pub(super) redirect_uri: Option<String>,
    pub(super) code_verifier: Option<String>,
}

impl Proof {
    pub(super) fn token(&self) -> Option<&str> {
        given(self.token.as_deref())
    }

    pub(super) fn code(&self) -> Option<&str> {
        given(self.code.as_deref())
    }
}

/// Trims an optional field, and treats an empty one as absent. Some game engines send an absent string as an empty one.
pub(super) fn given(text: Option<&str>) -> Option<&str> {
    text.map(str::trim).filter(|text| !text.is_empty())
}

/// The player whom a provider has confirmed.
#[derive(Default)]
pub(crate) struct Verified {
    /// The player's id at the provider.
    pub(crate) subject: String,
    /// The id under which the account may still be stored: Apple's `transfer_sub`, after an app has changed its team.
    pub(crate) former_subject: Option<String>,
    pub(crate) name: Option<String>,
    /// The provider's access token. It is passed to the client, and not stored.
    pub(crate) access_token: Option<String>,
    /// The provider's refresh token. It is stored so that it can be revoked later.
    pub(crate) refresh_token: Option<ProviderToken>,
}

/// Why a sign-in proof is not accepted. Each `reason` is a machine-readable word.
#[derive(Debug)]
pub(crate) enum Failure {
    BadRequest(&'static str),
    /// The proof is not valid.
    Refused {
        reason: &'static str,
        message: String,
    },
    /// The proof is valid, but its player may not play.
    Forbidden {
        reason: &'static str,
        message: &'static str,
    },
    /// The provider does not answer, or does not accept this server. The text is for the log only.
    Unavailable(String),
}

impl Failure {
    pub(super) fn refused(reason: &'static str, message: impl Into<String>) -> Self {
        let message = message.into();
        Self::Refused { reason, message }
    }

    pub(super) fn refusal(self) -> Refusal {
        match self {
            Self::BadRequest(message) => Refusal::new(ErrorCode::BadMessage, message),
            Self::Refused { reason, message } => {
                Refusal::new(ErrorCode::Unauthenticated, message).with("reason", reason)
            }
            Self::Forbidden { reason, message } => Refusal::new(ErrorCode::Forbidden, message).with("reason", reason),
            Self::Unavailable(_) => Refusal::new(
                ErrorCode::Unavailable,
                "the sign-in provider cannot be asked now, try again",
            ),
        }
    }
}

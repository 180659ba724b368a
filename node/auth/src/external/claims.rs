//! Decides whether the claims of a token that the external issuer has signed are meant for this game, and whom they name.

use serde_json::Value;

use super::{ExternalOptions, is_subject};
use crate::name;

/// What a token of an external issuer says about a player.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Subject {
    pub(crate) issuer: String,
    pub(crate) subject: String,
    pub(crate) name: Option<String>,
}

/// Why a token with a good signature signs nobody in. `reason` is a machine-readable word.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Misfit {
    pub(crate) reason: &'static str,
    pub(crate) message: String,
}

impl Subject {
    pub(crate) fn of(claims: &Value, options: &ExternalOptions) -> Result<Self, Misfit> {
        for (claim, ours, reason, whose) in [
            ("iss", &options.issuer, "issuer", "is from another issuer"),
            ("aud", &options.audience, "audience", "is for another application"),
        ] {
            let all = (claims[claim].as_array()).map_or(std::slice::from_ref(&claims[claim]), Vec::as_slice);
            if !all.iter().any(|one| id(one).as_ref() == Some(ours)) {
                let found = claims[claim].to_string();
                let message = format!("the token {whose}: its `{claim}` is {found:.200}, which is not `auth.{reason}`");
                return Err(Misfit { reason, message });
            }
        }
        let subject = id(&claims["sub"]).filter(|subject| is_subject(subject));
        let subject = subject.ok_or_else(|| Misfit {
            reason: "subject",
            message: "the token has no `sub` that is a text of 1 to 255 bytes or a whole number".into(),
        })?;
        Ok(Self {
            issuer: options.issuer.clone(),
            subject,
            name: name::of_token(claims),
        })
    }
}

/// Converts an id claim to text. `None` for a number beyond 64 bits, because it has lost digits and would stand for several players.
pub(crate) fn id(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Number(number) if number.is_u64() || number.is_i64() => Some(number.to_string()),
        _ => None,
    }
}

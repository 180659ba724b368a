//! The codes that reset a password: issuing one, reading one as a player has typed it, and hiding it in a text.
//!
//! A code is a prefix and 130 random bits in Crockford's base 32. The prefix lets the operators' routes recognise a code wherever a game
//! has stored it. Only the hash is kept, so a copy of the database resets nothing.

use rookery_base::metrics::{Metrics, PasswordEvent};
use rookery_boxed::boxed;
use rookery_config::{Config, Registration};
use rookery_protocol::PlayerId;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_store::{CodeAdded, NewResetCode, Store};

use super::error::AuthError;
use super::key::random;
use super::token::hash;

const PREFIX: &str = "rookery_reset_";
const DIGITS: &[u8; 32] = b"0123456789abcdefghjkmnpqrstvwxyz";
const LEN: usize = 26;

/// How many valid reset codes a player may have before a module is refused more, so nobody can flood their mailbox through a function.
const VALID_MAX: u64 = 5;

/// Who issues a reset code.
#[derive(Debug, Clone, Copy)]
pub enum CodeAuthor<'a> {
    Operator(&'a str),
    Module(&'a str),
}

/// A reset code, and when it expires in Unix milliseconds.
pub struct ResetCode {
    pub code: String,
    pub expires_at_ms: u64,
}

/// Issues a reset code. None if there is no such player.
///
/// # Errors
/// `forbidden` if another issuer owns the accounts, `rate_limited` if a module asks for too many, and `unavailable`.
#[boxed]
pub async fn issue(
    (store, config, metrics): (&Store, &Config, &Metrics),
    player: PlayerId,
    author: CodeAuthor<'_>,
) -> Result<Option<ResetCode>, Refusal> {
    if config.auth.registration == Registration::External {
        let message = "another issuer owns the accounts, so they have no passwords here";
        return Err(Refusal::new(ErrorCode::Forbidden, message));
    }
    let bytes = random::<LEN>().map_err(|_| AuthError::Hashing.refusal())?;
    let digits = bytes.map(|byte| char::from(DIGITS[usize::from(byte) % DIGITS.len()]));
    let code = format!("{PREFIX}{}", String::from_iter(digits));
    let (author, valid_max) = match author {
        CodeAuthor::Operator(name) => (format!("operator:{name}"), None),
        CodeAuthor::Module(name) => (format!("module:{name}"), Some(VALID_MAX)),
    };
    let new = NewResetCode {
        player,
        hash: hash_of(&code),
        author,
        valid_ms: config.auth.reset_codes_for.as_millis() as u64,
        valid_max,
    };
    let added = store.add_reset_code(&new).await;
    match added.map_err(|error| AuthError::from(error).refusal())? {
        CodeAdded::Done { expires_at_ms } => {
            metrics.password_event(PasswordEvent::CodeIssued);
            tracing::info!(%player, author = new.author, "a reset code is issued");
            Ok(Some(ResetCode { code, expires_at_ms }))
        }
        CodeAdded::TooMany => {
            let message = format!("the player has {VALID_MAX} valid reset codes already");
            Err(Refusal::new(ErrorCode::RateLimited, message))
        }
        CodeAdded::UnknownPlayer => Ok(None),
    }
}

/// The hash under which a reset code is stored. It ignores case, spaces and punctuation, and reads look-alike letters as digits. The prefix
/// is optional; if it is present, words around the code are ignored too.
pub(crate) fn hash_of(typed: &str) -> String {
    let plain = |text: &str| {
        let kept = text.chars().filter(char::is_ascii_alphanumeric);
        String::from_iter(kept)
            .to_lowercase()
            .replace('o', "0")
            .replace(['i', 'l'], "1")
    };
    let typed = plain(typed);
    let digits = typed
        .split_once(&plain(PREFIX))
        .map_or(&*typed, |(_, rest)| &rest[..rest.len().min(LEN)]);
    hash(b"reset", digits.as_bytes())
}

/// Returns the text with asterisks for the digits of each code, also of one that was cut short. None if it has no code.
pub fn masked(text: &[u8]) -> Option<Vec<u8>> {
    let mut masked = None;
    let underscores = text.iter().enumerate().filter(|(_, byte)| **byte == b'_');
    for start in underscores.map(|(at, _)| at + 1).filter(|start| *start >= PREFIX.len()) {
        if text[start - PREFIX.len()..start].eq_ignore_ascii_case(PREFIX.as_bytes()) {
            let digits = text[start..].iter().take(LEN);
            let len = digits.take_while(|byte| byte.is_ascii_alphanumeric()).count();
            masked.get_or_insert_with(|| text.to_vec())[start..start + len].fill(b'*');
        }
    }
    masked
}

#[cfg(test)]
mod tests {
    use super::*;

    const CODE: &str = "rookery_reset_0123456789abcdefghjkmnpqrs";

    #[test]
    fn a_code_counts_as_people_copy_it() {
        for typed in [
            "\u{feff} ROOKERY_RESET_0123456789ABCDEFGHJKMNPQRS\r\n",
            "“rookery_reset_0123456789abc\n defghjkmnpqrs”.",
            "Code: rookery_reset_0123456789abcdefghjkmnpqrs Thanks",
            "0123456789abcdefghjkmnpqrs",
            "rookery reset Ol23-4567-89ab-cdef-ghjk-mnpq-rs\u{200b}",
        ] {
            assert_eq!(hash_of(typed), hash_of(CODE), "{typed}");
        }
        assert_ne!(hash_of(&CODE.replace('9', "8")), hash_of(CODE));
    }

    #[test]
    fn every_code_in_a_text_is_masked_and_nothing_else() {
        let shown = |text: &str| masked(text.as_bytes()).map(|bytes| String::from_utf8(bytes).unwrap());
        let (upper, stars) = (CODE.to_uppercase(), "*".repeat(LEN));
        assert_eq!(
            shown(&format!("?c={CODE}x&d={upper} {}…", &CODE[..20])).unwrap(),
            format!("?c={PREFIX}{stars}x&d=ROOKERY_RESET_{stars} {PREFIX}******…")
        );
        assert_eq!(shown(r#"{"_":"rookery_op_abc","reset_at":1}"#), None);
    }
}

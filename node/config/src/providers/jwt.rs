//! The defaults and checks of the sign-in provider kind `jwt`. It parses no key: the crate `auth` does.
//!
//! Invariant: a provider that passes the checks has one algorithm, a key of the matching type, and a claim that can identify a game.

use std::path::Path;

use url::Url;

use super::table::{Provider, ProviderKind};
use crate::KeySource;

const ALGORITHMS: [&str; 12] = [
    "RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "EdDSA", "HS256", "HS384", "HS512",
];

/// The minimum length of a shared secret, as RFC 7518 requires for HS256. Any player could brute-force a weak one offline from a token.
const SHARED_LEN_MIN: usize = 32;

/// Claims that cannot identify a game: they describe a token's issuer, time or player, and are the same for a platform's other games.
const NOT_OF_A_GAME: [&str; 6] = ["iss", "sub", "exp", "nbf", "iat", "jti"];

/// The key that verifies the tokens of a `jwt` provider.
pub enum PlatformKey<'a> {
    Url(Url),
    File(&'a Path),
    Text(&'a str),
    /// The secret of HS256, HS384 or HS512.
    Shared(&'a str),
}

impl Provider {
    /// Returns the key of a `jwt` provider. None for other kinds, and for a key that the rules refuse.
    pub fn platform_key(&self) -> Option<PlatformKey<'_>> {
        if self.kind != Some(ProviderKind::Jwt) {
            return None;
        }
        match takes_secret(self) {
            true => Some(PlatformKey::Shared(self.secret.as_ref()?.expose())),
            false => public_key(self.key.as_deref()?).ok(),
        }
    }
}

fn takes_secret(provider: &Provider) -> bool {
    provider.algorithm.as_ref().is_some_and(|name| name.starts_with("HS"))
}

/// Whether the text is itself a key: PEM, JSON, or the base64 of PEM without its first and last line, as consoles often show it.
fn is_key_text(text: &str) -> bool {
    let is_base64 = |c: char| c.is_ascii_alphanumeric() || c.is_whitespace() || matches!(c, '+' | '/' | '=');
    // How the DER of the keys of RSA, P-256, P-384 and Ed25519 begins, and that of certificates.
    let begins_as_der = ["MII", "MIG", "MFkw", "MHYw", "MCow"]
        .iter()
        .any(|start| text.starts_with(start));
    text.contains("-----BEGIN")
        || text.starts_with('{')
        || begins_as_der && text.len() >= 60 && text.chars().all(is_base64)
}

fn public_key(text: &str) -> Result<PlatformKey<'_>, &'static str> {
    if text.contains("PRIVATE KEY-----") || text.starts_with('{') && text.contains("\"d\"") {
        return Err("is a private key; give the platform's public key");
    }
    if is_key_text(text) {
        return Ok(PlatformKey::Text(text));
    }
    match text.parse() {
        Ok(KeySource::File(_)) => Ok(PlatformKey::File(Path::new(text))),
        Ok(KeySource::Url(url)) if url.username().is_empty() && url.password().is_none() => Ok(PlatformKey::Url(url)),
        Ok(KeySource::Url(_)) => Err("must have no name or password"),
        Err(_) => Err("must be a URL that begins with `https://`, or with `http://` on this machine"),
    }
}

/// Sets the defaults of a `jwt` provider, so that nodes agree whether or not they spell them out.
pub(super) fn complete(name: &str, provider: &mut Provider) {
    let is_crazygames = name == "crazygames";
    if is_crazygames {
        provider.kind.get_or_insert(ProviderKind::Jwt);
    }
    if provider.kind != Some(ProviderKind::Jwt) {
        return;
    }
    let default = |value: &mut Option<String>, text: &str| _ = value.get_or_insert_with(|| text.to_owned());
    if is_crazygames {
        default(&mut provider.key, "https://sdk.crazygames.com/publicKey.json");
        default(&mut provider.audience_claim, "gameId");
        default(&mut provider.subject_claim, "userId");
        default(&mut provider.name_claim, "username");
    }
    default(&mut provider.audience_claim, "aud");
    default(&mut provider.subject_claim, "sub");
    let algorithm = provider.algorithm.get_or_insert_with(|| ALGORITHMS[0].to_owned());
    if let Some(known) = ALGORITHMS.iter().find(|known| known.eq_ignore_ascii_case(algorithm)) {
        (*known).clone_into(algorithm);
    }
}

pub(super) fn check(provider: &Provider, fault: &mut impl FnMut(&str, &str)) {
    if provider.client_id.iter().any(String::is_empty) {
        fault("client_id", "must not be empty");
    }
    for (key, value) in [
        ("issuer", &provider.issuer),
        ("audience_claim", &provider.audience_claim),
        ("subject_claim", &provider.subject_claim),
        ("name_claim", &provider.name_claim),
    ] {
        if value.as_ref().is_some_and(String::is_empty) {
            fault(key, "must not be empty");
        }
    }
    let audience = provider.audience_claim.as_deref().filter(|claim| !claim.is_empty());
    let of_player = [provider.subject_claim.as_deref(), provider.name_claim.as_deref()];
    if audience.is_some_and(|claim| NOT_OF_A_GAME.contains(&claim) || of_player.contains(&audience)) {
        let problem = "must be the claim that names your game, such as `aud` or `gameId`: this one would let in other games' tokens";
        fault("audience_claim", problem);
    }
    match provider.algorithm.as_deref().filter(|name| ALGORITHMS.contains(name)) {
        Some(algorithm) if takes_secret(provider) => check_secret(provider, algorithm, fault),
        Some(algorithm) => check_public_key(provider, algorithm, fault),
        None => fault("algorithm", &format!("must be one of {}", ALGORITHMS.join(", "))),
    }
}

fn check_secret(provider: &Provider, algorithm: &str, fault: &mut impl FnMut(&str, &str)) {
    if provider.key.is_some() {
        fault("key", &format!("has no effect with {algorithm}, which takes `secret`"));
    }
    match provider.secret.as_ref().map(|secret| secret.expose()) {
        Some(secret) if is_key_text(secret) => {
            let problem =
                "is a key's text, and anybody can sign with a public one; set `key` and that key's `algorithm`";
            fault("secret", problem);
        }
        Some(secret) if secret.len() < SHARED_LEN_MIN => {
            fault(
                "secret",
                &format!("must have at least {SHARED_LEN_MIN} bytes, or players can guess it"),
            );
        }
        None if provider.secret_file.is_none() => fault("secret", &format!("needed for {algorithm}")),
        Some(_) | None => {}
    }
}

fn check_public_key(provider: &Provider, algorithm: &str, fault: &mut impl FnMut(&str, &str)) {
    if provider.secret.is_some() {
        let problem = format!(
            "has no effect with {algorithm}, which takes `key`; for a shared secret set `algorithm`, such as HS256"
        );
        fault("secret", &problem);
    }
    match provider.key.as_deref().filter(|key| !key.is_empty()).map(public_key) {
        Some(Ok(_)) => {}
        Some(Err(problem)) => fault("key", problem),
        None => fault(
            "key",
            &format!("needed for {algorithm}: the platform's public key, as a URL, a file or its text"),
        ),
    }
}

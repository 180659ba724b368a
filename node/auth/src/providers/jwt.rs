//! Checks the token of a platform that signs JWTs and has no OpenID discovery, such as CrazyGames (RFC 8725).
//!
//! The configuration decides the algorithm, never the token. A platform signs for all its games with one key, so a claim must name ours.

use std::path::Path;

use jsonwebtoken::Algorithm;
use rookery_config::{PlatformKey, Provider};
use serde_json::Value;

use super::keys::{Keys, is_issuer};
use super::proof::{Failure, Proof, Verified};
use super::web::{Web, quote};
use crate::external::{KeySet, id};
use crate::name;

pub(super) fn verify(web: Web<'_>, keys: &Keys, proof: &Proof) -> Result<Verified, Failure> {
    let config = &web.service.config;
    let token = proof
        .token()
        .ok_or(Failure::BadRequest("`token` is needed: the platform's JWT"))?;
    let ours = algorithm(config).map_err(Failure::Unavailable)?;
    if let Ok(header) = jsonwebtoken::decode_header(token)
        && header.alg != ours
    {
        let message = format!(
            "the token is signed with {:?}, and this provider takes only {ours:?}",
            header.alg
        );
        return Err(Failure::refused("algorithm", message));
    }
    let claims: Value = keys.claims(web, token)?;
    let issuer = claims["iss"].as_str().unwrap_or_default();
    if config.issuer.is_some() && !is_issuer(web, issuer) {
        let message = format!("the token is from another issuer, `{}`", quote(issuer));
        return Err(Failure::refused("issuer", message));
    }
    check_game(&claims, config)?;
    let subject_claim = config.subject_claim.as_deref().unwrap_or_default();
    let Some(subject) = id(claim(&claims, subject_claim)) else {
        let message = format!("the token has no `{subject_claim}` that is a text or a whole number");
        return Err(Failure::refused("malformed", message));
    };
    let text = |name: &str| claim(&claims, name).as_str();
    let name = match &config.name_claim {
        Some(name) => name::claimed(&[text(name)], &[text("email"), text("phone_number")]),
        None => name::of_token(&claims),
    };
    Ok(Verified {
        subject,
        name,
        ..Verified::default()
    })
}

fn check_game(claims: &Value, config: &Provider) -> Result<(), Failure> {
    let name = config.audience_claim.as_deref().unwrap_or_default();
    let is_ours = |game: &Value| id(game).is_some_and(|game| config.client_id.contains(&game));
    let games = claim(claims, name);
    let names_us = match games {
        // In an access token `azp` names the client that has asked for it, which is not its audience (RFC 9068).
        Value::Array(all) => all.iter().any(is_ours),
        one => is_ours(one),
    };
    if names_us {
        return Ok(());
    }
    let message = match games.is_null() {
        true => format!("the token names no game: it has no `{name}`"),
        false => format!(
            "the token is for another game: its `{name}` is {}",
            quote(&games.to_string())
        ),
    };
    Err(Failure::refused("audience", message))
}

/// Returns the claim of this name, or else the nested one to which its dots lead, as in `user.id`.
fn claim<'a>(claims: &'a Value, name: &str) -> &'a Value {
    claims
        .get(name)
        .unwrap_or_else(|| name.split('.').fold(claims, |within, part| &within[part]))
}

/// Reads the platform's keys from where the configuration has them.
pub(super) fn fetch_keys(web: Web<'_>) -> Result<KeySet, Failure> {
    let config = &web.service.config;
    let keys = match config.platform_key() {
        Some(PlatformKey::Url(url)) => keys_in(&web.get(&url, None)?.success()?.body, config),
        Some(PlatformKey::File(path)) => keys_in_file(path, config),
        Some(PlatformKey::Text(text)) => keys_in(text.as_bytes(), config),
        Some(PlatformKey::Shared(secret)) => {
            algorithm(config).and_then(|algorithm| KeySet::of_secret(secret, algorithm))
        }
        None => Err("is not set".into()),
    };
    keys.map_err(|problem| Failure::Unavailable(format!("`key`: {problem}")))
}

pub(super) fn keys_in(published: &[u8], config: &Provider) -> Result<KeySet, String> {
    KeySet::of_platform(published, algorithm(config)?)
}

/// Reads a `jwt` provider's keys from a file. The error does not quote the path, which may be a secret that was put into `key` by mistake.
pub(super) fn keys_in_file(path: &Path, config: &Provider) -> Result<KeySet, String> {
    let unread = |error| format!("is no URL with `https://` and no key's text, and cannot be read as a file: {error}");
    keys_in(&std::fs::read(path).map_err(unread)?, config)
}

fn algorithm(config: &Provider) -> Result<Algorithm, String> {
    let known = config.algorithm.as_deref().and_then(|name| name.parse().ok());
    known.ok_or_else(|| "`algorithm` is unknown".to_owned())
}

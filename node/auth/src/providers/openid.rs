//! Checks the ID token of an OpenID issuer, Google's and Apple's among them (OpenID Connect Core 1.0, section 3.1.3.7).

use ring::digest::{SHA256, digest};
use rookery_config::ProviderKind;
use serde_json::Value;

use super::keys::{Keys, is_issuer};
use super::proof::{Failure, Proof, Verified};
use super::web::{Web, quote};
use crate::external::{id, is_subject};
use crate::name;

/// A valid ID token.
pub(super) struct IdToken {
    pub(super) verified: Verified,
    /// Which of our client ids the token was issued for.
    pub(super) client_id: String,
}

pub(super) fn verify(web: Web<'_>, keys: &Keys, proof: &Proof) -> Result<IdToken, Failure> {
    let token = proof
        .token()
        .ok_or(Failure::BadRequest("`token` is needed: the provider's ID token"))?;
    let claims: Value = keys.claims(web, token)?;
    let text = |claim: &str| claims[claim].as_str();
    let issuer = text("iss").unwrap_or_default();
    let tenant = text("tid").filter(|tenant| !is_issuer(web, issuer) && keys.is_of_tenant(issuer, tenant));
    if !is_issuer(web, issuer) && tenant.is_none() {
        return Err(Failure::refused(
            "issuer",
            format!("the ID token is from another issuer, `{}`", quote(issuer)),
        ));
    }
    let config = &web.service.config;
    let Some(client_id) = client_of(&claims, &config.client_id) else {
        let message = format!(
            "the ID token is for another application: {}",
            quote(&claims["aud"].to_string())
        );
        return Err(Failure::refused("audience", message));
    };
    let sent = proof.nonce.as_deref().filter(|sent| !sent.is_empty());
    let is_hash = |sent: &str| text("nonce").is_some_and(|claimed| claimed.eq_ignore_ascii_case(&sha256_hex(sent)));
    // Anybody who has the token can read a nonce in it, so only the original of a hash proves something.
    if config.require_nonce && !sent.is_some_and(is_hash) {
        return Err(Failure::refused(
            "nonce",
            "the ID token's nonce must be the SHA-256 of `nonce`, in hexadecimal",
        ));
    }
    if sent.is_some_and(|sent| text("nonce") != Some(sent) && !is_hash(sent)) {
        return Err(Failure::refused(
            "nonce",
            "the ID token was not requested with this nonce",
        ));
    }
    let subject = id(&claims["sub"]).unwrap_or_default();
    let is_apple = web.service.kind == ProviderKind::Apple;
    let verified = Verified {
        subject: match tenant {
            // A subject is unique only within its tenant.
            Some(tenant) if !subject.is_empty() => format!("{tenant}/{subject}"),
            Some(_) | None => subject,
        },
        former_subject: text("transfer_sub")
            .filter(|former| is_apple && is_subject(former))
            .map(str::to_owned),
        name: name::of_token(&claims),
        ..Verified::default()
    };
    Ok(IdToken { verified, client_id })
}

/// Returns our client id that is among the token's audiences. If the token has several audiences and an `azp`, that must be ours too.
fn client_of(claims: &Value, ours: &[String]) -> Option<String> {
    let own = |id: &Value| ours.iter().find(|own| id == *own).cloned();
    match &claims["aud"] {
        Value::Array(all) if all.len() > 1 && !claims["azp"].is_null() && own(&claims["azp"]).is_none() => None,
        Value::Array(all) => all.iter().find_map(own),
        one => own(one),
    }
}

pub(super) fn sha256_hex(text: &str) -> String {
    let hash = digest(&SHA256, text.as_bytes());
    hex::encode(hash)
}

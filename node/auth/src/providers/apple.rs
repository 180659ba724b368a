//! Implements Sign in with Apple: verifies an ID token, and exchanges a code for the refresh token that Apple requires us to revoke when
//! the player leaves.

use jsonwebtoken::{Algorithm, EncodingKey, Header};
use rookery_store::{ProviderToken, is_storable};
use serde_json::{Value, json};

use super::keys::Keys;
use super::openid::{self, IdToken, sha256_hex};
use super::proof::{Failure, Proof, Verified};
use super::web::{Service, Web};

/// The lifetime of a client secret. It begins a minute in the past, in case our clock is ahead of Apple's.
const SECRET_VALID_S: u64 = 600;

pub(super) fn verify(web: Web<'_>, keys: &Keys, proof: &Proof) -> Result<Verified, Failure> {
    let IdToken {
        mut verified,
        client_id,
    } = openid::verify(web, keys, proof)?;
    if proof.code().is_none() || web.service.secret().is_none() {
        return Ok(verified);
    }
    let secret = client_secret(web.service, &client_id)?;
    let answer = web.exchange("/auth/token", (&client_id, &secret), proof)?;
    // Otherwise a player could have another's authorization revoked.
    let granted: Value = keys.claims(web, answer.text("/id_token")?)?;
    if granted["sub"] != verified.subject {
        return Err(Failure::refused(
            "rejected",
            "the code and the ID token are of different users",
        ));
    }
    let token = Some(answer.text("/refresh_token")?).filter(|token| is_storable(token));
    let provider = web.service.name.clone();
    verified.refresh_token = Some(ProviderToken {
        id: sha256_hex(&format!("{provider}\n{client_id}\n{}", verified.subject)),
        token: token.ok_or_else(|| answer.lacks("/refresh_token"))?.to_owned(),
        provider,
        client_id,
    });
    Ok(verified)
}

/// Revokes a refresh token. Apple also answers 200 for one that is revoked already.
pub(super) fn revoke(web: Web<'_>, token: &ProviderToken) -> Result<(), Failure> {
    let secret = client_secret(web.service, &token.client_id)?;
    let form = [
        ("client_id", token.client_id.as_str()),
        ("client_secret", &secret),
        ("token", &token.token),
        ("token_type_hint", "refresh_token"),
    ];
    web.post("/auth/revoke", &form)?.success().map(drop)
}

/// Signs the JWT that Apple takes as a client secret.
fn client_secret(service: &Service, client_id: &str) -> Result<String, Failure> {
    let unusable = || Failure::Unavailable("its key cannot sign".into());
    let key = EncodingKey::from_ec_der(&service.config.apple_key().ok_or_else(unusable)?);
    let mut header = Header::new(Algorithm::ES256);
    header.kid.clone_from(&service.config.key_id);
    let issued_s = jsonwebtoken::get_current_timestamp().saturating_sub(60);
    let claims = json!({
        "iss": service.config.team_id,
        "sub": client_id,
        "aud": "https://appleid.apple.com",
        "iat": issued_s,
        "exp": issued_s + SECRET_VALID_S,
    });
    jsonwebtoken::encode(&header, &claims, &key).map_err(|_| unusable())
}

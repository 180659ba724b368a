//! Checks the `initData` of a Telegram Mini App by the bot's token, as "Validating data received via the Mini App" in Telegram's
//! documentation describes it. It makes no request.
//!
//! `hash` covers every other field. That includes `signature`, which is for third parties without the token and is not checked by itself.

use std::collections::BTreeMap;
use std::time::Duration;

use hex::FromHex;
use ring::hmac;
use serde_json::Value;

use super::proof::{Failure, Proof, Verified};
use super::web::Service;
use crate::external::LEEWAY_S;
use crate::name;
use crate::token::TOKEN_LEN_MAX;

/// The decoded fields, sorted by their keys.
type Fields = BTreeMap<String, String>;

pub(super) fn verify(service: &Service, proof: &Proof) -> Result<Verified, Failure> {
    let init_data = proof.token().ok_or(Failure::BadRequest(
        "`token` is needed: Telegram.WebApp.initData, which is empty outside of Telegram",
    ))?;
    let (Some(bot_token), Some(max_age)) = (service.secret(), service.config.max_age) else {
        return Err(Failure::Unavailable("`secret` or `max_age` is not set".into()));
    };
    check(init_data, bot_token, max_age, jsonwebtoken::get_current_timestamp())
}

/// Verifies Telegram's `initData` at the Unix time `now_s`, and returns the user that it identifies.
pub(crate) fn check(init_data: &str, bot_token: &str, max_age: Duration, now_s: u64) -> Result<Verified, Failure> {
    let mut fields = read(init_data)?;
    let hash = fields.remove("hash").and_then(|hash| <[u8; 32]>::from_hex(hash).ok());
    let hash = hash.ok_or_else(|| malformed("`token` has no valid `hash`: send Telegram.WebApp.initData as it is"))?;
    let lines: Vec<String> = fields.iter().map(|(key, value)| format!("{key}={value}")).collect();
    // `verify` takes the same time wherever the hashes differ.
    if hmac::verify(&signing_key(bot_token), lines.join("\n").as_bytes(), &hash).is_err() {
        return Err(Failure::refused(
            "signature",
            "the initData is altered, or is for another bot",
        ));
    }
    let launched_s = fields.get("auth_date").and_then(|date| date.parse::<u64>().ok());
    let launched_s = launched_s.ok_or_else(|| malformed("the initData has no `auth_date`"))?;
    if launched_s > now_s.saturating_add(LEEWAY_S) {
        return Err(malformed("the initData is not valid yet, by this server's clock"));
    }
    if now_s.saturating_sub(launched_s) > max_age.as_secs() {
        return Err(Failure::refused(
            "expired",
            "the initData is too old: open the Mini App again",
        ));
    }
    let user = fields.get("user").and_then(|user| serde_json::from_str(user).ok());
    let user: Value = user.unwrap_or_default();
    // Ids have up to 52 bits.
    let id = user["id"]
        .as_u64()
        .ok_or_else(|| malformed("the initData names no user"))?;
    Ok(Verified {
        subject: id.to_string(),
        // `first_name` and `last_name` are the real name.
        name: name::claimed(&[user["username"].as_str()], &[user["last_name"].as_str()]),
        ..Verified::default()
    })
}

pub(crate) fn signing_key(bot_token: &str) -> hmac::Key {
    let derived = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, b"WebAppData"), bot_token.as_bytes());
    hmac::Key::new(hmac::HMAC_SHA256, derived.as_ref())
}

/// Decodes the `initData` query string. It rejects input that would let the signed text split into other fields than Telegram signed.
fn read(init_data: &str) -> Result<Fields, Failure> {
    if init_data.len() > TOKEN_LEN_MAX {
        return Err(malformed("`token` is too long for initData"));
    }
    let mut fields = Fields::new();
    for (key, value) in url::form_urlencoded::parse(init_data.as_bytes()).into_owned() {
        if key.contains(['=', '\n']) || value.contains('\n') {
            return Err(malformed(
                "`token` is not initData: send Telegram.WebApp.initData as it is, without encoding it again",
            ));
        }
        if fields.insert(key, value).is_some() {
            return Err(malformed("the initData has a field twice"));
        }
    }
    Ok(fields)
}

fn malformed(message: &str) -> Failure {
    Failure::refused("malformed", message)
}

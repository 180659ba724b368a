//! Verifies that the sender of a request has a hook's secret, and finds the id by which its message is deduplicated.
//!
//! Secrets are compared in constant time. For a signed request the id comes from the signed part, since anybody who has seen the request
//! could change the rest.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;

use axum::http::HeaderMap;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use ring::digest::{SHA256, digest};
use ring::hmac;
use rookery_config::{Hook, HookCheck};
use serde_json::value::RawValue;

use crate::signing;

/// How far the time in a signature may be from ours, as Standard Webhooks and Stripe recommend.
const TOLERANCE_S: u64 = 300;

/// How many signatures of one request are checked. A sender sends several while it rotates its secret, and each costs a pass over the body.
const SIGNATURES_MAX: usize = 4;

const WRONG: &str = "the signature or token is missing or wrong";
const STALE: &str = "the signature's time is more than 5 minutes from the node's";

/// The rules by which one hook's requests are verified.
pub(super) struct Verifier {
    check: HookCheck,
    key: hmac::Key,
    /// The name of the header that carries the signature or token, in lower case.
    pub(super) header: String,
    id_field: Option<String>,
}

impl Verifier {
    /// Builds the verifier for a hook. `None` if the hook has no usable secret.
    pub(super) fn new(hook: &Hook) -> Option<Self> {
        let secret = hook.secret.as_ref()?;
        let plain = || hmac::Key::new(hmac::HMAC_SHA256, secret.expose().as_bytes());
        let (key, usual) = match hook.check {
            HookCheck::Standard => (signing::key(secret)?, signing::SIGNATURE),
            HookCheck::Stripe => (plain(), "stripe-signature"),
            HookCheck::Hmac => (plain(), hook.header.as_deref()?),
            HookCheck::Token => (token_key(secret.expose()), "authorization"),
        };
        Some(Self {
            check: hook.check,
            key,
            header: hook.header.as_deref().unwrap_or(usual).to_ascii_lowercase(),
            id_field: hook.id_field.clone(),
        })
    }

    pub(super) fn verify(&self, headers: &HeaderMap, body: &[u8], now_s: u64) -> Result<(), &'static str> {
        let shown = text(headers, &self.header).ok_or(WRONG)?;
        let (signed, signatures, timestamp): (Vec<u8>, Vec<Vec<u8>>, _) = match self.check {
            HookCheck::Standard => {
                let (id, timestamp) = text(headers, signing::ID)
                    .zip(text(headers, signing::TIMESTAMP))
                    .ok_or(WRONG)?;
                let signatures = shown
                    .split(' ')
                    .filter_map(|part| STANDARD.decode(part.strip_prefix("v1,")?).ok());
                (
                    signing::content(id, timestamp, body),
                    signatures.collect(),
                    Some(timestamp),
                )
            }
            HookCheck::Stripe => {
                let parts =
                    |name: &'static str| shown.split(',').filter_map(move |part| part.trim().strip_prefix(name));
                let timestamp = parts("t=").next().ok_or(WRONG)?;
                let signed = [timestamp.as_bytes(), body].join(&b'.');
                (signed, parts("v1=").flat_map(hex::decode).collect(), Some(timestamp))
            }
            HookCheck::Hmac => {
                let shown = without_prefix(shown, "sha256=");
                let signature = hex::decode(shown).ok().or_else(|| STANDARD.decode(shown).ok());
                (body.to_vec(), signature.into_iter().collect(), None)
            }
            HookCheck::Token => {
                let tag = hmac::sign(&token_key(without_prefix(shown, "bearer ").trim()), b"");
                (Vec::new(), vec![tag.as_ref().to_vec()], None)
            }
        };
        let mut signatures = signatures.iter().take(SIGNATURES_MAX);
        if !signatures.any(|signature| hmac::verify(&self.key, &signed, signature).is_ok()) {
            return Err(WRONG);
        }
        let is_fresh = |timestamp: &str| {
            timestamp
                .parse()
                .is_ok_and(|at_s: u64| at_s.abs_diff(now_s) <= TOLERANCE_S)
        };
        if timestamp.is_none_or(is_fresh) {
            Ok(())
        } else {
            Err(STALE)
        }
    }

    /// A digest of a verified message's id, for deduplication. `None` if a sender that authenticates by token has sent no id.
    pub(super) fn message_id(&self, headers: &HeaderMap, body: &[u8]) -> Result<Option<String>, String> {
        let of = |id: &[u8]| STANDARD.encode(digest(&SHA256, id));
        if let Some(field) = &self.id_field {
            let id = id_in(body, field).map(|id| Some(of(&id)));
            return id.ok_or_else(|| format!("the body is not JSON with a text or a whole number in `{field}`"));
        }
        Ok(match self.check {
            HookCheck::Standard => text(headers, signing::ID).map(|id| of(id.as_bytes())),
            HookCheck::Stripe | HookCheck::Hmac => Some(of(body)),
            HookCheck::Token => text(headers, "idempotency-key").map(|id| of(id.as_bytes())),
        })
    }
}

/// Extracts the string or integer at a path of a JSON body. Only the objects on the path are decoded, with strings as bytes, so a lone
/// surrogate or an out-of-range number elsewhere does no harm.
fn id_in(body: &[u8], path: &str) -> Option<Bytes> {
    let body = body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body);
    let mut value: &RawValue = serde_json::from_slice(body).ok()?;
    for step in path.split(['.', '/']) {
        value = match serde_json::from_str::<BTreeMap<Bytes, &RawValue>>(value.get()) {
            Ok(fields) => *fields.get(step.replace("~1", "/").replace("~0", "~").as_bytes())?,
            Err(_) => *serde_json::from_str::<Vec<&RawValue>>(value.get())
                .ok()?
                .get(step.parse::<usize>().ok()?)?,
        };
    }
    let json = value.get();
    let id: Bytes = match json.trim_start_matches('-').bytes().all(|byte| byte.is_ascii_digit()) {
        true => json.to_owned().into(),
        false if json.starts_with('"') => serde_json::from_str(json).ok()?,
        false => return None,
    };
    (!id.is_empty()).then_some(id)
}

/// Turns a token into an HMAC key. Tokens are compared by the tags that their keys produce, which ring compares in constant time.
fn token_key(token: &str) -> hmac::Key {
    hmac::Key::new(hmac::HMAC_SHA256, digest(&SHA256, token.as_bytes()).as_ref())
}

fn text<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    let value = std::str::from_utf8(headers.get(name)?.as_bytes()).ok()?.trim();
    (!value.is_empty()).then_some(value)
}

fn without_prefix<'a>(text: &'a str, prefix: &str) -> &'a str {
    match text.split_at_checked(prefix.len()) {
        Some((begins, rest)) if begins.eq_ignore_ascii_case(prefix) => rest,
        Some(_) | None => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECRET: &str = "whsec_c2VjcmV0LXNlY3JldC1zZWNyZXQtMTIzNDU=";
    const BODY: &[u8] = br#"{"data":{"order":7}}"#;
    const NOW_S: u64 = 1_800_000_000;

    fn verifier(check: HookCheck, header: Option<&str>, id_field: Option<&str>) -> Verifier {
        let hook = Hook {
            check,
            secret: Some(SECRET.into()),
            header: header.map(Into::into),
            id_field: id_field.map(Into::into),
            ..Hook::default()
        };
        Verifier::new(&hook).unwrap()
    }

    fn headers(pairs: &[(&'static str, &str)]) -> HeaderMap {
        let mut headers = HeaderMap::new();
        for (name, value) in pairs {
            headers.insert(*name, value.parse().unwrap());
        }
        headers
    }

    #[test]
    fn a_standard_webhook_of_another_library_is_verified_with_its_id_and_its_time() {
        let verifier = verifier(HookCheck::Standard, None, None);
        let signer = standardwebhooks::Webhook::new(SECRET).unwrap();
        let signature = format!("v1,b2xk {}", signer.sign("msg_1", NOW_S as i64, BODY).unwrap());
        let sent = |id| {
            headers(&[
                ("webhook-id", id),
                ("webhook-timestamp", "1800000000"),
                ("webhook-signature", &signature),
            ])
        };
        assert_eq!(verifier.verify(&sent("msg_1"), BODY, NOW_S + 300), Ok(()));
        assert_eq!(verifier.verify(&sent("msg_1"), BODY, NOW_S + 301), Err(STALE));
        assert_eq!(verifier.verify(&sent("msg_1"), BODY, NOW_S - 301), Err(STALE));
        assert_eq!(verifier.verify(&sent("msg_2"), BODY, NOW_S), Err(WRONG));
        assert_eq!(verifier.verify(&sent("msg_1"), b"{}", NOW_S), Err(WRONG));
        assert_eq!(verifier.verify(&headers(&[]), BODY, NOW_S), Err(WRONG));
        assert_ne!(
            verifier.message_id(&sent("msg_1"), BODY),
            verifier.message_id(&sent("msg_2"), BODY)
        );
    }

    /// The expected signatures in this test were made with `openssl dgst -sha256 -hmac`.
    #[test]
    fn signatures_and_tokens_are_verified_as_services_spell_them() {
        let (hex, base64, timed) = (
            "6a45d5ad5ba7df3871eeb15f638336e2f217e4086e178b4d0bc62004f7f28224",
            "akXVrVun3zhx7rFfY4M24vIX5AhuF4tNC8YgBPfygiQ=",
            "153a37ce68bf230c50d708fc9f376e28c3378fd445f3c0bbc2957b22b81d880b",
        );
        let passes = |check, name: &'static str, value: &str, body: &[u8]| {
            let verifier = verifier(check, (name == "x-proof").then_some("X-Proof"), None);
            verifier.verify(&headers(&[(name, value)]), body, NOW_S).is_ok()
        };
        for value in [hex, &hex.to_uppercase(), &format!("sha256={hex}"), base64] {
            assert!(passes(HookCheck::Hmac, "x-proof", value, BODY), "{value}");
            assert!(!passes(HookCheck::Hmac, "x-proof", value, b"{}"));
        }
        for value in ["", "sha256=", &hex[..32], SECRET] {
            assert!(!passes(HookCheck::Hmac, "x-proof", value, BODY), "{value}");
        }
        let stripe = |at_s: u64| format!("t={at_s},v1=00,v1={timed},v0=00");
        assert!(passes(HookCheck::Stripe, "stripe-signature", &stripe(NOW_S), BODY));
        assert!(!passes(HookCheck::Stripe, "stripe-signature", &stripe(NOW_S + 1), BODY));
        assert!(passes(
            HookCheck::Token,
            "authorization",
            &format!("Bearer {SECRET}"),
            BODY
        ));
        assert!(passes(HookCheck::Token, "x-proof", SECRET, BODY));
        for value in ["Bearer ", &format!("Bearer {SECRET}x"), &SECRET[..20]] {
            assert!(!passes(HookCheck::Token, "authorization", value, BODY), "{value}");
        }
    }

    #[test]
    fn the_id_of_a_signed_message_does_not_depend_on_unsigned_headers() {
        let id = |verifier: &Verifier, key, body| verifier.message_id(&headers(&[("idempotency-key", key)]), body);
        let signed = verifier(HookCheck::Hmac, Some("x-proof"), None);
        assert_eq!(id(&signed, "a", BODY), id(&signed, "b", BODY));
        assert_ne!(id(&signed, "a", BODY), id(&signed, "a", b"{}"));
        let token = verifier(HookCheck::Token, None, None);
        assert_ne!(id(&token, "a", BODY), id(&token, "b", BODY));
        assert_eq!(id(&token, "", BODY), Ok(None));
        let field = verifier(HookCheck::Stripe, None, Some("data.order"));
        assert_eq!(
            id(&field, "a", BODY),
            id(&field, "a", br#"{"try":2,"data":{"order":"7"}}"#)
        );
        assert!(id(&field, "a", b"{}").is_err());
    }

    #[test]
    fn the_id_is_found_whatever_the_other_fields_hold() {
        let deep = format!(r#"{{"id":"a","deep":{}{}}}"#, "[".repeat(500), "]".repeat(500));
        for body in [
            r#"{"id":"a","note":"Ana \ud83d"}"#,
            r#"{"\udc00":1e999, "id" : "\u0061"}"#,
            "\u{feff}{\"id\":\"a\"}\r\n",
            &deep,
        ] {
            assert_eq!(id_in(body.as_bytes(), "id").unwrap(), "a", "{body}");
        }
        let long = "123456789012345678901234567890";
        let body = format!(r#"{{"orders":[0,{{"no":{long}}}]}}"#);
        assert_eq!(id_in(body.as_bytes(), "orders.1.no").unwrap(), long);
        for id in ["1.5", "\"\"", "null", "[97]", "{}", "\"a\","] {
            assert_eq!(id_in(format!(r#"{{"id":{id}}}"#).as_bytes(), "id"), None, "{id}");
        }
    }
}

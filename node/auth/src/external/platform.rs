//! Reads the keys of a `jwt` provider, in the forms in which platforms publish them and people paste them. It fetches nothing.
//!
//! Invariant: each key of the set checks the provider's one algorithm and no other, and a published key is never a shared secret.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD_NO_PAD;
use jsonwebtoken::{Algorithm, DecodingKey};
use rookery_config::text;
use serde_json::Value;

use super::{INTEGER, Key, KeySet, ParsedKey, RSA, SEQUENCE, element, from_key_info, from_set, is_weak};

const WANTED: &str =
    "holds no public key: it must be PEM, a certificate, a JWK, a JWKS, or a JSON object with PEM in a field";

impl KeySet {
    /// Reads those of a platform's public keys that fit its algorithm.
    pub(crate) fn of_platform(published: &[u8], algorithm: Algorithm) -> Result<Self, String> {
        let text = text::decode(published).map_err(|_| WANTED)?;
        let found = match serde_json::from_str::<Value>(&text) {
            Ok(json) => from_json(json)?,
            Err(_) => from_text(&text)?,
        };
        let fitting = found.iter().filter(|(.., algorithms)| algorithms.contains(&algorithm));
        let keys: Vec<Key> = fitting
            .map(|(id, key, _)| Key::new(id.clone(), key.clone(), &[algorithm]))
            .collect();
        match found.first() {
            None => Err(WANTED.into()),
            Some((.., other)) if keys.is_empty() => Err(format!(
                "holds a key for {:?}, but `algorithm` is {algorithm:?}",
                other[0]
            )),
            Some(_) => Ok(Self {
                issuer: String::new(),
                keys,
            }),
        }
    }

    /// Makes the key of HS256, HS384 or HS512.
    pub(crate) fn of_secret(secret: &str, algorithm: Algorithm) -> Result<Self, String> {
        let key = DecodingKey::from_secret(secret.as_bytes()).map_err(|_| "the secret is empty")?;
        Ok(Self {
            issuer: String::new(),
            keys: vec![Key::new(None, key, &[algorithm])],
        })
    }
}

/// Reads a JWKS, a JWK, or an object whose fields have keys as text, such as CrazyGames' `{"publicKey": "-----BEGIN…"}`.
fn from_json(json: Value) -> Result<Vec<ParsedKey>, String> {
    match &json {
        Value::String(text) => from_text(text),
        // Keys beside it, such as a sandbox's or an authority's, must sign nobody in.
        Value::Object(fields) if let Some(Value::String(text)) = fields.get("publicKey") => from_text(text),
        Value::Object(fields) if !fields.contains_key("keys") && !fields.contains_key("kty") => {
            let texts = fields.values().filter_map(Value::as_str);
            let (good, bad): (Vec<_>, Vec<_>) = texts.map(from_text).partition(Result::is_ok);
            let found: Vec<_> = good.into_iter().flatten().flatten().collect();
            // Other fields may have any text. Their faults count only if there is no key.
            let fault = bad.into_iter().filter_map(Result::err).find(|fault| fault != WANTED);
            fault.filter(|_| found.is_empty()).map_or(Ok(found), Err)
        }
        _ => from_set(json),
    }
}

/// Reads PEM blocks with any line ends or none, or the bare base64 of one.
fn from_text(text: &str) -> Result<Vec<ParsedKey>, String> {
    // Variables often have their line ends written as `\n`.
    let text = text.replace("\\n", "\n").replace("\\r", "\n");
    let Some((_, blocks)) = text.split_once("-----BEGIN") else {
        let der = der_of(&text).filter(|der| element(der, SEQUENCE).is_some());
        return Ok(vec![from_der(&der.ok_or(WANTED)?)?]);
    };
    let (mut found, mut has_certificate) = (Vec::new(), false);
    for block in blocks.split("-----BEGIN") {
        let (label, body) = block.split_once("-----").ok_or(WANTED)?;
        if label.contains("PRIVATE") {
            return Err("holds a private key; give the platform's public key".into());
        }
        // A chain's further certificates are those of authorities, whose signatures must sign nobody in.
        if label.contains("CERTIFICATE") && std::mem::replace(&mut has_certificate, true) {
            continue;
        }
        let der = body.split_once("-----END").and_then(|(base64, _)| der_of(base64));
        found.push(from_der(&der.ok_or("the public key is damaged")?)?);
    }
    Ok(found)
}

fn der_of(base64: &str) -> Option<Vec<u8>> {
    let bare: String = base64.split_whitespace().collect();
    BASE64_STANDARD_NO_PAD.decode(bare.trim_end_matches('=')).ok()
}

/// Tells PKCS #1, a certificate and a SubjectPublicKeyInfo apart by their structure, because labels are often wrong.
fn from_der(der: &[u8]) -> Result<ParsedKey, String> {
    let modulus = element(der, SEQUENCE).and_then(|(numbers, _)| element(numbers, INTEGER));
    let key = match (modulus, x509_parser::parse_x509_certificate(der)) {
        (Some((modulus, _)), _) => (!is_weak(modulus)).then(|| (DecodingKey::from_rsa_der(der), RSA)),
        (None, Ok((_, certificate))) => from_key_info(certificate.public_key().raw)?,
        (None, Err(_)) => from_key_info(der)?,
    };
    let (key, algorithms) = key.ok_or("the public key of RSA has fewer than 2048 bits")?;
    Ok((None, key, algorithms))
}

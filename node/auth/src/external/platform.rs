//! Reads the keys of a `jwt` provider, in the forms in which platforms publish them and people paste them. It fetches nothing.
//!
//! Invariant: each key of the set checks the provider's one algorithm and no other, and a published key is never a shared secret.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD_NO_PAD;
use jsonwebtoken::{Algorithm, DecodingKey};
use rookery_config::text;
use serde_json::Value;

use super::{DAMAGED, Key, KeySet, ParsedKey, WEAK, from_key_info, from_pkcs1, from_set};

const WANTED: &str =
    "holds no public key: it must be PEM, a certificate, a JWK, a JWKS, or a JSON object with PEM in a field";

impl KeySet {
    /// Reads those of a platform's public keys that fit its algorithm.
    pub(crate) fn of_platform(published: &[u8], algorithm: Algorithm) -> Result<Self, String> {
        let text = text::decode(published).map_err(|error| error.to_string())?;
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
            Some(_) => Ok(Self { keys }),
        }
    }

    /// Makes a key set from a shared secret, for HS256, HS384 or HS512.
    pub(crate) fn of_secret(secret: &str, algorithm: Algorithm) -> Result<Self, String> {
        let key = DecodingKey::from_secret(secret.as_bytes()).map_err(|_| "the secret is empty")?;
        Ok(Self {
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
    let text = text.replace("\\n", " ").replace("\\r", " ").replace('\n', " ");
    let count = text.matches("-----BEGIN").count();
    if count == 0 {
        let bare: String = text.split_whitespace().collect();
        let der = BASE64_STANDARD_NO_PAD
            .decode(bare.trim_end_matches('='))
            .map_err(|_| WANTED)?;
        let key = from_der(&der).map_err(|fault| if fault == DAMAGED { WANTED.into() } else { fault });
        return Ok(vec![key?]);
    }
    // The parser skips a block without an end.
    let blocks = pem::parse_many(&text).ok().filter(|blocks| blocks.len() == count);
    let mut blocks = blocks.ok_or(DAMAGED)?;
    if blocks.iter().any(|block| block.tag().contains("PRIVATE")) {
        return Err("holds a private key; give the platform's public key".into());
    }
    // A chain's further certificates are those of authorities, whose signatures must sign nobody in.
    let mut has_certificate = false;
    blocks.retain(|block| !(block.tag().contains("CERTIFICATE") && std::mem::replace(&mut has_certificate, true)));
    blocks.iter().map(|block| from_der(block.contents())).collect()
}

/// Reads PKCS #1, a certificate or a SubjectPublicKeyInfo. Bare base64 has no label that says which, and labels are often wrong.
fn from_der(der: &[u8]) -> Result<ParsedKey, String> {
    let key = match x509_parser::parse_x509_certificate(der) {
        Ok((_, certificate)) => from_key_info(certificate.public_key().raw)?,
        Err(_) => from_pkcs1(der).or_else(|_| from_key_info(der))?,
    };
    Ok(key.ok_or(WEAK)?)
}

//! Computes Standard Webhooks signatures, for outgoing and incoming webhooks.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ring::hmac;
use rookery_config::{Secret, signing_key};

pub(crate) const ID: &str = "webhook-id";
pub(crate) const TIMESTAMP: &str = "webhook-timestamp";
pub(crate) const SIGNATURE: &str = "webhook-signature";

/// The key of a secret `whsec_…`.
pub(crate) fn key(secret: &Secret) -> Option<hmac::Key> {
    signing_key(secret).map(|key| hmac::Key::new(hmac::HMAC_SHA256, &key))
}

/// The bytes that are signed. `timestamp` is the header's text.
pub(crate) fn content(id: &str, timestamp: &str, body: &[u8]) -> Vec<u8> {
    [id.as_bytes(), timestamp.as_bytes(), body].join(&b'.')
}

/// The value of the header [`SIGNATURE`].
pub(crate) fn sign(key: &hmac::Key, id: &str, timestamp: &str, body: &[u8]) -> String {
    format!("v1,{}", STANDARD.encode(hmac::sign(key, &content(id, timestamp, body))))
}

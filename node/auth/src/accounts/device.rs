//! Derives a device credential's key from a device id. Widely shared placeholder ids get none, or their players would share an account.

use crate::error::AuthError;
use crate::token::hash;

const LEN_MAX: usize = 128;

/// The placeholder values that platforms and languages report when they have no device id, in lower case and without separators.
const PLACEHOLDERS: &[&str] = &[
    "null",
    "nil",
    "none",
    "nan",
    "undefined",
    "unknown",
    "unavailable",
    "unsupported",
    "false",
    "objectobject",
    "objectpromise",
    // Unity's `SystemInfo.unsupportedIdentifier`, and its id on Android without permissions: the MD5 of 32 zeros.
    "na",
    "cd9e459ea708a948d5c2f5a6ca8838cf",
    // The `ANDROID_ID` of many devices with Android 2.2, and the MAC address that Android and iOS give every app.
    "9774d56d682e549c",
    "020000000000",
    // The serial numbers and the UUID of mainboards whose maker has set none.
    "defaultstring",
    "tobefilledbyoem",
    "03000200040005000006000700080009",
    // The MD5, SHA-1 and SHA-256 of the empty text.
    "d41d8cd98f00b204e9800998ecf8427e",
    "da39a3ee5e6b4b0d3255bfef95601890afd80709",
    "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855",
];

/// Hashes a device id into its credential's key. `None` if the id is a placeholder that many devices share.
pub(super) fn device_key(device: &str) -> Result<Option<String>, AuthError> {
    if device.is_empty() || device.chars().count() > LEN_MAX {
        return Err(AuthError::BadRequest(format!(
            "device must have 1 to {LEN_MAX} characters"
        )));
    }
    let is_separator = |c: char| c.is_whitespace() || c.is_control() || "-:./{}[]()<>\"'\u{feff}".contains(c);
    let plain = device.to_lowercase().replace(is_separator, "");
    let is_uniform = plain.chars().all(|c| plain.starts_with(c));
    let is_placeholder = is_uniform || PLACEHOLDERS.contains(&plain.as_str());
    Ok((!is_placeholder).then(|| hash(b"device", device.as_bytes())))
}

//! Encodes the reason for a refused transfer. The reason is appended to the error `refused` in the error string of match.wit, and only a
//! module that opts in receives it.

use crate::wasm::Manifest;

const BEFORE_REASON: &str = "refused\0";

/// Builds the error string that an event carries for a transfer refused for `reason`.
pub fn error(reason: &str) -> String {
    format!("{BEFORE_REASON}{reason}")
}

/// Whether this error string includes the reason for a refused transfer.
pub(crate) fn has_reason(error: &str) -> bool {
    error.starts_with(BEFORE_REASON)
}

/// Returns an event's error string as the guest should see it. A refusal's reason is removed unless the manifest opts in to reasons.
pub(crate) fn for_guest<'a>(error: &'a str, manifest: &Manifest) -> &'a str {
    let asks = |(key, value): &(String, String)| key == "refusals" && value == "reason";
    match has_reason(error) && !manifest.extra.iter().any(asks) {
        true => "refused",
        false => error,
    }
}

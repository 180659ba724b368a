//! The reason of a refused transfer. It follows the error `refused` in the text that match.wit has, for a module that asks for it.

use crate::wasm::Manifest;

const BEFORE_REASON: &str = "refused\0";

/// The error of a transfer that was refused for this reason, as an event has it.
pub fn error(reason: &str) -> String {
    format!("{BEFORE_REASON}{reason}")
}

/// Whether this error has a reason.
pub(crate) fn has_reason(error: &str) -> bool {
    error.starts_with(BEFORE_REASON)
}

/// An event's error as this module gets it.
pub(crate) fn for_guest<'a>(error: &'a str, manifest: &Manifest) -> &'a str {
    let asks = |(key, value): &(String, String)| key == "refusals" && value == "reason";
    match has_reason(error) && !manifest.extra.iter().any(asks) {
        true => "refused",
        false => error,
    }
}

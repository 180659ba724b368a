//! Tells a match which module the sender of mail or of a transferred player runs. The module's name is embedded in the existing arguments
//! of match.wit, and only for a receiver that opts in. Other modules get the arguments without it.

use rookery_protocol::MatchId;

use crate::wasm::Manifest;

/// The key of the property that tells a receiving match which module a transferred player came from.
pub(crate) const FROM_MODULE: &str = "from-module";

/// Whether the manifest opts in to receiving the sender's module name.
pub(crate) fn is_asked_for(manifest: &Manifest) -> bool {
    (manifest.extra.iter()).any(|(key, value)| key == "sender" && value == "module")
}

/// Builds the `sender` argument of the guest's `receive`: the sending match's id, followed by its module name if `receiver` opts in.
pub fn text(from: MatchId, module: Option<&str>, receiver: &Manifest) -> String {
    match module.filter(|_| is_asked_for(receiver)) {
        Some(module) => format!("{from} {module}"),
        None => from.to_string(),
    }
}

/// Splits the `sender` argument of the guest's `receive` into the match id and the optional module name.
pub fn split(sender: &str) -> (&str, Option<&str>) {
    match sender.split_once(' ') {
        Some((from, module)) => (from, Some(module)),
        None => (sender, None),
    }
}

/// Removes the module name from `sender` unless `receiver` opts in to it. Other receivers would read it as part of the match id.
pub fn withhold_module(sender: &mut String, receiver: &Manifest) {
    if !is_asked_for(receiver) {
        sender.truncate(split(sender).0.len());
    }
}

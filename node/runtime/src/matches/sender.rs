//! The module of a match that sends mail or a player, as the receiver gets it. It travels in the arguments that match.wit has, and only
//! to a module that asks for it. Every other module is called as 0.2.0 called it.

use rookery_protocol::MatchId;

use crate::wasm::Manifest;

/// The property of a transferred player that has the module.
pub(crate) const FROM_MODULE: &str = "from-module";

/// Whether a module asks for the modules of senders.
pub(crate) fn is_asked_for(manifest: &Manifest) -> bool {
    (manifest.extra.iter()).any(|(key, value)| key == "sender" && value == "module")
}

/// The `sender` of `receive` for a module with this manifest.
pub fn text(from: MatchId, module: Option<&str>, receiver: &Manifest) -> String {
    match module.filter(|_| is_asked_for(receiver)) {
        Some(module) => format!("{from} {module}"),
        None => from.to_string(),
    }
}

/// Splits the `sender` of `receive` into the id and the module.
pub fn split(sender: &str) -> (&str, Option<&str>) {
    match sender.split_once(' ') {
        Some((from, module)) => (from, Some(module)),
        None => (sender, None),
    }
}

/// Removes the module for a receiver that would take it for a part of the id.
pub fn withhold_module(sender: &mut String, receiver: &Manifest) {
    if !is_asked_for(receiver) {
        sender.truncate(split(sender).0.len());
    }
}

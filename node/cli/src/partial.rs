//! What commands say when nodes did not answer, or things are left. It goes to stderr, so that `--json` prints one document.

use std::fmt::Display;

use anyhow::ensure;
use serde_json::Value;

/// So many things are named. `--json` has all.
pub(crate) const NAMED_MAX: usize = 20;

/// Warns that an answer lacks the part of these nodes, if there are any.
pub(crate) fn warn_of(unanswered: &[String], what: &str) {
    if !unanswered.is_empty() {
        eprintln!("warning: no answer from {}: {what}", named(unanswered));
    }
}

/// Fails if these nodes have not confirmed an order about a player's sessions.
pub(crate) fn confirmed(unanswered: &[String], what: &str) -> anyhow::Result<()> {
    let nodes = named(unanswered);
    ensure!(
        unanswered.is_empty(),
        "no answer from {nodes}: {what}. See `rookery status`, and run this again"
    );
    Ok(())
}

/// Fails if an answer names nodes that have not confirmed a stored change. Repeating such a command would not ask them again.
pub(crate) fn applied(answer: &Value, meanwhile: &str) -> anyhow::Result<()> {
    let unanswered = answer["unanswered"].as_array().into_iter().flatten();
    let unanswered = Vec::from_iter(unanswered.filter_map(Value::as_str));
    ensure!(
        unanswered.is_empty(),
        "no answer from {}: the change is stored, but {meanwhile} until it is read there. See `rookery status`",
        named(&unanswered)
    );
    Ok(())
}

/// The first of some things, with commas.
pub(crate) fn named(all: &[impl Display]) -> String {
    let first = Vec::from_iter(all.iter().take(NAMED_MAX).map(ToString::to_string)).join(", ");
    match all.len().saturating_sub(NAMED_MAX) {
        0 => first,
        more => format!("{first} and {more} more"),
    }
}

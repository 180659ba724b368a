//! Reports commands' partial results: nodes that did not answer, or work left. It writes to stderr, so `--json` prints one document.

use std::fmt::Display;

use anyhow::ensure;
use serde_json::Value;

/// The most items that a message lists by name. The `--json` output has all of them.
pub(crate) const NAMED_MAX: usize = 20;

/// Warns that the result is incomplete because the nodes in `unanswered` did not respond. Does nothing if there are none.
pub(crate) fn warn_of(unanswered: &[String], what: &str) {
    if !unanswered.is_empty() {
        eprintln!("warning: no answer from {}: {what}", named(unanswered));
    }
}

/// Fails if `unanswered` lists any node, that is, if a node did not confirm a command about a player's sessions.
pub(crate) fn confirmed(unanswered: &[String], what: &str) -> anyhow::Result<()> {
    let nodes = named(unanswered);
    ensure!(
        unanswered.is_empty(),
        "no answer from {nodes}: {what}. See `rookery status`, and run this again"
    );
    Ok(())
}

/// Fails if the response lists nodes that have not confirmed a stored change. Repeating such a command would not ask them again.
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

/// Joins the first `NAMED_MAX` items with commas, and says how many more there are.
pub(crate) fn named(all: &[impl Display]) -> String {
    let first = Vec::from_iter(all.iter().take(NAMED_MAX).map(ToString::to_string)).join(", ");
    match all.len().saturating_sub(NAMED_MAX) {
        0 => first,
        more => format!("{first} and {more} more"),
    }
}

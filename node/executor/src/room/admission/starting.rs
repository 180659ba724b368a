//! Handles a guest `start` that spans several calls. It counts as running while a timer that the manifest names is set, so the state
//! survives an undo and reaches the backup. Joins, periodic saves and upgrades wait for it.
//!
//! Pure. Waiting joins stay on their gateways, which are asked to resend them afterwards. So a join that was aborted meanwhile takes no
//! seat, and a next owner needs no state from this one.

#![deny(clippy::disallowed_methods)]

use rookery_protocol::client::PayloadCodec;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_runtime::matches::effect::FIRST_AWAITED;
use rookery_runtime::matches::event::Event;
use rookery_runtime::matches::machine::{Applied, GivenUp, Match};

const REASON_CHARS_MAX: usize = 1_024;

pub(in crate::room) fn is_starting(game: &Match) -> bool {
    let timer = game.module().manifest().start_timer();
    timer.is_some_and(|id| game.part().has_timer(id))
}

/// Fails the match if the failed call delivered an awaited answer while `start` is still running. Code that awaits such an answer never
/// resumes after the undo, so this counts like a failure in the first call of `start`.
pub(in crate::room) fn fail_with_start(game: &Match, failed: &mut Applied) {
    if matches!(failed.record.event, Event::Answer { request, .. } if request >= FIRST_AWAITED) && is_starting(game) {
        failed.given_up.get_or_insert(GivenUp::AtTheStart);
    }
}

pub(in crate::room) fn failed_to_start(reason: &str) -> Refusal {
    Refusal::new(ErrorCode::ModuleInvalid, "the match failed to start").with("reason", reason)
}

/// Extracts the refusal reason from a match's outcome. A `start` that refuses after its first call does so by finishing the match, with the
/// reason as the outcome.
pub(super) fn late_refusal(outcome: &[u8], codec: PayloadCodec) -> Option<String> {
    let reason = match codec {
        PayloadCodec::Binary => std::str::from_utf8(outcome)
            .ok()?
            .chars()
            .take(REASON_CHARS_MAX)
            .collect(),
        PayloadCodec::Json => refusal_in(outcome)?,
    };
    (!reason.is_empty()).then_some(reason)
}

/// The reason, if this is the JSON outcome of a match whose `start` has refused after its first call.
pub fn refusal_in(outcome: &[u8]) -> Option<String> {
    let text = outcome.strip_prefix(br#"{"refused":"#)?.strip_suffix(b"}")?;
    let reason: String = serde_json::from_slice(text).ok()?;
    Some(reason.chars().take(REASON_CHARS_MAX).collect())
}

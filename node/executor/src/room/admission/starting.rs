//! A `start` that goes on over several calls. It lasts while the timer is set that the manifest names, so an undo and a copy know of it.
//! Joins, periodic saves and upgrades wait for it.
//!
//! Pure. The joins stay with their gateways, which are asked for them again afterwards. So one that was aborted meanwhile takes no seat,
//! and a next owner needs nothing of this one.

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

/// Code that awaited an answer whose call was undone never goes on. If that is `start`, the match fails as it does in its first call.
pub(in crate::room) fn fail_with_start(game: &Match, failed: &mut Applied) {
    if matches!(failed.record.event, Event::Answer { request, .. } if request >= FIRST_AWAITED) && is_starting(game) {
        failed.given_up.get_or_insert(GivenUp::AtTheStart);
    }
}

pub(in crate::room) fn failed_to_start(reason: &str) -> Refusal {
    Refusal::new(ErrorCode::ModuleInvalid, "the match failed to start").with("reason", reason)
}

/// The reason of a `start` that has refused after its first call. It finishes the match, with the reason as its outcome.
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

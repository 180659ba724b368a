//! Joins that wait for a `start` that goes on over several calls. It lasts while the timer is set that the manifest names, so an undo and
//! a copy know of it. Periodic saves and upgrades wait too.
//!
//! Pure, as the room is. The joins stay with their gateways, which are asked for them again afterwards. So one that was aborted meanwhile
//! takes no seat, and a next owner needs nothing of this one.

#![deny(clippy::disallowed_methods)]

use rookery_protocol::client::PayloadCodec;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::{Item, JoinRequest};
use rookery_runtime::matches::effect::FIRST_AWAITED;
use rookery_runtime::matches::event::Event;
use rookery_runtime::matches::machine::GivenUp;

use super::admission::refused;
use super::{MatchEnd, Room, failed_to_start};

/// How long a join waits. Its gateway would give it up after 15 s, and could not name the cause.
const WAIT_MAX_MS: u64 = 10_000;

/// Further joins come again when their gateways resend them, every 2 s.
const WAITING_MAX: usize = 1_024;

const REASON_CHARS_MAX: usize = 1_024;

impl Room {
    pub(crate) fn is_starting(&self) -> bool {
        let timer = self.game.module().manifest().start_timer();
        timer.is_some_and(|id| self.game.part().has_timer(id))
    }

    /// Has the join of the stream at `index` wait, unless it has waited for too long.
    pub(super) fn await_start(&mut self, index: usize, request: &JoinRequest) {
        let (stream, req) = (&mut self.streams[index], request.req);
        let join = (stream.gateway().clone(), stream.number(), req);
        if request.asked.is_none_or(|asked| asked.ago_ms >= WAIT_MAX_MS) {
            let refusal = Refusal::new(ErrorCode::Unavailable, "the match's `start` has not finished yet");
            stream.item(Item::Refused { req, refusal });
        } else if self.waiting_joins.len() < WAITING_MAX && !self.waiting_joins.contains(&join) {
            self.waiting_joins.push(join);
        }
    }

    /// What awaited an answer whose call was undone never goes on. If that is `start`, the match fails as it does in its first call.
    pub(super) fn fail_with_start(&mut self) {
        if matches!(
            self.applied.record.event,
            Event::Answer {
                request: FIRST_AWAITED..,
                ..
            }
        ) && self.is_starting()
        {
            self.applied.given_up.get_or_insert(GivenUp::AtTheStart);
        }
    }

    /// Answers the joins that wait, if the start is over. `end` is the end of the match, if that is why.
    pub(super) fn answer_waiting_joins(&mut self, end: Option<&MatchEnd>) {
        if self.waiting_joins.is_empty() || end.is_none() && self.is_starting() {
            return;
        }
        let refusal = end.and_then(|end| self.start_refusal(end));
        for (gateway, stream, req) in std::mem::take(&mut self.waiting_joins) {
            let item = match refusal.clone() {
                Some(refusal) => Item::Refused { req, refusal },
                None => Item::Contested { req, held: 0 },
            };
            self.send_item(&gateway, stream, item);
        }
    }

    /// A `start` that refuses after its first call finishes the match, with the reason as its outcome.
    fn start_refusal(&self, end: &MatchEnd) -> Option<Refusal> {
        let reason = match (end, self.head.codec) {
            (MatchEnd::Failed { reason }, _) => return Some(failed_to_start(reason)),
            (MatchEnd::Ended { outcome }, PayloadCodec::Binary) => std::str::from_utf8(outcome).ok()?.to_owned(),
            (MatchEnd::Ended { outcome }, PayloadCodec::Json) => refusal_in(outcome)?,
        };
        (!reason.is_empty()).then(|| refused(reason.chars().take(REASON_CHARS_MAX).collect()))
    }
}

/// The reason, if this is the JSON outcome of a match whose `start` has refused after its first call.
pub fn refusal_in(outcome: &[u8]) -> Option<String> {
    let text = outcome.strip_prefix(br#"{"refused":"#)?.strip_suffix(b"}")?;
    let reason: String = serde_json::from_slice(text).ok()?;
    Some(reason.chars().take(REASON_CHARS_MAX).collect())
}

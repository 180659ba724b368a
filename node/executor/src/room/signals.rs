//! Two signals that the room gives its match logic: an operator's, and `match.ending`.
//!
//! Pure, as the room is. Invariant: `match.ending` comes in the same step as the event that ended the match. So a backup
//! has both or neither, and whoever continues a match that is over does not repeat it.

#![deny(clippy::disallowed_methods)]

use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_runtime::matches::event::{EndReason, Event, Topic};
use rookery_runtime::matches::machine::Ending;

use super::{MatchEnd, Phase, Room, RoomEffect};

impl Room {
    /// Gives the match logic the signal `operator`, with this JSON text.
    ///
    /// # Errors
    /// `match.closed`, `unavailable` (it does not run yet), `match.input_failed` (the call was undone).
    pub fn signal(&mut self, now_ms: u64, data: String, out: &mut Vec<RoomEffect>) -> Result<(), Refusal> {
        if self.match_end.is_some() {
            return Err(Refusal::new(ErrorCode::MatchClosed, "the match is over"));
        }
        if self.phase == Phase::Starting {
            return Err(Refusal::new(ErrorCode::Unavailable, "the match is starting; try again"));
        }
        let topic = Topic::Operator { data };
        self.apply(now_ms, Event::Signal { topic }, out);
        let failure = self.applied.failure.as_ref().map(ToString::to_string);
        self.begin_follow_ups(now_ms, out);
        failure.map_or(Ok(()), |reason| {
            let message = "the match logic failed on the signal, which had no effect";
            Err(Refusal::new(ErrorCode::MatchInputFailed, message).with("reason", reason))
        })
    }

    /// Makes the last call of a match whose last event has ended it. Returns the end, with the outcome that the call may have
    /// given it. A failure of the call changes nothing of the end.
    pub(super) fn call_last(
        &mut self,
        now_ms: u64,
        ending: Option<Ending>,
        match_end: MatchEnd,
        out: &mut Vec<RoomEffect>,
    ) -> MatchEnd {
        if self.match_end.is_some() {
            return match_end;
        }
        if self.has_older_copy {
            let line = "the signal match.ending is left out: the match's backup is on a node of 0.1.0";
            self.warn(now_ms, line.into(), out);
            return match_end;
        }
        let reason = match (&self.applied.given_up, ending) {
            (Some(given_up), _) if self.game.prepare_last_call(given_up) => "failed",
            (Some(_), _) | (None, None) => return match_end,
            (None, Some(Ending::Finished { .. })) => "finished",
            (None, Some(Ending::Stopped(EndReason::Empty))) => "empty",
            (None, Some(Ending::Stopped(EndReason::Operator))) => "operator",
            (None, Some(Ending::Stopped(EndReason::Draining))) => "draining",
        };
        // The caller still needs the results of the event that ended the match.
        let ended = std::mem::take(&mut self.applied);
        let topic = Topic::MatchEnding { reason: reason.into() };
        self.game.apply(now_ms, Event::Signal { topic }, &mut self.applied);
        self.applied.given_up = None;
        self.handle_results(now_ms, None, out);
        self.applied = ended;
        match (match_end, self.game.outcome().cloned()) {
            (MatchEnd::Ended { .. }, Some(outcome)) => MatchEnd::Ended { outcome },
            (match_end, _) => match_end,
        }
    }
}

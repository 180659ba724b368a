//! Incidents: aborted calls of the match logic, as they are kept for the author. An incident has the event, its input and the guest's
//! backtrace. Incidents are not part of the match's state: they are not replayed, and are dropped together with the match's room.

use std::collections::VecDeque;

use rookery_protocol::peer::MatchFailure;

use super::event::{Event, Outcome, Topic};
use super::machine::{Applied, GivenUp};
use super::part::StartRecord;

/// The most incidents that are kept of one match. The author needs the latest; metrics count all of them.
const INCIDENTS_MAX: usize = 8;

/// The most bytes that are kept of an event's input.
const INPUT_BYTES_MAX: usize = 256;

/// The latest incidents of one match, oldest first.
#[derive(Debug, Clone, Default)]
pub struct Incidents {
    kept: VecDeque<MatchFailure>,
}

impl Incidents {
    /// Adds an event whose call was aborted.
    pub fn note(&mut self, start: &StartRecord, applied: &Applied) {
        let Some(failure) = &applied.failure else { return };
        debug_assert!(
            matches!(applied.record.outcome, Outcome::Trapped(_)),
            "a failure is recorded as one"
        );
        if self.kept.len() == INCIDENTS_MAX {
            self.kept.pop_front();
        }
        let (call, input) = call_and_input(&applied.record.event);
        self.kept.push_back(MatchFailure {
            event: applied.record.no,
            at_ms: applied.record.at_ms,
            call: call.to_owned(),
            input,
            kind: failure.kind.as_str().to_owned(),
            message: failure.message.clone(),
            backtrace: failure.backtrace.clone(),
            digest: start.digest,
            undone: applied.given_up.is_none(),
            why_over: applied.given_up.as_ref().map(GivenUp::to_string),
        });
    }

    /// Appends `more` to the last incident's explanation of why the match is over.
    pub fn explain_end(&mut self, more: &str) {
        if let Some(why) = self.kept.back_mut().and_then(|last| last.why_over.as_mut()) {
            *why = format!("{why}; {more}");
        }
    }

    pub fn kept(&self) -> impl ExactSizeIterator<Item = &MatchFailure> {
        self.kept.iter()
    }

    pub fn last(&self) -> Option<&MatchFailure> {
        self.kept.back()
    }
}

/// The export that an event calls, and its arguments as text.
fn call_and_input(event: &Event) -> (&'static str, String) {
    match event {
        Event::Start => ("start", String::new()),
        Event::Load { saved_by, state } | Event::Upgrade { saved_by, state, .. } => {
            ("load", format!("{} bytes saved by {saved_by}", state.len()))
        }
        Event::Join { seat, ctx, .. } => ("join", format!("seat {seat} {}", excerpt(ctx))),
        Event::Arrive { traveller, .. } => ("join", format!("of a transfer {}", excerpt(&traveller.ctx))),
        Event::Return { traveller, .. } => ("join", format!("of who comes back {}", excerpt(&traveller.ctx))),
        Event::Leave { seat, reason } => ("leave", format!("seat {seat} {}", reason.as_str())),
        Event::Message { seat, n, data } | Event::LaggedMessage { seat, n, data, .. } => {
            ("message", format!("seat {seat} n {n} {}", excerpt(data)))
        }
        Event::Tick { elapsed_ms } => ("tick", format!("{elapsed_ms} ms")),
        Event::Timer { id } => ("timer", format!("id {id}")),
        Event::Receive { sender, data, .. } => ("receive", format!("from {sender} {}", excerpt(data))),
        Event::Answer { request, outcome, .. } => match outcome {
            Ok(entries) => ("answer", format!("request {request} {} entries", entries.len())),
            Err(error) => ("answer", format!("request {request} {error}")),
        },
        Event::Signal { topic } => match topic {
            Topic::SeatAway { seat } => ("signal", format!("seat.away {seat}")),
            Topic::SeatBack { seat } => ("signal", format!("seat.back {seat}")),
            Topic::Operator { data } => ("signal", format!("operator {}", excerpt(data.as_bytes()))),
            Topic::Audience { watchers } => ("signal", format!("audience {watchers}")),
            Topic::MatchResumed { reason } => ("signal", format!("match.resumed {reason}")),
            Topic::MatchWoken { slept_ms } => ("signal", format!("match.resumed woken {slept_ms}")),
            Topic::MatchEnding { reason } => ("signal", format!("match.ending {reason}")),
            Topic::ContentChanged { collection, key } => ("signal", format!("content.changed {collection} {key}")),
            Topic::InviteeAdded(invitee) => ("signal", format!("invitee.added {}", invitee.player)),
            Topic::InviteeAbsent { player, reason } => {
                ("signal", format!("invitee.absent {player} {}", reason.as_str()))
            }
        },
        Event::Resync { seat, .. } => ("resync", format!("seat {seat}")),
        Event::Rejoin { seat, .. } => ("rejoin", format!("seat {seat}")),
        Event::Save => ("save", String::new()),
        Event::Addressed { .. }
        | Event::Settled { .. }
        | Event::Unreserve { .. }
        | Event::Kick { .. }
        | Event::Amend(_)
        | Event::Reserve(_)
        | Event::End { .. } => ("", String::new()),
    }
}

/// The first bytes of an input: text as it is, anything else escaped.
fn excerpt(data: &[u8]) -> String {
    let cut = &data[..data.len().min(INPUT_BYTES_MAX)];
    let more = if cut.len() < data.len() { "…" } else { "" };
    match std::str::from_utf8(data) {
        Ok(_) => format!("{}{more}", String::from_utf8_lossy(cut).trim_end_matches('\u{fffd}')),
        Err(_) => format!("{}{more}", cut.escape_ascii()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_an_event_brought_is_shown_as_text_and_cut_between_characters() {
        assert_eq!(excerpt(br#"{"x":1}"#), r#"{"x":1}"#);
        assert_eq!(excerpt(&[0, 255]), r"\x00\xff");
        let long = "é".repeat(200);
        let text = excerpt(long.as_bytes());
        assert!(
            text.ends_with('…') && text.trim_end_matches('…').chars().all(|c| c == 'é'),
            "{text}"
        );
        let odd = format!("a{long}");
        assert!(!excerpt(odd.as_bytes()).contains('\u{fffd}'));
    }
}

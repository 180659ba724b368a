//! The session's handling of the application's requests and their answers.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;

use rookery_protocol::ErrorCode;
use rookery_protocol::client::Tree;

use super::super::link::Phase;
use super::super::seat::{Exit, Seat};
use super::super::{CallId, Effect, Joined, Message, SeatId, Time};
use super::Session;
use crate::error::{Code, Error};

impl Session {
    /// Releases one reference to the seat (one [`Effect::Joined`]), as [`Input::Leave`](super::super::Input::Leave) does. If it is the last
    /// one, the session stops following the match, but the player keeps the seat.
    pub fn detach(&mut self, now: Time, seat: SeatId, call: CallId) -> Vec<Effect> {
        self.wire.now = now;
        self.leave(seat, call, Exit::Detach);
        self.finish_step()
    }

    pub(super) fn refuses_calls(&mut self, call: CallId) -> bool {
        let is_stopped = self.wire.link.phase == Phase::Stopped;
        if is_stopped {
            let why = Error::new(Code::Offline, "there is no session: sign in, or connect again");
            self.wire.refuse(call, why);
        }
        is_stopped
    }

    /// Whether a seat outlives the session, so that it is given up only on purpose.
    pub fn is_lasting(&self, seat: SeatId) -> bool {
        self.seats.get(&seat).is_some_and(|seat| seat.is_lasting)
    }

    pub(super) fn leave(&mut self, seat: SeatId, call: CallId, exit: Exit) {
        let Some(seat) = self.seats.get_mut(&seat) else {
            return self.wire.done(call);
        };
        seat.leave(Some(call), exit, &mut self.wire);
        if self.wire.link.phase == Phase::Stopped {
            seat.stop(&mut self.wire);
        }
    }

    /// Sends the pending leaves and requests. A player has one seat in a match however often they join. So a leave and a join that may
    /// concern the same match are never in flight together: the leave would give up the seat that the join obtains.
    pub(super) fn send_waiting(&mut self) {
        if self.wire.link.phase != Phase::Open {
            return;
        }
        let mut leaving = Vec::new();
        for seat in self.seats.values_mut().filter(|seat| seat.is_leaving()) {
            if !self.calls.may_join(&seat.target) {
                seat.send_leave(&mut self.wire);
            }
            leaving.push(seat.target.clone());
        }
        self.calls.send(&leaving, &mut self.wire);
    }

    pub(super) fn call_answered(&mut self, call: CallId, mut answer: Message) {
        // The player waits already: an answer was lost, or another process of theirs asked.
        if answer.text("code") == ErrorCode::QueueAlreadyWaiting.as_str() {
            let ticket = answer.get("details").and_then(|details| details.get("ticket"));
            if let Some(ticket) = ticket.and_then(Tree::as_text) {
                answer = Message::new("queue.joined").with_text("ticket", ticket);
            }
        }
        if answer.kind == "error" {
            return self.calls.failed(call, Error::of_message(answer), &mut self.wire);
        }
        let Some((asked, is_wanted)) = self.calls.answered(call) else {
            return;
        };
        match answer.kind.as_str() {
            "match.joined" => self.joined(call, is_wanted, &asked, &answer),
            // The application spoke for itself, and there is nothing to come back to.
            "match.left" | "match.detached" => {
                let target = answer.text("match");
                if let Some(seat) = self.seats.values_mut().find(|seat| seat.target == target) {
                    seat.left(&mut self.wire);
                }
                self.answer(call, is_wanted, answer);
            }
            "session.closed" => {
                self.answer(call, is_wanted, answer);
                self.close();
            }
            _ => {
                self.follow.note(&asked, &answer);
                self.answer(call, is_wanted, answer);
            }
        }
    }

    fn answer(&mut self, call: CallId, is_wanted: bool, answer: Message) {
        if is_wanted {
            self.wire.push(Effect::Answered { call, answer });
        }
    }

    fn joined(&mut self, call: CallId, is_wanted: bool, asked: &Message, answer: &Message) {
        let (joined, is_lasting) = (Joined::read(answer, "match"), answer.is_true("lasting"));
        let seat = if let Some(seat) = self.seats.values_mut().find(|seat| seat.target == joined.target) {
            if is_wanted {
                seat.hold(&mut self.wire);
            }
            seat.is_lasting = is_lasting;
            seat.joined(joined.clone(), &mut self.wire);
            seat.id
        } else {
            self.last_seat += 1;
            let id = SeatId(self.last_seat);
            let seat = self.seats.entry(id).or_insert(Seat::new(id, &joined, asked));
            seat.is_lasting = is_lasting;
            if !is_wanted {
                // A lasting seat that the player had before the join stays theirs.
                let is_kept = joined.rejoined && is_lasting;
                let exit = if is_kept { Exit::Detach } else { Exit::Leave };
                seat.leave(None, exit, &mut self.wire);
            }
            id
        };
        // The application gets the match before anything that happens in it.
        if is_wanted {
            self.wire.push(Effect::Joined { call, seat, joined });
        }
    }

    /// Fails an oversized request locally with `too_large`, because the server would close the connection on receiving its frame.
    pub(super) fn too_large(&mut self, id: i64) {
        let refusal = Message::new("error")
            .with_text("code", ErrorCode::TooLarge.as_str())
            .with_text("message", "the frame is larger than the server takes")
            .with("details", Tree::Map(BTreeMap::new()));
        self.answered(id, refusal);
    }
}

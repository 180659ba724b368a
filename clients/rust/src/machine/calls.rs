//! What the application asked for and has no answer to. It is asked again on the next connection, unless it could then happen twice.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;

use super::wire::{Asked, Wire};
use super::{CallId, Message, Time};
use crate::error::{Code, Error};

/// The most requests that wait for answers. More are refused.
const CALLS_MAX: usize = 1000;
const ANSWER_MS: Time = 40_000;
// After a sleep of the process the answer may be among what is still to be read.
const SLEPT_MS: Time = 5000;
// Twice is not the same as once for these, so the application decides what to do when the answer was lost.
const ONCE: [&str; 6] = [
    "match.create",
    "channel.send",
    "storage.put",
    "storage.delete",
    "party.leave",
    "party.kick",
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Unsent,
    Sent {
        due_at: Time,
    },
    /// Nobody waits for the answer, but what comes of it may have to be undone.
    Unwanted,
}

#[derive(Debug)]
struct Call {
    message: Message,
    state: State,
    /// Until when a seat may still come of the request, also if nobody waits for it.
    expected_until: Option<Time>,
}

#[derive(Debug, Default)]
pub(super) struct Calls {
    calls: BTreeMap<CallId, Call>,
}

impl Calls {
    pub(super) fn next_wake(&self) -> Option<Time> {
        let wake_at = |call: &Call| call.due_at().or(call.expected_until);
        self.calls.values().filter_map(wake_at).min()
    }

    pub(super) fn push(&mut self, call: CallId, message: Message, wire: &mut Wire) {
        if self.calls.len() >= CALLS_MAX {
            return wire.refuse(
                call,
                Error::new(Code::BacklogFull, "too many requests wait for answers"),
            );
        }
        let state = State::Unsent;
        self.calls.insert(
            call,
            Call {
                message,
                state,
                expected_until: None,
            },
        );
    }

    pub(super) fn cancel(&mut self, call: CallId) {
        match self.calls.get_mut(&call) {
            Some(waiting) if waiting.state != State::Unsent => waiting.state = State::Unwanted,
            Some(_) | None => drop(self.calls.remove(&call)),
        }
    }

    /// Sends what waits, except for joins that may lead to one of the matches that are being left.
    pub(super) fn send(&mut self, leaving: &[String], wire: &mut Wire) {
        for (id, call) in &mut self.calls {
            if call.state == State::Unsent && !leaving.iter().any(|target| call.message.may_join(target)) {
                let due_at = wire.now + ANSWER_MS;
                (call.state, call.expected_until) = (State::Sent { due_at }, Some(due_at));
                wire.ask(call.message.clone(), Asked::Call(*id));
            }
        }
    }

    /// Returns whether a request is under way that may give the player a seat in this match.
    pub(super) fn may_join(&self, target: &str) -> bool {
        let mut sent = self
            .calls
            .values()
            .filter(|call| call.due_at().or(call.expected_until).is_some());
        sent.any(|call| call.message.may_join(target))
    }

    /// Refuses what has waited too long.
    pub(super) fn wake(&mut self, wire: &mut Wire) {
        for (id, call) in &mut self.calls {
            call.expected_until.take_if(|until| wire.now >= *until);
            match call.due_at() {
                Some(due_at) if wire.now > due_at + SLEPT_MS => {
                    let due_at = wire.now + SLEPT_MS;
                    call.state = State::Sent { due_at };
                }
                Some(due_at) if wire.now >= due_at => {
                    call.state = State::Unwanted;
                    wire.refuse(*id, Error::new(Code::Timeout, "the server did not answer"));
                }
                Some(_) | None => {}
            }
        }
    }

    /// The request is answered. Returns it, and whether somebody waits for the answer.
    pub(super) fn answered(&mut self, call: CallId) -> Option<(Message, bool)> {
        let call = self.calls.remove(&call)?;
        Some((call.message, call.state != State::Unwanted))
    }

    /// The connection ended before the answers.
    pub(super) fn lose(&mut self, wire: &mut Wire) {
        self.calls.retain(|id, call| {
            let is_lost = call.due_at().is_some() && call.is_once();
            if is_lost {
                wire.refuse(
                    *id,
                    Error::new(Code::ConnectionLost, "the connection ended before the answer"),
                );
            }
            !is_lost && call.state != State::Unwanted
        });
        for call in self.calls.values_mut() {
            (call.state, call.expected_until) = (State::Unsent, None);
        }
    }

    pub(super) fn refuse_all(&mut self, why: &Error, wire: &mut Wire) {
        for (id, call) in std::mem::take(&mut self.calls) {
            if call.state != State::Unwanted {
                wire.refuse(id, why.clone());
            }
        }
    }
}

impl Call {
    fn is_once(&self) -> bool {
        let kind = self.message.kind.as_str();
        ONCE.contains(&kind) || (kind == "match.send" && self.message.get("n").is_none())
    }

    fn due_at(&self) -> Option<Time> {
        match self.state {
            State::Sent { due_at } => Some(due_at),
            State::Unsent | State::Unwanted => None,
        }
    }
}

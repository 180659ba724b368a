//! Tracks the application's unanswered requests. A request is resent on the next connection, unless it could then take effect twice.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;

use rookery_protocol::ErrorCode;
use rookery_protocol::client::Tree;

use super::wire::{Asked, Wire};
use super::{CallId, Message, Time};
use crate::error::{Code, Error};

/// The most requests that wait for answers. More are refused.
const CALLS_MAX: usize = 1000;
const ANSWER_MS: Time = 40_000;
// After a sleep of the process the answer may be among what is still to be read.
const SLEPT_MS: Time = 5000;
// Twice is not the same as once for these, so the application decides what to do when the answer was lost.
const ONCE: [&str; 8] = [
    "match.create",
    "channel.send",
    "storage.put",
    "storage.delete",
    "party.leave",
    "party.kick",
    "group.create",
    "function.call",
];
// A call of a function pauses for 250 ms, and then twice as long each time up to 4 s: about 40 s in all.
const PAUSE_MS: Time = 250;
const PAUSE_MAX_MS: Time = 4000;
const PAUSES_MAX: u32 = 13;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Unsent,
    Sent {
        due_at: Time,
    },
    /// A function call is backing off, and is retried at `until`.
    Paused {
        until: Time,
    },
    /// Nobody waits for the answer any more, but its result, such as a seat, may have to be undone.
    Unwanted,
}

#[derive(Debug)]
struct Call {
    message: Message,
    state: State,
    /// The time until which the request may still result in a seat, even if nobody waits for it.
    expected_until: Option<Time>,
    /// The message `id` with which the request was last sent.
    request: i64,
    /// Whether a `match.abort` was sent for this request.
    is_aborted: bool,
    /// How often the request was sent, on all connections.
    sends: u32,
    /// Whether the call's idempotency key is known to be new. A key that the application chose may have been sent before.
    is_fresh: bool,
    pauses: u32,
}

#[derive(Debug, Default)]
pub(super) struct Calls {
    calls: BTreeMap<CallId, Call>,
}

impl Calls {
    pub(super) fn next_wake(&self) -> Option<Time> {
        let wake_at = |call: &Call| match call.state {
            State::Paused { until } => Some(until),
            State::Unsent | State::Sent { .. } | State::Unwanted => call.due_at().or(call.expected_until),
        };
        self.calls.values().filter_map(wake_at).min()
    }

    pub(super) fn push(&mut self, call: CallId, message: Message, wire: &mut Wire) {
        // A join that was cancelled and is asked for again takes over the request that is under way, so the match sees one join.
        let is_same = |_: &CallId, other: &mut Call| {
            other.state == State::Unwanted && other.expected_until.is_some() && other.message == message
        };
        let cancelled = message.is_join().then(|| self.calls.extract_if(.., is_same).next());
        if let Some((_, mut join)) = cancelled.flatten()
            && let Some(due_at) = join.expected_until
        {
            join.state = State::Sent { due_at };
            wire.hand_over(join.request, call);
            self.calls.insert(call, join);
            return;
        }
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
                is_fresh: message.get("fresh") == Some(&Tree::Bool(true)),
                message,
                state,
                expected_until: None,
                request: 0,
                is_aborted: false,
                sends: 0,
                pauses: 0,
            },
        );
    }

    pub(super) fn cancel(&mut self, call: CallId, wire: &mut Wire) {
        match self.calls.get_mut(&call) {
            Some(waiting) if matches!(waiting.state, State::Sent { .. } | State::Unwanted) => {
                if waiting.state != State::Unwanted && waiting.message.is_join() {
                    wire.say(Message::new("match.abort").with("request", Tree::Int(waiting.request)));
                    waiting.is_aborted = true;
                }
                waiting.state = State::Unwanted;
            }
            Some(_) | None => drop(self.calls.remove(&call)),
        }
    }

    /// Sends the unsent requests, except joins that may concern a match in `leaving`.
    pub(super) fn send(&mut self, leaving: &[String], wire: &mut Wire) {
        for (id, call) in &mut self.calls {
            if call.state != State::Unsent || leaving.iter().any(|target| call.message.may_join(target)) {
                continue;
            }
            let due_at = wire.now + ANSWER_MS;
            (call.state, call.expected_until) = (State::Sent { due_at }, Some(due_at));
            let mut message = call.message.clone();
            call.request = *message.id.get_or_insert_with(|| wire.next_id());
            wire.ask(message, Asked::Call(*id));
            call.sends += 1;
            call.message.fields.remove("fresh");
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

    /// Fails the requests that have timed out, and requeues those whose retry delay is over.
    pub(super) fn wake(&mut self, wire: &mut Wire) {
        for (id, call) in &mut self.calls {
            call.expected_until.take_if(|until| wire.now >= *until);
            if matches!(call.state, State::Paused { until } if wire.now >= until) {
                call.state = State::Unsent;
            }
            match call.due_at() {
                Some(due_at) if wire.now > due_at + SLEPT_MS => {
                    let due_at = wire.now + SLEPT_MS;
                    call.state = State::Sent { due_at };
                }
                Some(due_at) if wire.now >= due_at => {
                    call.state = State::Unwanted;
                    wire.refuse(
                        *id,
                        call.with_key(Error::new(Code::Timeout, "the server did not answer")),
                    );
                }
                Some(_) | None => {}
            }
        }
    }

    /// Handles an error answer. A function call with an idempotency key is retried if that may help; any other request fails.
    pub(super) fn failed(&mut self, id: CallId, error: Error, wire: &mut Wire) {
        let Some(mut call) = self.calls.remove(&id).filter(|call| call.state != State::Unwanted) else {
            return;
        };
        // The join was asked for again after its abort. A tool that sends `match.abort` itself gets the error.
        if error.is(ErrorCode::Aborted) && std::mem::take(&mut call.is_aborted) {
            (call.state, call.expected_until) = (State::Unsent, None);
            self.calls.insert(id, call);
            return;
        }
        // Only the function's own errors say that an earlier attempt has not counted either.
        let is_only = call.sends == 1 && (call.is_fresh || !error.is_temporary());
        let is_certain = error.code.as_str().starts_with("function.") || (is_only && !error.is(ErrorCode::Unavailable));
        let error = if call.key().is_none() || is_certain {
            error
        } else if !error.is_temporary() {
            Error::new(Code::ConnectionLost, error.message)
        } else if call.pauses >= PAUSES_MAX {
            Error::new(Code::Timeout, error.message)
        } else {
            let pause = (PAUSE_MS << call.pauses)
                .min(PAUSE_MAX_MS)
                .max(error.retry_ms().unwrap_or_default());
            (call.state, call.expected_until) = (
                State::Paused {
                    until: wire.now.saturating_add(pause),
                },
                None,
            );
            call.pauses += 1;
            self.calls.insert(id, call);
            return;
        };
        wire.refuse(id, call.with_key(error));
    }

    /// Removes an answered request. Returns its message, and whether a caller still waits for the answer.
    pub(super) fn answered(&mut self, call: CallId) -> Option<(Message, bool)> {
        let call = self.calls.remove(&call)?;
        Some((call.message, call.state != State::Unwanted))
    }

    /// Handles a lost connection: fails the in-flight requests that are unsafe to repeat, and queues the others for resending.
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
                wire.refuse(id, call.with_key(why.clone()));
            }
        }
    }
}

impl Call {
    fn is_once(&self) -> bool {
        let kind = self.message.kind.as_str();
        (ONCE.contains(&kind) && self.key().is_none()) || (kind == "match.send" && self.message.get("n").is_none())
    }

    /// Returns the idempotency key, if this is a function call with one. The key makes the call take effect once however often it is sent.
    fn key(&self) -> Option<&str> {
        self.message
            .get("key")?
            .as_text()
            .filter(|_| self.message.kind == "function.call")
    }

    /// Adds the call's idempotency key to an error's details, so that the application can retry without the call taking effect twice.
    fn with_key(&self, mut error: Error) -> Error {
        error.details.extend(self.key().map(|key| ("key".into(), key.into())));
        error
    }

    fn due_at(&self) -> Option<Time> {
        match self.state {
            State::Sent { due_at } => Some(due_at),
            State::Unsent | State::Paused { .. } | State::Unwanted => None,
        }
    }
}

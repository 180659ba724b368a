//! State shared by the parts of a session: request ids, who waits for which answer on the current connection, and the effects of the
//! current step. Seats and calls use it to send to the server and to report to the application.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;

use super::link::Link;
use super::server_clock::ServerClock;
use super::{CallId, Effect, MatchEvent, Message, SeatId, Time};
use crate::error::Error;

/// What a request was sent for, which decides who handles its answer.
#[derive(Debug)]
pub(super) enum Asked {
    /// The `session.open` request.
    Session,
    Nothing,
    /// A request that the application made.
    Call(CallId),
    /// The `presence.watch` request that restores the watched players after a reconnect.
    Watches,
    /// A `queue.status` request that checks after a reconnect whether this ticket is still waiting.
    Ticket(String),
    Seat(SeatId, SeatAsked),
}

#[derive(Debug)]
pub(super) enum SeatAsked {
    Join,
    Leave,
    Input(CallId),
    /// A latest-wins input, with its name and version.
    Latest(String, u64),
    /// A ping sent after the seat has resumed. Its answer marks the end of the published values that the server resends.
    Values(u64),
}

#[derive(Debug)]
pub(super) struct Wire {
    pub(super) now: Time,
    pub(super) link: Link,
    pub(super) clock: ServerClock,
    /// When to reopen the session because the server has not yet decided the outcome of a player's transfer.
    pub(super) open_again_at: Option<Time>,
    effects: Vec<Effect>,
    /// The requests without an answer, with their sizes and the times at which they left.
    asked: BTreeMap<i64, (Asked, usize, Time)>,
    /// The last request id that the state machine generated. These count down from -1. An id that the application gave is kept.
    last_id: i64,
}

impl Wire {
    pub(super) fn new(link: Link) -> Self {
        Self {
            now: 0,
            link,
            clock: ServerClock::default(),
            open_again_at: None,
            effects: Vec::new(),
            asked: BTreeMap::new(),
            last_id: 0,
        }
    }

    /// Sends a request. Its answer is handled according to `asked`, unless the connection ends first.
    pub(super) fn ask(&mut self, mut message: Message, asked: Asked) {
        let id = message.id.unwrap_or_else(|| self.next_id());
        message.id = Some(id);
        self.asked.insert(id, (asked, message.size(), self.now));
        if message.kind == "session.ping" {
            self.clock.pinged(self.now);
        }
        self.link.asked(self.now);
        self.tell_server(message);
    }

    pub(super) fn next_id(&mut self) -> i64 {
        self.last_id -= 1;
        self.last_id
    }

    /// Notes a request that was sent on this connection before it became the current one.
    pub(super) fn expect(&mut self, id: i64, asked: Asked, sent_at: Time) {
        self.asked.insert(id, (asked, 0, sent_at));
    }

    /// Reassigns the in-flight request `id` to another call, which then gets its answer.
    pub(super) fn hand_over(&mut self, id: i64, call: CallId) {
        if let Some((asked, ..)) = self.asked.get_mut(&id) {
            *asked = Asked::Call(call);
        }
    }

    /// Sends a request and ignores its answer. The answer still counts as proof that the connection is alive.
    pub(super) fn say(&mut self, message: Message) {
        self.ask(message, Asked::Nothing);
    }

    /// Sends a message as it is, without tracking it. A message without an id gets no answer.
    pub(super) fn tell_server(&mut self, message: Message) {
        let socket = self.link.socket;
        self.push(Effect::Say { socket, message });
    }

    /// Returns who waits for this answer, and notes the node's time if the answer has it.
    pub(super) fn answered(&mut self, id: i64, answer: &Message) -> Option<Asked> {
        let (asked, _, sent_at) = self.asked.remove(&id)?;
        if answer.kind == "session.opened" {
            self.clock.opened(self.now);
        }
        if let ("session.opened" | "session.pong", Some(unix_ms)) = (answer.kind.as_str(), answer.number("now")) {
            self.clock.heard(self.now, sent_at, unix_ms);
        }
        Some(asked)
    }

    /// Returns the id of the largest request that has no answer.
    pub(super) fn largest(&self) -> Option<i64> {
        self.asked
            .iter()
            .max_by_key(|(_, (_, size, _))| *size)
            .map(|(id, _)| *id)
    }

    /// Forgets all unanswered requests. Called when the connection ends, since no answer will come on it.
    pub(super) fn forget_asked(&mut self) {
        self.asked.clear();
        self.open_again_at = None;
    }

    pub(super) fn push(&mut self, effect: Effect) {
        self.effects.push(effect);
    }

    pub(super) fn tell(&mut self, seat: SeatId, event: MatchEvent) {
        self.push(Effect::Match { seat, event });
    }

    pub(super) fn done(&mut self, call: CallId) {
        self.push(Effect::Done(call));
    }

    pub(super) fn refuse(&mut self, call: CallId, error: Error) {
        self.push(Effect::Refused { call, error });
    }

    pub(super) fn take_effects(&mut self) -> Vec<Effect> {
        std::mem::take(&mut self.effects)
    }
}

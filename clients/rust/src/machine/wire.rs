//! What is asked on the current connection, and what is to be done about it: the numbers of requests, who waits for which answer, and the
//! effects of this step. Seats and calls speak to the server and to the application through it.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;

use super::link::Link;
use super::server_clock::ServerClock;
use super::{CallId, Effect, MatchEvent, Message, SeatId, Time};
use crate::error::Error;

/// What hears the answer to a request.
#[derive(Debug)]
pub(super) enum Asked {
    /// `session.open`.
    Session,
    Nothing,
    /// What the application asked for.
    Call(CallId),
    /// The presence of the players that were watched before.
    Watches,
    /// Whether a ticket still waits.
    Ticket(String),
    Seat(SeatId, SeatAsked),
}

#[derive(Debug)]
pub(super) enum SeatAsked {
    Join,
    Leave,
    Input(CallId),
    /// The value of this name and version.
    Latest(String, u64),
    /// A ping behind the published values that come after this seat came back.
    Values(u64),
}

#[derive(Debug)]
pub(super) struct Wire {
    pub(super) now: Time,
    pub(super) link: Link,
    pub(super) clock: ServerClock,
    /// The session is to be opened again then: where a player went was not decided.
    pub(super) open_again_at: Option<Time>,
    effects: Vec<Effect>,
    /// The requests without an answer, with their sizes and the times at which they left.
    asked: BTreeMap<i64, (Asked, usize, Time)>,
    /// The machine's own numbers count down from -1. A request to which the application gave a number keeps that one.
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

    /// Sends a request. `asked` hears the answer, unless the connection ends first.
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

    /// Gives the answer to a request that is under way to another call.
    pub(super) fn hand_over(&mut self, id: i64, call: CallId) {
        if let Some((asked, ..)) = self.asked.get_mut(&id) {
            *asked = Asked::Call(call);
        }
    }

    /// Sends a request whose answer changes nothing. There will be one all the same, and it shows that the connection lives.
    pub(super) fn say(&mut self, message: Message) {
        self.ask(message, Asked::Nothing);
    }

    /// Sends a message as it is. Without a number it has no answer.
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

    /// The connection is over: no answer will come on it.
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

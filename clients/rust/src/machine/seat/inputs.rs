//! Queues the application's inputs to one match: numbered inputs, each applied once and in order, and latest-wins values. The seat decides
//! when they may be sent. A compact input is sent as a binary frame the first time, but is resent as an ordinary request, because only a
//! request gets an answer that explains a refusal.

#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use rookery_protocol::ErrorCode;
use rookery_protocol::client::Tree;

use super::super::message::int;
use super::super::wire::{Asked, SeatAsked, Wire};
use super::super::{CallId, Message, SeatId, Time, is_due};
use super::channel::Channel;
use crate::error::{Code, Error};

// So many inputs are under way at once. The server keeps 64 KiB of them for each seat, and takes 300 a second.
const WINDOW: u64 = 128;
/// The most inputs that wait for one match. More are refused.
pub(super) const OPEN_MAX: usize = 1000;
// Nothing that the server asks for again takes this long, so an input without an answer was lost on the way.
const RESEND_MS: Time = 10_000;
pub(super) const RETRY_MS: Time = 1000;

#[derive(Debug)]
struct Input {
    n: u64,
    data: Tree,
    call: CallId,
    was_sent: bool,
    form: Form,
}

/// How an input is sent, and when it is done.
#[derive(Debug)]
pub(super) enum Form {
    /// An ordinary request, which completes when the match has applied the input.
    Request,
    /// A compact input, which completes when a frame of synced state includes its effects. If `bytes` is `None`, it does not fit a compact
    /// frame and is sent as a request.
    Compact {
        bytes: Option<Bytes>,
        shown_ms: Option<u64>,
    },
}

#[derive(Debug)]
struct Latest {
    data: Tree,
    version: u64,
    is_sent: bool,
}

#[derive(Debug)]
pub(super) struct Inputs {
    open: VecDeque<Input>,
    /// The compact inputs that the match has applied but that no frame has included yet, with their numbers.
    unshown: VecDeque<(u64, CallId)>,
    /// The number of the newest input.
    last: u64,
    /// The number of the last input that was sent on the current connection.
    sent: u64,
    latest: BTreeMap<String, Latest>,
    versions: u64,
    /// The time until which sending is paused, because the server asked the client to back off.
    held_until: Option<Time>,
    resend_at: Option<Time>,
}

impl Inputs {
    /// Creates an empty queue for a seat whose inputs up to number `n` are already applied.
    pub(super) fn new(n: u64) -> Self {
        Self {
            open: VecDeque::new(),
            unshown: VecDeque::new(),
            last: n,
            sent: n,
            latest: BTreeMap::new(),
            versions: 0,
            held_until: None,
            resend_at: None,
        }
    }

    /// Whether every numbered input has completed or failed.
    pub(super) fn is_empty(&self) -> bool {
        self.open.is_empty() && self.unshown.is_empty()
    }

    pub(super) fn next_wake(&self) -> Option<Time> {
        self.held_until.or(self.resend_at)
    }

    pub(super) fn push(&mut self, data: Tree, form: Form, call: CallId, wire: &mut Wire) {
        if self.open.len() >= OPEN_MAX {
            return wire.refuse(
                call,
                Error::new(Code::BacklogFull, "too many inputs wait for the match"),
            );
        }
        self.last += 1;
        self.open.push_back(Input {
            n: self.last,
            data,
            call,
            was_sent: false,
            form,
        });
    }

    pub(super) fn set_latest(&mut self, name: String, data: Tree) {
        self.versions += 1;
        let value = Latest {
            data,
            version: self.versions,
            is_sent: false,
        };
        self.latest.insert(name, value);
    }

    pub(super) fn forget_latest(&mut self) {
        self.latest.clear();
    }

    /// Resynchronizes the inputs when the seat becomes active on a connection. The match has applied them up to number `n`.
    pub(super) fn resume(&mut self, n: u64, wire: &mut Wire) {
        self.held_until = None;
        self.latest.values_mut().for_each(|value| value.is_sent = false);
        self.settle_up_to(n, wire);
        // The match was restored from before inputs that it had acknowledged: no frame will show those, and what is open takes the numbers
        // from there.
        while let Some((_, call)) = self.unshown.pop_back_if(|(applied, _)| *applied > n) {
            wire.done(call);
        }
        self.renumber(n + 1);
    }

    pub(super) fn acknowledge(&mut self, n: u64, wire: &mut Wire) {
        self.settle_up_to(n, wire);
        self.await_answers(wire.now);
    }

    /// Completes the compact inputs up to `n`, whose effects a frame has included. Inputs sent as requests wait for their own answers,
    /// which may still be errors.
    pub(super) fn show(&mut self, n: u64, wire: &mut Wire) {
        let is_shown = |input: &Input| input.n <= n && matches!(input.form, Form::Compact { .. });
        while let Some(input) = self.open.iter().position(is_shown).and_then(|at| self.open.remove(at)) {
            self.applied(&input, wire);
            // Frames that settle nothing must not put off the repeat of an input that was lost.
            self.await_answers(wire.now);
        }
        while let Some((_, call)) = self.unshown.pop_front_if(|(applied, _)| *applied <= n) {
            wire.done(call);
        }
    }

    fn settle_up_to(&mut self, n: u64, wire: &mut Wire) {
        while let Some(input) = self.open.pop_front_if(|input| input.n <= n) {
            self.applied(&input, wire);
        }
        self.last = self.last.max(n);
    }

    fn applied(&mut self, input: &Input, wire: &mut Wire) {
        if matches!(input.form, Form::Request) {
            return wire.done(input.call);
        }
        // The answer to a repeat may come before the frame that settles earlier inputs.
        let place = self.unshown.partition_point(|(earlier, _)| *earlier < input.n);
        self.unshown.insert(place, (input.n, input.call));
        // A match that does not sync shows nothing.
        if self.unshown.len() > OPEN_MAX
            && let Some((_, call)) = self.unshown.pop_front()
        {
            wire.done(call);
        }
    }

    fn forget_unshown(&mut self, wire: &mut Wire) {
        self.unshown.drain(..).for_each(|(_, call)| wire.done(call));
    }

    /// Renumbers the pending inputs to start at `n`, which the match expects next. A gap would block the seat's inputs forever.
    pub(super) fn renumber(&mut self, n: u64) {
        if self.open.front().map_or(self.last + 1, |input| input.n) <= n {
            return;
        }
        for (input, n) in self.open.iter_mut().zip(n..) {
            input.n = n;
        }
        self.last = n + self.open.len() as u64 - 1;
    }

    /// Marks the inputs from number `n` on as unsent, so that they are resent.
    pub(super) fn rewind(&mut self, n: u64) {
        let first = self.open.front().map_or(0, |input| input.n);
        self.sent = n.max(first).saturating_sub(1);
    }

    /// Marks all pending inputs for resending. Called when a backoff ends or the wait for their answers times out.
    pub(super) fn wake(&mut self) {
        self.held_until = None;
        self.rewind(0);
    }

    /// Whether an unsent input fits into the send window.
    pub(super) fn has_unsent(&self) -> bool {
        let end = self.open.front().map_or(0, |input| input.n) + WINDOW;
        self.sent < self.last && self.sent + 1 < end
    }

    /// Sends the inputs that are not in flight yet, unless sending is paused.
    pub(super) fn flush(&mut self, seat: SeatId, target: &str, mut channel: Option<&mut Channel>, wire: &mut Wire) {
        if self.held_until.is_some() && !is_due(self.held_until, wire.now) {
            return;
        }
        let to_match = |data: &Tree| {
            let message = Message::new("match.send").with_text("match", target);
            message.with("data", data.clone())
        };
        let end = self.open.front().map_or(0, |input| input.n) + WINDOW;
        let sent = self.sent;
        let fresh = self.open.iter_mut().skip_while(|input| input.n <= sent);
        for input in fresh.take_while(|input| input.n < end) {
            self.sent = input.n;
            let is_repeat = std::mem::replace(&mut input.was_sent, true);
            if !is_repeat
                && let Some(channel) = &mut channel
                && let Form::Compact {
                    bytes: Some(bytes),
                    shown_ms,
                } = &input.form
            {
                channel.send_input(input.n, *shown_ms, bytes, wire);
                continue;
            }
            let message = to_match(&input.data).with("n", int(input.n));
            wire.ask(message, Asked::Seat(seat, SeatAsked::Input(input.call)));
        }
        self.await_answers(wire.now);
        for (name, value) in self.latest.iter_mut().filter(|(_, value)| !value.is_sent) {
            value.is_sent = true;
            let asked = SeatAsked::Latest(name.clone(), value.version);
            wire.ask(to_match(&value.data), Asked::Seat(seat, asked));
        }
    }

    fn await_answers(&mut self, now: Time) {
        self.resend_at = (!self.open.is_empty()).then_some(now + RESEND_MS);
    }

    pub(super) fn answered(&mut self, call: CallId, answer: Message, wire: &mut Wire) {
        let Some(index) = self.open.iter().position(|input| input.call == call) else {
            return;
        };
        if answer.kind != "error" {
            if let Some(input) = self.open.remove(index) {
                self.applied(&input, wire);
            }
            return;
        }
        let error = Error::of_message(answer);
        match error.code {
            // The input's number is used up, or the seat with it.
            Code::Server(ErrorCode::MatchInputFailed | ErrorCode::MatchNotJoined) => {
                self.open.remove(index);
                wire.refuse(call, error);
            }
            Code::Server(ErrorCode::RateLimited) => self.hold(error.retry_ms(), wire.now),
            // One that came out of turn is asked for by `match.resend`.
            Code::Server(ErrorCode::Unavailable) if error.details.contains_key("n") => {}
            Code::Server(ErrorCode::Unavailable) => self.hold(None, wire.now),
            _ => self.discard(index, error, wire),
        }
    }

    pub(super) fn answered_latest(&mut self, name: &str, version: u64, answer: Message, now: Time) {
        let Some(value) = self.latest.get_mut(name).filter(|value| value.version == version) else {
            return;
        };
        let error = (answer.kind == "error").then(|| Error::of_message(answer));
        match error {
            Some(error) if error.is(ErrorCode::RateLimited) || error.is(ErrorCode::Unavailable) => {
                value.is_sent = false;
                self.hold(error.retry_ms(), now);
            }
            Some(_) | None => drop(self.latest.remove(name)),
        }
    }

    /// Fails an input that the server rejected, and renumbers the later inputs to close the gap.
    fn discard(&mut self, index: usize, error: Error, wire: &mut Wire) {
        let Some(input) = self.open.remove(index) else {
            return;
        };
        self.open.range_mut(index..).for_each(|later| later.n -= 1);
        self.last -= 1;
        self.rewind(input.n);
        wire.refuse(input.call, error);
    }

    /// Pauses sending for `ms` milliseconds (default `RETRY_MS`), after which all pending inputs are resent.
    fn hold(&mut self, ms: Option<Time>, now: Time) {
        let until = now + ms.unwrap_or(RETRY_MS);
        self.held_until = self.held_until.max(Some(until));
    }

    /// Fails all pending inputs with this error.
    pub(super) fn refuse_all(&mut self, error: &Error, wire: &mut Wire) {
        self.forget_unshown(wire);
        for input in self.open.drain(..) {
            wire.refuse(input.call, error.clone());
        }
    }

    /// Fails all pending inputs, because the seat that they were meant for was given up or replaced. For those already sent, the error says
    /// that the outcome is unknown.
    pub(super) fn abandon(&mut self, wire: &mut Wire) {
        self.forget_unshown(wire);
        for input in self.open.drain(..) {
            let error = match input.was_sent {
                true => Error::new(Code::ConnectionLost, "whether the input was applied is not known"),
                false => Error::new(
                    ErrorCode::MatchNotJoined,
                    "the seat was given up before the input was sent",
                ),
            };
            wire.refuse(input.call, error);
        }
    }
}

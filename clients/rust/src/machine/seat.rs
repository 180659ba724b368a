//! Tracks one seat in a match across reconnects: which outputs were received, which inputs are not applied yet, and how to rejoin. Each
//! output without a key is delivered once and in order, or else the application gets a reset. Each input is applied once.

#![deny(clippy::disallowed_methods)]

mod channel;
mod inputs;
mod values;

use rookery_protocol::ErrorCode;
use rookery_protocol::client::{PayloadCodec, Tree};

pub(super) use self::channel::Channel;
use self::inputs::{Form, Inputs, RETRY_MS};
use self::values::Values;
use super::event::PlayersChange;
use super::message::{int, read_codec, read_payload, tree_of};
use super::wire::{Asked, SeatAsked, Wire};
use super::{
    CallId, CompactInput, Effect, Joined, MatchEvent, Message, Over, PlayerInfo, SeatId, Time, earlier, is_due,
};
use crate::error::{Code, Error};
use crate::payload::Payload;

// The server answers a join after 30 s at the latest.
const JOIN_MS: Time = 40_000;
// A detach waits so long at most for the inputs before it.
const DRAIN_MS: Time = 5000;
const OPEN_AGAIN_MS: Time = 1000;
// These pushes of the old match may still arrive during a transfer, and do not end its wait.
const TRAILING: [&str; 4] = ["match.data", "match.players", "match.ack", "match.resend"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Status {
    Seated,
    /// The connection is lost, or a rejoin is in progress.
    Away,
    /// The session no longer follows the match, and will drop this seat.
    Over,
}

/// What becomes of a seat when its last holder goes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Exit {
    /// The player gives the seat up.
    Leave,
    /// The player keeps the seat, and the session stops following the match.
    Detach,
}

/// A pending leave or detach of the seat.
#[derive(Debug, Clone, Copy)]
struct Leaving {
    /// The application's call that waits for the leave; `None` if there is none.
    call: Option<CallId>,
    exit: Exit,
    step: LeaveStep,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LeaveStep {
    Due,
    Sent,
    /// The server asked the client to wait until this time before retrying the leave.
    Paused(Time),
    /// A detach is waiting for the pending inputs to be acknowledged, until this time at most. The node answers a detach immediately, and
    /// would not acknowledge them afterwards.
    Draining(Time),
}

#[derive(Debug)]
pub(super) struct Seat {
    pub(super) id: SeatId,
    /// The match's id.
    pub(super) target: String,
    /// The highest `seq` received among the match's ordered outputs. Keyed values do not count.
    pub(super) seq: u64,
    /// The seat's number in the match.
    pub(super) number: u64,
    /// Whether the match has synced state, as its node said at the last join.
    pub(super) is_synced: bool,
    pub(super) is_lasting: bool,
    /// The channel on which the match's synced state arrives on the current connection.
    pub(super) channel: Option<Channel>,
    codec: PayloadCodec,
    status: Status,
    /// A reference count: how many of the application's joins hold this seat and have not left it.
    holders: usize,
    leaving: Option<Leaving>,
    /// Why the match is paused, as the application was told.
    waits_for: Option<String>,
    /// Whether the answer to a join has just reset the seat, with no push since. Used to ignore a duplicate `match.reset`.
    is_reset: bool,
    /// Whether the application's event queue has overflowed. The match's outputs are then not delivered until the seat has rejoined.
    is_behind: bool,
    inputs: Inputs,
    values: Values,
    join_at: Option<Time>,
    /// Whether the last join request was for a different match, to which the player was transferred.
    is_following: bool,
    /// The fields of the join that the seat needs when it has to join again.
    how: Message,
}

impl Seat {
    /// Creates the seat from the answer to a join. `asked` is the join request, whose fields are kept for rejoining.
    pub(super) fn new(id: SeatId, joined: &Joined, asked: &Message) -> Self {
        let mut how = Message::new("match.join");
        for field in ["role", "ctx"]
            .into_iter()
            .chain(asked.has_password().then_some("password"))
        {
            if let Some(value) = asked.get(field) {
                how.fields.insert(field.into(), value.clone());
            }
        }
        Self {
            id,
            target: joined.target.clone(),
            seq: joined.seq,
            number: joined.seat,
            is_synced: false,
            is_lasting: false,
            channel: None,
            codec: joined.codec,
            status: Status::Seated,
            holders: 1,
            leaving: None,
            waits_for: None,
            is_reset: false,
            is_behind: false,
            inputs: Inputs::new(joined.n),
            values: Values::default(),
            join_at: None,
            is_following: false,
            how,
        }
    }

    pub(super) fn is_over(&self) -> bool {
        self.status == Status::Over
    }

    pub(super) fn next_wake(&self) -> Option<Time> {
        let leave_at = self.leaving.and_then(|leaving| match leaving.step {
            LeaveStep::Paused(until) | LeaveStep::Draining(until) => Some(until),
            LeaveStep::Due | LeaveStep::Sent => None,
        });
        earlier(earlier(self.join_at, leave_at), self.send_at())
    }

    pub(super) fn is_leaving(&self) -> bool {
        self.leaving.is_some()
    }

    pub(super) fn is_detaching(&self) -> bool {
        self.leaving.is_some_and(|leaving| leaving.exit == Exit::Detach)
    }

    fn may_send(&self) -> bool {
        self.status == Status::Seated && self.leaving.is_none()
    }

    fn send_at(&self) -> Option<Time> {
        self.inputs.next_wake().filter(|_| self.may_send())
    }

    /// Sends an input, as soon as there is a connection.
    pub(super) fn send(&mut self, data: Payload, call: CallId, wire: &mut Wire) {
        self.inputs.push(data.into(), Form::Request, call, wire);
        self.flush(wire);
    }

    /// Sends an input as a frame of synced state, if its payload is of the match's codec and has at most `len_max` bytes.
    pub(super) fn send_compact(&mut self, input: CompactInput, len_max: usize, wire: &mut Wire) {
        let bytes = match (self.codec, &input.data) {
            (PayloadCodec::Json, Payload::Json(value)) => Some(value.to_string().into()),
            (PayloadCodec::Binary, Payload::Binary(bytes)) => Some(bytes.clone()),
            (PayloadCodec::Json, Payload::Binary(_)) | (PayloadCodec::Binary, Payload::Json(_)) => None,
        };
        let form = Form::Compact {
            bytes: bytes.filter(|bytes| bytes.len() <= len_max),
            shown_ms: input.shown_ms,
        };
        self.inputs.push(input.data.into(), form, input.call, wire);
        self.flush(wire);
    }

    /// Handles a frame of synced state that includes the effects of the inputs up to number `n`.
    pub(super) fn show(&mut self, n: u64, wire: &mut Wire) {
        if !self.is_in_transfer() {
            self.go_on(wire);
        }
        self.inputs.show(n, wire);
        if self.inputs.has_unsent() {
            self.flush(wire);
        }
    }

    /// Sends a latest-wins input: it replaces any earlier value with the same name.
    pub(super) fn latest(&mut self, name: String, data: Payload, wire: &mut Wire) {
        self.inputs.set_latest(name, data.into());
        self.flush(wire);
    }

    /// Adds a holder: another join by the application now shares this seat. A pending leave then completes without giving up the seat.
    pub(super) fn hold(&mut self, wire: &mut Wire) {
        self.holders += 1;
        self.finish_leave(wire);
        // The current values follow every join, and the new holder has heard none of them.
        self.values.repeat();
    }

    /// Removes one holder of the seat. For the last holder, the leave or detach named by `exit` is sent as soon as there is a connection.
    pub(super) fn leave(&mut self, call: Option<CallId>, exit: Exit, wire: &mut Wire) {
        self.holders = self.holders.saturating_sub(1);
        if self.holders == 0 {
            let step = match self.leaving {
                Some(leaving) => leaving.step,
                None if exit == Exit::Detach && self.status == Status::Seated => {
                    LeaveStep::Draining(wire.now + DRAIN_MS)
                }
                None => LeaveStep::Due,
            };
            self.finish_leave(wire);
            self.leaving = Some(Leaving { call, exit, step });
        } else if let Some(call) = call {
            wire.done(call);
        }
    }

    /// Sends the pending leave or detach request if it is due. Called only while no join that might return this seat is in flight.
    pub(super) fn send_leave(&mut self, wire: &mut Wire) {
        let Some(Leaving { exit, step, .. }) = self.leaving else {
            return;
        };
        let is_ready = match step {
            LeaveStep::Due => true,
            LeaveStep::Draining(_) => self.inputs.is_empty(),
            LeaveStep::Sent | LeaveStep::Paused(_) => false,
        };
        if self.status == Status::Seated && is_ready {
            self.set_leave_step(LeaveStep::Sent);
            let kind = match exit {
                Exit::Leave => "match.leave",
                Exit::Detach => "match.detach",
            };
            let leave = Message::new(kind).with_text("match", &self.target);
            wire.ask(leave, Asked::Seat(self.id, SeatAsked::Leave));
        }
    }

    fn set_leave_step(&mut self, step: LeaveStep) {
        if let Some(leaving) = &mut self.leaving {
            leaving.step = step;
        }
    }

    fn finish_leave(&mut self, wire: &mut Wire) {
        if let Some(call) = self.leaving.take().and_then(|leaving| leaving.call) {
            wire.done(call);
        }
    }

    /// Marks the seat as disconnected. Called when the connection is lost.
    pub(super) fn away(&mut self) {
        self.status = Status::Away;
        self.join_at = None;
        self.channel = None;
        self.set_leave_step(LeaveStep::Due);
    }

    /// Tells the application that the match is parked because the server has stopped. A node that redirected its players could not notify
    /// them of the pause itself.
    pub(super) fn park(&mut self, wire: &mut Wire) {
        if self.waits_for.as_deref() != Some("parked") {
            self.hear(Message::new("match.waiting").with_text("why", "parked"), wire);
        }
    }

    /// Abandons the pending inputs and completes any pending leave. Called when the session stops reconnecting automatically.
    pub(super) fn stop(&mut self, wire: &mut Wire) {
        self.away();
        self.inputs.abandon(wire);
        if self.is_leaving() {
            self.left(wire);
        }
    }

    /// Handles an overflow of the application's event queue: rejoins the match to get its current state.
    pub(super) fn overflow(&mut self, wire: &mut Wire) {
        let was_seated = self.status == Status::Seated;
        self.is_behind = true;
        if was_seated && self.leaving.is_none() {
            self.join(&self.target.clone(), wire);
        }
    }

    /// Restores the seat after the session has reopened with it. `found` is the server's entry for this match.
    pub(super) fn resume(&mut self, found: &Message, wire: &mut Wire) {
        self.codec = read_codec(found.text("codec"));
        let (number, n) = (found.number("seat"), found.number("n"));
        // The answer to the join that gave this seat was lost.
        if number.unwrap_or_default() != self.number {
            self.inputs.abandon(wire);
            return self.join(&self.target.clone(), wire);
        }
        self.sit(self.number, n.unwrap_or_default(), wire);
        if self.is_behind && self.leaving.is_none() {
            self.join(&self.target.clone(), wire);
        }
    }

    /// Ends or rejoins the match when a reopened session lacks this seat. `gone` is the server's explanation, which may be empty.
    pub(super) fn look_for(&mut self, mut gone: Message, wire: &mut Wire) {
        let why = gone.text("why").to_owned();
        let result = gone.take_payload("result", self.codec);
        // Only the refusal of a join says why a match has failed.
        if let Some(over) = over(&why, result).filter(|_| why != "failed") {
            return self.end(over, wire);
        }
        match why.as_str() {
            // The seat is given up when its time is over.
            _ if self.leaving.is_some() => self.left(wire),
            "moving" => wire.open_again_at = Some(wire.now + OPEN_AGAIN_MS),
            "moved" if gone.get("to").is_some() => self.join(gone.text("to"), wire),
            _ => self.join(&self.target.clone(), wire),
        }
    }

    pub(super) fn wake(&mut self, wire: &mut Wire) {
        let step = self.leaving.map(|leaving| leaving.step);
        if matches!(step, Some(LeaveStep::Paused(until) | LeaveStep::Draining(until)) if wire.now >= until) {
            self.set_leave_step(LeaveStep::Due);
        }
        if is_due(self.join_at, wire.now) {
            self.join(&self.target.clone(), wire);
        }
        if is_due(self.send_at(), wire.now) {
            self.inputs.wake();
            self.flush(wire);
        }
    }

    pub(super) fn answered(&mut self, asked: SeatAsked, answer: Message, wire: &mut Wire) {
        match asked {
            SeatAsked::Join if answer.kind == "error" => self.not_joined(Error::of_message(answer), wire),
            SeatAsked::Join => {
                self.is_lasting = answer.is_true("lasting");
                self.joined(Joined::read(&answer, "match"), wire);
            }
            SeatAsked::Leave => self.leave_answered(answer, wire),
            SeatAsked::Input(call) => {
                self.inputs.answered(call, answer, wire);
                self.flush(wire);
            }
            SeatAsked::Latest(name, version) => {
                // No call can fail, and the application would never learn that its values do not arrive.
                if matches!(answer.text("code"), "too_large" | "bad_message") {
                    wire.push(Effect::Push(Message {
                        id: None,
                        ..answer.clone()
                    }));
                }
                self.inputs.answered_latest(&name, version, answer, wire.now);
            }
            SeatAsked::Values(question) => {
                for key in self.values.confirmed(question) {
                    let (value, at) = (None, None);
                    wire.tell(self.id, MatchEvent::Value { key, value, at });
                }
            }
        }
    }

    /// Handles the answer to a repeated join, whether the application requested it or this seat rejoined by itself.
    pub(super) fn joined(&mut self, joined: Joined, wire: &mut Wire) {
        self.join_at = None;
        let was_behind = std::mem::take(&mut self.is_behind);
        if joined.target != self.target {
            return self.move_to(joined, wire);
        }
        let is_same_seat = joined.seat == self.number;
        let (number, seq, n) = (joined.seat, joined.seq, joined.n);
        self.codec = joined.codec;
        wire.tell(self.id, MatchEvent::Seated(joined));
        self.is_reset = seq > self.seq || !is_same_seat;
        if self.is_reset || was_behind {
            self.reset(seq, None, wire);
        }
        // Whether the seat before applied them is not known, and its numbers are void.
        if !is_same_seat {
            self.channel = None;
            self.inputs.abandon(wire);
        }
        self.sit(number, n, wire);
    }

    pub(super) fn hear(&mut self, mut push: Message, wire: &mut Wire) {
        if push.kind != "match.waiting" && !(self.is_in_transfer() && TRAILING.contains(&push.kind.as_str())) {
            self.go_on(wire);
        }
        let seq = push.number("seq").unwrap_or_default();
        let n = push.number("n").unwrap_or_default();
        let reason = push.text("reason").to_owned();
        let was_reset = std::mem::take(&mut self.is_reset);
        match push.kind.as_str() {
            "match.data" | "match.players" if self.is_behind => {}
            "match.data" => self.hear_data(push, wire),
            "match.players" => self.hear_players(&push, wire),
            "match.ack" => {
                self.inputs.acknowledge(n, wire);
                self.flush(wire);
            }
            "match.resend" => {
                self.inputs.renumber(n);
                self.inputs.rewind(n);
                self.flush(wire);
            }
            "match.waiting" => {
                self.waits_for = Some(push.text("why").to_owned());
                wire.tell(self.id, MatchEvent::Waiting(self.waits_for.clone()));
            }
            "match.reset" if was_reset && seq == self.seq => {}
            "match.reset" => {
                let players = push.get("players").map(|_| PlayerInfo::read_all(push.list("players")));
                self.reset(seq, players, wire);
                self.sit(self.number, n, wire);
            }
            "match.moved" => {
                self.is_lasting = push.is_true("lasting");
                self.move_to(Joined::read(&push, "to"), wire);
            }
            // The match forgot the seat, because it goes on from an older save: it gives out another one.
            "match.kicked" if reason == "restored" => self.join(&self.target.clone(), wire),
            "match.kicked" if reason == "replaced" => self.end(Over::Replaced, wire),
            "match.kicked" => self.end(Over::Kicked(reason), wire),
            "match.ended" => {
                let result = push.take_payload("result", self.codec);
                self.end(Over::Ended(result), wire);
            }
            "match.failed" => self.end(Over::Failed(reason), wire),
            "match.lost" => self.end(Over::Lost, wire),
            _ => {}
        }
    }

    fn hear_data(&mut self, mut push: Message, wire: &mut Wire) {
        let seq = push.number("seq").unwrap_or_default();
        let at = push.number("at");
        let data = push.take_payload("data", self.codec);
        if push.get("key").is_none() {
            if self.is_new(seq) {
                let at = at.unwrap_or_default();
                wire.tell(self.id, MatchEvent::Data { data, seq, at });
            }
            return;
        }
        let key = push.text("key").to_owned();
        let value = (!push.is_true("removed")).then_some(data);
        if self.values.hear(&key, seq, value.is_some()) {
            wire.tell(self.id, MatchEvent::Value { key, value, at });
        }
    }

    fn hear_players(&mut self, push: &Message, wire: &mut Wire) {
        if self.is_new(push.number("seq").unwrap_or_default()) {
            wire.tell(self.id, MatchEvent::Players(PlayersChange::read(push)));
        }
    }

    fn is_new(&mut self, seq: u64) -> bool {
        let is_new = seq > self.seq;
        self.seq = self.seq.max(seq);
        is_new
    }

    fn is_in_transfer(&self) -> bool {
        self.waits_for.as_deref() == Some("transfer")
    }

    fn go_on(&mut self, wire: &mut Wire) {
        if self.waits_for.take().is_some() {
            wire.tell(self.id, MatchEvent::Waiting(None));
        }
    }

    fn join(&mut self, target: &str, wire: &mut Wire) {
        self.status = Status::Away;
        self.join_at = Some(wire.now + JOIN_MS);
        self.is_following = target != self.target;
        let mut join = self.how.clone().with_text("match", target);
        if !self.is_following && !self.is_behind {
            join = join.with("since", int(self.seq));
        }
        wire.ask(join, Asked::Seat(self.id, SeatAsked::Join));
    }

    fn not_joined(&mut self, mut error: Error, wire: &mut Wire) {
        if error.is_temporary() {
            self.join_at = Some(wire.now + error.retry_ms().unwrap_or(RETRY_MS));
            return;
        }
        // The player has moved once more since the session named this match.
        if self.is_following
            && error.is(ErrorCode::MatchTooMany)
            && let Some(target) = error.details.get("match").and_then(|target| target.as_str())
        {
            return self.join(target, wire);
        }
        let Code::Server(code) = error.code else {
            return self.end(Over::Refused(error), wire);
        };
        match code {
            ErrorCode::MatchClosed | ErrorCode::MatchNotFound => {
                let said = match (error.details.remove("result"), error.details.remove("reason")) {
                    (None, Some(reason)) => Payload::Json(reason),
                    (result, _) => read_payload(result.map_or(Tree::Null, tree_of), self.codec),
                };
                let status = error.details.get("status").and_then(|status| status.as_str());
                self.end(over(status.unwrap_or_default(), said).unwrap_or(Over::Lost), wire);
            }
            ErrorCode::Forbidden => self.end(Over::Replaced, wire),
            _ => self.end(Over::Refused(error), wire),
        }
    }

    /// Marks the seat as active on the current connection, where the match has applied its inputs up to number `n`.
    fn sit(&mut self, number: u64, n: u64, wire: &mut Wire) {
        self.status = Status::Seated;
        self.go_on(wire);
        self.number = number;
        self.inputs.resume(n, wire);
        if let Some(question) = self.values.confirm() {
            wire.ask(
                Message::new("session.ping"),
                Asked::Seat(self.id, SeatAsked::Values(question)),
            );
        }
        self.set_leave_step(LeaveStep::Due);
        self.inputs.rewind(n + 1);
        self.flush(wire);
    }

    fn reset(&mut self, seq: u64, players: Option<Vec<PlayerInfo>>, wire: &mut Wire) {
        self.seq = seq;
        self.values.forget();
        wire.tell(self.id, MatchEvent::Reset { players });
    }

    fn move_to(&mut self, joined: Joined, wire: &mut Wire) {
        self.inputs.abandon(wire);
        self.inputs.forget_latest();
        self.channel = None;
        self.values.forget();
        self.is_behind = false;
        // A gate of the new match may need the data of the first join, which a match of another codec could not read.
        let keeps_ctx = joined.codec == self.codec;
        (self.how.fields).retain(|field, _| field == "role" || (field == "ctx" && keeps_ctx));
        self.target.clone_from(&joined.target);
        self.seq = joined.seq;
        self.codec = joined.codec;
        self.join_at = None;
        let (number, n) = (joined.seat, joined.n);
        wire.tell(self.id, MatchEvent::Moved(joined));
        self.sit(number, n, wire);
    }

    fn leave_answered(&mut self, answer: Message, wire: &mut Wire) {
        if answer.kind != "error" || answer.text("code") == ErrorCode::MatchNotJoined.as_str() {
            return self.left(wire);
        }
        let (Some(Leaving { call, .. }), error) = (self.leaving, Error::of_message(answer)) else {
            return;
        };
        if error.is(ErrorCode::RateLimited) || (call.is_none() && error.is_temporary()) {
            return self.set_leave_step(LeaveStep::Paused(wire.now + error.retry_ms().unwrap_or(RETRY_MS)));
        }
        self.leaving = None;
        if let Some(call) = call {
            self.holders += 1;
            wire.refuse(call, error);
        }
        self.flush(wire);
    }

    fn end(&mut self, why: Over, wire: &mut Wire) {
        self.status = Status::Over;
        let error = Error::new(ErrorCode::MatchClosed, "the match is over");
        self.inputs.refuse_all(&error, wire);
        if std::mem::take(&mut self.is_behind) {
            self.reset(self.seq, None, wire);
        }
        wire.tell(self.id, MatchEvent::Over(why));
        self.finish_leave(wire);
    }

    /// Finishes a leave or detach: abandons the pending inputs, and tells the application that the match is over for it.
    pub(super) fn left(&mut self, wire: &mut Wire) {
        self.status = Status::Over;
        self.inputs.abandon(wire);
        wire.tell(self.id, MatchEvent::Over(Over::Left));
        self.finish_leave(wire);
    }

    fn flush(&mut self, wire: &mut Wire) {
        if self.may_send() {
            self.inputs.flush(self.id, &self.target, self.channel.as_mut(), wire);
        }
    }
}

/// Converts the protocol's reason for a match's end into an `Over`. Returns `None` if `why` does not mean an end.
fn over(why: &str, said: Payload) -> Option<Over> {
    match why {
        "ended" => Some(Over::Ended(said)),
        "failed" => Some(Over::Failed(said.json().as_str().unwrap_or_default().to_owned())),
        "lost" => Some(Over::Lost),
        _ => None,
    }
}

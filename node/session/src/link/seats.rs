//! The seats that sessions of this gateway have in the match, and how a session gets and loses one.

use std::sync::Arc;

use rookery_protocol::client::{MatchJoined, PlayerInfo, ResumedMatch, Role, ServerMessage, encode_match_ack};
use rookery_protocol::error::Refusal;
use rookery_protocol::output::{Attachment, Joined, Output, PublishedValue};
use rookery_protocol::peer::admission::GateVerdict;
use rookery_protocol::peer::{MatchHead, UpBody};
use rookery_protocol::{MatchId, NodeLife, Seat};

use super::delivery::{send_missed, send_values};
use super::input_queue::{InputQueue, Pace, UnackedInput};
use super::refusals::{input_failed, outcome_unknown, unavailable, unnumbered_failed};
use super::requests::PendingKind;
use super::state::Feed;
use super::{MatchLink, RESEND_AFTER_MS, Uplink};
use crate::listener::Listener;

/// A seat whose player is connected to this gateway.
pub(super) struct LocalSeat<L> {
    pub(super) session: Arc<L>,
    /// The attachment number under which the owner gave the seat to the session.
    pub(super) number: u64,
    pub(super) role: Role,
    pub(super) inputs: InputQueue,
    /// An acknowledgement that the client has not been sent yet: the input's number, the `seq` of the last output that reflects it, and
    /// since when it has been held back.
    pub(super) ack: Option<(u64, u64, u64)>,
    /// Inputs without a number that wait for an answer.
    pub(super) unnumbered: Vec<UnnumberedInput>,
    /// When to ask the client to resend its inputs from the expected number. Set after inputs were refused.
    pub(super) resend_at_ms: Option<u64>,
    pub(super) sent_at_ms: u64,
    /// From which number inputs were last resent at the request of the owner, and when.
    pub(super) last_resent: Option<(u64, u64)>,
    /// Whether the client still needs a `match.reset` with the input to continue from, as the match was restored from an older state.
    pub(super) awaits_reset: bool,
    /// Whether the owner's current stream does not cover this seat, because the owner had given the seat up and opened the stream for other
    /// seats. Its outputs would follow a gap, so the client gets nothing until its reset.
    pub(super) is_unserved: bool,
    /// While `is_unserved` is set, the sequence number of the last output that the client got before the gap.
    pub(super) served_to: u64,
    /// The session has asked to leave.
    pub(super) is_leaving: bool,
    /// The client's progress in the synced state. `None` before its first view, and after a reset.
    pub(super) feed: Option<Box<Feed>>,
}

/// An input without a number whose client wants an answer.
pub(super) struct UnnumberedInput {
    pub(super) id: i64,
    pub(super) until_ms: u64,
    /// Whether the answer may have been in a lost frame. The owner does not resend it.
    pub(super) is_outcome_unknown: bool,
}

impl<L: Listener> LocalSeat<L> {
    /// Whether the client of this seat gets the output.
    pub(super) fn hears(&self, seat: Seat, output: &Output) -> bool {
        !self.is_unserved && output.audience.includes(seat, self.role)
    }

    /// The sequence number up to which this client has all outputs, given that the link has all up to `last`. Returns `u64::MAX` if the
    /// client awaits a reset: no match reaches that number, so it forces one.
    pub(super) fn heard_to(&self, last: u64) -> u64 {
        match (self.awaits_reset, self.is_unserved) {
            (true, _) => u64::MAX,
            (false, true) => self.served_to,
            (false, false) => last,
        }
    }

    /// Tells the client that outputs are missing, and from where the match continues.
    pub(super) fn reset(
        &mut self,
        match_id: MatchId,
        head: &MatchHead,
        seq: u64,
        n: u64,
        players: Vec<PlayerInfo>,
        values: &[PublishedValue],
    ) {
        for input in self.inputs.acknowledge(n) {
            answer_applied(&*self.session, match_id, &input);
        }
        // The client resends the inputs above `n`. Requests for them get no other answer.
        for id in self.inputs.ids() {
            self.session.refuse(Some(id), unavailable());
        }
        self.inputs.restart(n);
        (self.ack, self.feed) = (None, None);
        (self.awaits_reset, self.is_unserved) = (false, false);
        self.session.send(
            None,
            &ServerMessage::MatchReset {
                target: match_id,
                seq,
                n,
                players,
            },
        );
        send_values(&*self.session, match_id, head, values);
    }

    /// Refuses the seat's unanswered inputs because the session is losing the seat. They get `refusal`, except for unnumbered inputs that
    /// may have been applied.
    pub(super) fn refuse_waiting(&mut self, refusal: &Refusal) {
        for input in self.unnumbered.drain(..) {
            let refusal = if input.is_outcome_unknown {
                outcome_unknown()
            } else {
                refusal.clone()
            };
            self.session.refuse(Some(input.id), refusal);
        }
        for id in self.inputs.ids() {
            self.session.refuse(Some(id), refusal.clone());
        }
    }

    /// Marks the outcome of pending unnumbered inputs as unknown, because they or their answers may have been lost. Neither is resent, so
    /// the wait is shortened to allow only for an answer already in flight.
    pub(super) fn doubt_unnumbered(&mut self, now_ms: u64) {
        for input in &mut self.unnumbered {
            input.is_outcome_unknown = true;
            input.until_ms = input.until_ms.min(now_ms + RESEND_AFTER_MS);
        }
    }

    /// The match logic failed on an input: refuses the requests that wait for its answer.
    pub(super) fn input_failed(&mut self, n: u64, id: Option<i64>, reason: &str) {
        let index = id.and_then(|id| self.unnumbered.iter().position(|input| input.id == id));
        if let Some(input) = index.map(|index| self.unnumbered.swap_remove(index)) {
            self.session.refuse(Some(input.id), unnumbered_failed(reason));
        }
        for id in self.inputs.failed(n, reason) {
            self.session.refuse(Some(id), input_failed(reason));
        }
    }

    /// Sends the client the acknowledgement that is held back, if there is one.
    pub(super) fn flush_ack(&mut self, match_id: MatchId) {
        if let Some((n, seq, _)) = self.ack.take() {
            let encoding = self.session.encoding();
            self.session.push(encode_match_ack(encoding, match_id, n, seq));
        }
    }

    /// Whether the client gets frames of synced state, which acknowledge its inputs.
    pub(super) fn has_frames(&self) -> bool {
        self.feed.as_ref().is_some_and(|feed| feed.has_frames())
    }

    /// Sends the held-back acknowledgement ahead of an output, unless a frame of synced state will carry it.
    pub(super) fn ack_before_output(&mut self, match_id: MatchId) {
        if self.ack.is_some() && !self.has_frames() {
            self.flush_ack(match_id);
        }
    }

    pub(super) fn resend_inputs(
        &mut self,
        now_ms: u64,
        pace: Pace,
        seat: Seat,
        (match_id, stream): (MatchId, u64),
        owner: &NodeLife,
        uplink: &impl Uplink,
    ) {
        self.sent_at_ms = now_ms;
        let attachment = self.number;
        for input in self.inputs.resend(pace) {
            let body = UpBody::Input {
                seat,
                attachment,
                n: input.n,
                id: None,
                data: input.data.clone(),
            };
            uplink.send(owner, match_id, stream, body);
        }
    }
}

impl<L: Listener> MatchLink<L> {
    pub(super) fn complete_join(
        &mut self,
        now_ms: u64,
        output: &Output,
        joined: &Joined,
        head: &MatchHead,
        uplink: &impl Uplink,
    ) {
        let req = self
            .pending
            .iter()
            .find(|(_, pending)| {
                // A join whose gate runs or has refused is not the one that the owner answers.
                matches!(pending.kind, PendingKind::Join(_))
                    && matches!(
                        pending.verdict,
                        Some(GateVerdict::NotAsked | GateVerdict::Passed { .. })
                    )
                    && is_of(&*pending.session, &joined.attachment)
            })
            .map(|(req, _)| *req);
        if req.is_some() && joined.req.is_some_and(|answered| !self.pending.contains_key(&answered)) {
            // The owner was so slow that the session gave this join up and asked again. The next answer has all that this one has,
            // and would look like a reset if this one gave it the seat.
            return;
        }
        let pending = req.and_then(|req| self.pending.remove(&req));
        let Some(pending) = pending.filter(|pending| !pending.session.is_closed()) else {
            match self.seats.get_mut(&joined.seat) {
                // The owner had taken this node for dead and attaches its players again. Outputs in between are
                // missing.
                Some(local) if is_of(&*local.session, &joined.attachment) => {
                    tracing::debug!(target = %self.match_id, "a player is reset: the owner had given this gateway up");
                    local.number = joined.attachment.number;
                    // An acknowledgement arrives before its frame, and this output may be an old one from the ring: it
                    // may name a lower number than we know.
                    let n = joined.n.max(local.inputs.acked());
                    let players = joined.players.clone();
                    local.reset(self.match_id, head, output.seq, n, players, &joined.values);
                }
                Some(_) => {}
                // The socket was closed in the meantime.
                None => self.add_detaching(
                    now_ms,
                    joined.attachment.session,
                    joined.seat,
                    joined.attachment.number,
                    uplink,
                ),
            }
            return;
        };
        let (moved_from, returning) = (pending.moved_from(), pending.returning());
        let session = pending.session;
        let own = (self.seats.get_mut(&joined.seat)).filter(|before| Arc::ptr_eq(&before.session, &session));
        let unnumbered = own.map(|own| std::mem::take(&mut own.unnumbered)).unwrap_or_default();
        let inputs = match self.seats.remove(&joined.seat) {
            Some(before) if Arc::ptr_eq(&before.session, &session) && !before.awaits_reset => before.inputs,
            Some(before) if Arc::ptr_eq(&before.session, &session) => {
                InputQueue::after(joined.n.max(before.inputs.acked()))
            }
            Some(before) => {
                // The item that said so was in a lost frame.
                self.seat_replaced(before);
                InputQueue::after(joined.n)
            }
            None => InputQueue::after(joined.n),
        };
        self.players_at_join = joined.players.len();
        session.take_number(joined.attachment.number);
        session.seated(self.match_id, joined.seat);
        if head.public {
            session.seated_in_public(self.match_id);
        }
        // The missed outputs have lower numbers than this one, and are sent next.
        let first_missed = joined.missed.first().map_or(output.seq, |missed| missed.seq - 1);
        let seq = joined.since.unwrap_or(first_missed);
        if !returning.is_some_and(|returning| returning.keeps_seat) {
            let message = MatchJoined {
                target: self.match_id,
                module: head.module.clone(),
                seat: joined.seat,
                seq,
                n: joined.n,
                at: output.at_ms,
                players: joined.players.clone(),
                codec: head.codec,
                tick_hz: head.tick_hz,
                rejoined: joined.rejoined,
                synced: head.synced,
                lasting: head.keeps_seats,
            };
            let message = match moved_from {
                Some(from) => ServerMessage::MatchMoved { from, joined: message },
                None => ServerMessage::MatchJoined(message),
            };
            session.send(pending.id, &message);
        }
        if let Some(reply) = pending.reply {
            // The caller may have stopped waiting. The session has its seat all the same.
            let _ = reply.send(Ok(ResumedMatch {
                target: self.match_id,
                seat: joined.seat,
                seq,
                n: joined.n,
                codec: head.codec,
            }));
        }
        if returning.is_some() && joined.since.is_none() {
            tracing::debug!(target = %self.match_id, ?returning, seq, "a player is reset: what they missed is not kept");
            let reset = ServerMessage::MatchReset {
                target: self.match_id,
                seq: output.seq,
                n: joined.n,
                players: joined.players.clone(),
            };
            session.send(None, &reset);
        }
        // A client that comes back first hears what it missed, and then how things stand.
        match joined.since {
            Some(_) => {
                send_missed(&*session, self.match_id, head, &joined.missed);
                send_values(&*session, self.match_id, head, &joined.values);
            }
            None => {
                send_values(&*session, self.match_id, head, &joined.values);
                send_missed(&*session, self.match_id, head, &joined.missed);
            }
        }
        let local = LocalSeat {
            session,
            number: joined.attachment.number,
            role: joined.role,
            inputs,
            ack: None,
            unnumbered,
            resend_at_ms: None,
            sent_at_ms: 0,
            last_resent: None,
            awaits_reset: false,
            is_unserved: false,
            served_to: 0,
            is_leaving: false,
            feed: None,
        };
        self.seats.insert(joined.seat, local);
    }

    /// Tells a client that another connection of its player has taken over the seat, and refuses its pending inputs.
    pub(super) fn seat_replaced(&self, mut local: LocalSeat<L>) {
        // The new connection is told what became of the inputs.
        local.refuse_waiting(&unavailable());
        if self.is_joining(&local.session) {
            // The session has already asked for the seat again.
            local.session.lose_seat(self.match_id);
        } else {
            local.session.forget_match(self.match_id);
        }
        let (match_id, seq, reason) = (self.match_id, self.last, "replaced".to_owned());
        local.session.send(
            None,
            &ServerMessage::MatchKicked {
                target: match_id,
                seq,
                reason,
            },
        );
    }

    /// The session's seat, and its attachment number.
    pub(super) fn seat_of(&self, session: &L) -> Option<(Seat, u64)> {
        self.seats
            .iter()
            .find(|(_, local)| std::ptr::eq(&*local.session, session))
            .map(|(seat, local)| (*seat, local.number))
    }
}

/// Whether an attachment belongs to this session. Its number is not compared, because the owner assigns it.
fn is_of(session: &impl Listener, attachment: &Attachment) -> bool {
    let own = session.attachment();
    (own.session, own.generation, &own.node) == (attachment.session, attachment.generation, &attachment.node)
}

/// Answers every request for an input that was applied.
pub(super) fn answer_applied(session: &impl Listener, match_id: MatchId, input: &UnackedInput) {
    for id in input.ids() {
        let (n, data) = (Some(input.n), None);
        session.send(
            Some(id),
            &ServerMessage::MatchApplied {
                target: match_id,
                n,
                data,
            },
        );
    }
}

//! Inputs of the players of this gateway: sent to the owner, acknowledged by it, and resent when they were lost.

use std::sync::Arc;

use rookery_gateway::FrameInput;
use rookery_protocol::client::{Payload, ServerMessage};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::UpBody;
use rookery_protocol::{NodeLife, Seat};

use super::input_queue::{Offer, Pace};
use super::refusals::{input_failed, not_joined, out_of_turn, unavailable};
use super::seats::{UnnumberedInput, answer_applied};
use super::{ACK_WITHIN_MS, HOLD_MS, MatchLink, Route, Uplink};
use crate::listener::Listener;

/// The most unnumbered inputs of one seat that may wait for an answer.
const UNNUMBERED_MAX: usize = 1_024;

/// An input from a client.
#[derive(Debug)]
pub(crate) struct ClientInput {
    pub id: Option<i64>,
    pub n: Option<u64>,
    pub data: Payload,
}

/// How an input came from its client.
#[derive(Debug, Clone, Copy)]
enum Came {
    InRequest,
    InFrame { seen_ms: Option<u64> },
}

impl<L: Listener> MatchLink<L> {
    /// Takes an input from a client: keeps it and sends it to the owner, or answers it at once.
    pub(crate) fn send(
        &mut self,
        now_ms: u64,
        session: &Arc<L>,
        number: Seat,
        input: ClientInput,
        uplink: &impl Uplink,
    ) {
        self.take_input(now_ms, session, number, (input, Came::InRequest), uplink);
    }

    /// Takes an input that came in a frame of synced state, as [`MatchLink::send`] does.
    pub(crate) fn send_from_frame(
        &mut self,
        now_ms: u64,
        session: &Arc<L>,
        number: Seat,
        input: FrameInput,
        uplink: &impl Uplink,
    ) {
        let FrameInput { n, seen_ms, data } = input;
        let input = ClientInput {
            id: None,
            n: Some(n),
            data: Payload::Raw(data),
        };
        self.take_input(now_ms, session, number, (input, Came::InFrame { seen_ms }), uplink);
    }

    fn take_input(
        &mut self,
        now_ms: u64,
        session: &Arc<L>,
        number: Seat,
        (input, came): (ClientInput, Came),
        uplink: &impl Uplink,
    ) {
        let (match_id, stream) = (self.match_id, self.stream);
        let ClientInput { id, n, data } = input;
        let Some(head) = &self.head else {
            return session.refuse(id, not_joined());
        };
        let Some(seat) = self
            .seats
            .get_mut(&number)
            .filter(|local| Arc::ptr_eq(&local.session, session))
        else {
            // The player may have been transferred a moment ago, and the client will be told where. An input without a
            // request number needs no answer then. One in a frame never does: its client is told why the seat is gone.
            if id.is_some() || matches!(came, Came::InRequest) && !self.is_following(session) {
                session.refuse(id, not_joined());
            }
            return;
        };
        let data = match data.into_bytes(head.codec) {
            Ok(data) => data,
            Err(error) => return session.refuse(id, Refusal::new(ErrorCode::BadMessage, format!("data: {error}"))),
        };
        let owner = match &self.route {
            Route::Known { owner, .. } => Some(owner),
            Route::Locating { .. } => None,
        };
        let attachment = seat.number;
        let for_owner = |n, id, data| match came {
            Came::InRequest => UpBody::Input {
                seat: number,
                attachment,
                n,
                id,
                data,
            },
            Came::InFrame { seen_ms } => UpBody::FrameInput {
                seat: number,
                attachment,
                n,
                seen_ms,
                data,
            },
        };
        let n = match n {
            None | Some(0) => {
                if let Some(id) = id {
                    if seat.unnumbered.len() >= UNNUMBERED_MAX || owner.is_none() {
                        return session.refuse(Some(id), unavailable());
                    }
                    seat.unnumbered.push(UnnumberedInput {
                        id,
                        until_ms: now_ms + HOLD_MS,
                        is_outcome_unknown: false,
                    });
                }
                // An input without a number is delivered at most once. Without a route to the owner it is dropped.
                if let Some(owner) = owner {
                    if seat.inputs.holds_back() {
                        seat.resend_inputs(now_ms, Pace::All, number, (match_id, stream), owner, uplink);
                    }
                    uplink.send(owner, match_id, stream, for_owner(0, id, data));
                }
                return;
            }
            Some(n) => n,
        };
        if seat.awaits_reset {
            // The reset that follows tells the client which input comes next.
            if id.is_some() {
                session.refuse(id, unavailable());
            }
            return;
        }
        if let Some(reason) = id.and_then(|_| seat.inputs.failure_of(n)) {
            return session.refuse(id, input_failed(reason));
        }
        match seat.inputs.offer(n, id, data.clone()) {
            Offer::Accepted if seat.inputs.holds_back() => seat.resend_at_ms = None,
            Offer::Accepted => {
                seat.resend_at_ms = None;
                seat.sent_at_ms = now_ms;
                if let Some(owner) = owner {
                    uplink.send(owner, match_id, stream, for_owner(n, None, data));
                }
            }
            Offer::Applied => {
                if id.is_some() {
                    session.send(
                        id,
                        &ServerMessage::MatchApplied {
                            target: match_id,
                            n: Some(n),
                            data: None,
                        },
                    );
                }
            }
            Offer::InFlight => {}
            Offer::TooManyRepeats => session.refuse_input(id, "the input is on its way: wait for it", ACK_WITHIN_MS),
            Offer::Missing { expected, notify } => {
                // The input is dropped. A client that gave a request number is told so each time.
                if id.is_some() {
                    session.refuse(id, out_of_turn(expected));
                }
                if notify && seat.resend_at_ms.is_none() {
                    session.send(
                        None,
                        &ServerMessage::MatchResend {
                            target: match_id,
                            n: expected,
                        },
                    );
                }
            }
            Offer::Full => {
                seat.inputs.set_resend_requested();
                seat.resend_at_ms.get_or_insert(now_ms + ACK_WITHIN_MS);
                session.refuse_input(id, "inputs wait for the match: send again when asked", ACK_WITHIN_MS);
            }
        }
    }

    /// Schedules a request that the client resend its inputs after `retry_ms`, because a numbered input was rate-limited. A resend request
    /// that is scheduled but not yet due is postponed until then too.
    pub(crate) fn input_refused(&mut self, now_ms: u64, session: &Arc<L>, retry_ms: u64) {
        if let Some((number, _)) = self.seat_of(session)
            && let Some(seat) = self.seats.get_mut(&number)
        {
            seat.inputs.set_resend_requested();
            let at_ms = seat.resend_at_ms.get_or_insert(now_ms + retry_ms);
            if *at_ms > now_ms {
                *at_ms = (*at_ms).max(now_ms + retry_ms);
            }
        }
    }

    pub(super) fn acknowledged(&mut self, now_ms: u64, seat: Seat, n: u64, seq: u64, uplink: &impl Uplink) {
        let match_id = self.match_id;
        let Some(local) = self.seats.get_mut(&seat) else { return };
        if n <= local.inputs.acked() {
            return;
        }
        let session = &local.session;
        for input in local.inputs.acknowledge(n) {
            answer_applied(&**session, match_id, &input);
        }
        local.sent_at_ms = now_ms;
        let since_ms = local.ack.map_or(now_ms, |(_, _, since_ms)| since_ms);
        local.ack = Some((n, seq, since_ms));
        self.send_held_inputs(now_ms, seat, uplink);
    }

    /// Sends a seat's inputs that were held back behind the first resent one. Called when that one is acknowledged, or before sending
    /// something that must not overtake them.
    pub(super) fn send_held_inputs(&mut self, now_ms: u64, seat: Seat, uplink: &impl Uplink) {
        if let Some(local) = self.seats.get_mut(&seat).filter(|local| local.inputs.holds_back())
            && let Route::Known { owner, .. } = &self.route
        {
            local.resend_inputs(now_ms, Pace::All, seat, (self.match_id, self.stream), owner, uplink);
        }
    }

    /// The owner lacks input `n`. If it is kept here it is resent, otherwise the client is asked for it.
    pub(super) fn input_missing(&mut self, now_ms: u64, seat: Seat, n: u64, from: &NodeLife, uplink: &impl Uplink) {
        let (match_id, stream) = (self.match_id, self.stream);
        let Some(local) = self.seats.get_mut(&seat) else { return };
        // Acknowledgements lead their frame, so the owner may have got the input since it asked.
        if n <= local.inputs.acked() {
            return;
        }
        if local.inputs.unacked().next().is_some_and(|first| first.n == n) {
            // It asks once for every input behind the gap.
            if local.last_resent.replace((n, now_ms)) != Some((n, now_ms)) {
                local.resend_inputs(now_ms, Pace::All, seat, (match_id, stream), from, uplink);
            }
        } else if n > local.inputs.acked() + 1 || local.inputs.unacked().next().is_none() {
            for id in local.inputs.ids() {
                local.session.refuse(Some(id), out_of_turn(n));
            }
            local.inputs.restart(n - 1);
            local
                .session
                .send(None, &ServerMessage::MatchResend { target: match_id, n });
        }
    }
}

//! Handles a room's messages from gateways: players who join, send inputs and leave, connections that break and come back, and gateways
//! that catch up.
//!
//! Pure, as the room is. Invariants: only the connection that took a seat last may act for it; a message that a gateway resends is answered
//! again, but applied once. If the room has written off a gateway's seats and the gateway then reports them (`Here`), their players are
//! seated again, and each gets `match.reset`.

#![deny(clippy::disallowed_methods)]

use std::time::Duration;

use bytes::Bytes;
use rookery_protocol::client::{JoinRole, LeaveReason, Role};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::output::Attachment;
use rookery_protocol::peer::admission::GateVerdict;
use rookery_protocol::peer::{Item, JoinRequest, Up, UpBody};
use rookery_protocol::{NodeLife, NodeName, PlayerId, Seat, SessionId};
use rookery_runtime::matches::event::{Event, Outcome};
use rookery_runtime::matches::part::HostPart;
use rookery_state::steps::StepRule;

use super::admission::{self, Reclaim, Seating, holds_seat, not_here, refused, refusing};
use super::inputs::{self, Due, Input, Reply, input_of};
use super::streams::missed;
use super::{Room, RoomEffect, reservations};
use crate::stream::Stream;

/// How long after a reconnect a client can ask again for the outputs that it missed, although its seat no longer counts as away. The first
/// answer may not reach it: its session may have timed out, or its new socket may break too.
const ASKS_AGAIN_WITHIN_MS: u64 = 15_000;

/// The lowest tick rate at which inputs are held until the next tick. An input that was wrongly expected to send nothing is delayed by up
/// to one tick, so ticks must be frequent.
const HOLDING_TICK_HZ_MIN: u32 = 20;

impl Room {
    /// Handles one message of a gateway.
    pub fn up(&mut self, now_ms: u64, from: &NodeLife, up: Up, out: &mut Vec<RoomEffect>) {
        if self.life.is_over() && !matches!(up.body, UpBody::Watch(_)) {
            return self.up_after_the_end(now_ms, from, &up, out);
        }
        self.drowsiness.requested(now_ms);
        // In a game of days, a player who has moved goes away, and would not see that a crash has taken the move back.
        let manifest = self.game.module().manifest();
        let is_move = matches!(
            up.body,
            UpBody::Input { .. } | UpBody::FrameInput { .. } | UpBody::Join(_) | UpBody::Leave { .. }
        );
        if is_move && self.zone.is_none() && manifest.tick_hz == 0 && self.head.keeps_seats {
            self.hurry_save();
        }
        let number = up.stream;
        match up.body {
            UpBody::Join(request) => self.join(now_ms, from, number, *request, out),
            UpBody::Leave { req, seat, attachment } => {
                if self.inputs.leave_later(seat, attachment, req) {
                    return;
                }
                if holds_seat(self.game.part(), seat, attachment) {
                    self.leave(now_ms, seat, out);
                }
                // If the first answer was lost the request comes again. The seat is free by then, which is what was asked for.
                if let Some(stream) = self.streams.find_mut(from, number) {
                    stream.item(Item::Left { req, seat });
                }
            }
            UpBody::Input { .. } | UpBody::FrameInput { .. } => {
                if let Some(input) = input_of(&up.body)
                    && let Some(index) =
                        (self.inputs).check_order(self.game.part(), (from, number), &input, &mut self.streams)
                    && let Some(input) = self.pace(now_ms, input, out)
                {
                    self.apply_input(now_ms, Some(index), input, out);
                }
            }
            UpBody::Detach { req, seat, attachment } => {
                if holds_seat(self.game.part(), seat, attachment) {
                    self.streams.iter_mut().for_each(|stream| stream.remove(seat));
                    self.mark_away(now_ms, seat, out);
                }
                if let Some(stream) = self.streams.find_mut(from, number) {
                    stream.item(Item::Left { req, seat });
                }
            }
            UpBody::Here { seats, players } => self.reclaim_seats(now_ms, from, number, &seats, &players, out),
            UpBody::Watch(asked) => self.audience.subscribe(now_ms, &self.game, from, asked),
            UpBody::Resume { last } => {
                if let Some(index) = self.streams.find(from, number) {
                    self.catch_up(now_ms, index, last, out);
                }
            }
            UpBody::Confirm { last } => {
                if let Some(received) = self.streams.confirm(now_ms, from, number, last) {
                    self.game.confirm_outputs(received);
                }
            }
        }
    }

    /// Sends the end of the match again to a gateway that missed it, and tells connections where their players went.
    fn up_after_the_end(&mut self, now_ms: u64, from: &NodeLife, up: &Up, out: &mut Vec<RoomEffect>) {
        let following = match &up.body {
            UpBody::Confirm { last } => {
                self.streams.confirm(now_ms, from, up.stream, *last);
                return;
            }
            UpBody::Join(request) if request.is_following => Some(&**request),
            _ => None,
        };
        if following.is_some_and(|request| self.follow(now_ms, from, up.stream, request.clone(), out)) {
            return;
        }
        let Some(index) = self.streams.open(from, up.stream) else {
            return;
        };
        if let UpBody::Resume { last } = up.body {
            self.serve_or_reset(index, last);
        }
        self.repeat_end(index);
        if let Some(request) = following {
            // The sender waits for this answer. The end of the match is not enough: the player may have moved on before it.
            self.streams[index].item(refusing(request, not_here()));
        }
    }

    fn repeat_end(&mut self, index: usize) {
        if let Some(over) = self.life.told_end() {
            self.streams[index].finish(over, self.game.part().last_seq() + 1);
        }
    }

    fn join(&mut self, now_ms: u64, from: &NodeLife, number: u64, request: JoinRequest, out: &mut Vec<RoomEffect>) {
        // A player who has left and joins again gets a new seat, although the leave still waited behind inputs.
        if let Some(leave) = (self.game.part().seat_of(request.player)).and_then(|seat| self.inputs.take_leave(seat)) {
            self.apply_due(now_ms, leave, out);
            self.run_follow_ups(now_ms, out);
        }
        let Some(index) = self.streams.open(from, number) else {
            return;
        };
        if request.is_following {
            let req = request.req;
            if !self.follow(now_ms, from, number, request, out) {
                let refusal = not_here();
                self.streams[index].item(Item::Refused { req, refusal });
            }
            return;
        }
        let refusal = self.blame.slowed_join(now_ms, &self.game, request.player);
        let refusal = refusal.or_else(|| self.check_ticket(&request));
        let stream = &mut self.streams[index];
        if let Some(refusal) = refusal {
            return stream.item(refusing(&request, refusal));
        }
        if let GateVerdict::Refused { reason } = &request.gate {
            stream.item(refusing(&request, refused(reason.clone())));
            // The match does not wait for a player whom it has invited, and its gate has refused.
            if request.role == JoinRole::Player && reservations::is_invited(self.game.part(), request.player) {
                self.withdraw_invitation(now_ms, request.player, LeaveReason::Kicked, out);
            }
            return;
        }
        match self.admissions.admit(&self.game, &self.config, &request, stream) {
            Ok(Some(Seating::Held(seat))) => self.rejoin(now_ms, index, seat, request, out),
            Ok(Some(Seating::New { seat, role, ctx })) if self.claim_for_join(index, &request) => {
                self.seat(now_ms, index, (seat, role, ctx), &request, out);
            }
            Ok(Some(Seating::New { .. }) | None) => self.drowsiness.expect_player(now_ms),
            Err(refusal) => self.streams[index].item(refusing(&request, refusal)),
        }
    }

    /// Calls the match logic's `join` for a player who gets a new seat, and answers the join if it is refused or fails.
    fn seat(
        &mut self,
        now_ms: u64,
        index: usize,
        (seat, role, ctx): (Seat, Role, Bytes),
        request: &JoinRequest,
        out: &mut Vec<RoomEffect>,
    ) {
        let occupant = admission::occupant(self.game.part(), request, role);
        let event = Event::Join { seat, occupant, ctx };
        self.modernise(now_ms, &event, out);
        self.streams[index].seat(seat, role, request.req, self.game.part().last_seq());
        self.streams[index].set_asked(seat, admission::asked_ms(now_ms, request));
        self.game.apply(now_ms, event, &mut self.applied);
        self.note_joined(request);
        admission::dismiss_if_kicked(&self.applied, seat, request, &mut self.streams[index]);
        self.handle_results(now_ms, None, out);
        let stream = &mut self.streams[index];
        if let Some(reason) = self.applied.refused.take() {
            stream.remove(seat);
            stream.item(refusing(request, refused(reason)));
        } else if self.applied.failure.is_some() {
            stream.remove(seat);
            if self.life.end().is_none() {
                let message = "the match logic failed on the join, which had no effect";
                stream.item(refusing(request, Refusal::new(ErrorCode::MatchInputFailed, message)));
            }
        }
        self.begin_follow_ups(now_ms, out);
    }

    /// Handles a join by a player who is already seated: they keep their seat, and the connection that asked last gets it.
    pub(super) fn rejoin(
        &mut self,
        now_ms: u64,
        index: usize,
        seat: Seat,
        mut request: JoinRequest,
        out: &mut Vec<RoomEffect>,
    ) {
        let part = self.game.part();
        let Some(takeover) = (self.admissions).claim(now_ms, part, (index, seat), &mut request, &mut self.streams)
        else {
            return;
        };
        self.transfers.claimed(seat, request.player);
        self.inputs.drop_waiting(seat, &mut self.streams);
        self.streams.unseat(seat, takeover.notice);
        let resumed_from = missed::resumes_from(part, seat, &request);
        if resumed_from.is_some() {
            self.streams.keep_outputs_until(now_ms + ASKS_AGAIN_WITHIN_MS);
        }
        let stream = &mut self.streams[index];
        stream.seat(seat, takeover.role, request.req, part.last_seq());
        stream.set_asked(seat, admission::asked_ms(now_ms, &request));
        stream.set_resumed_from(seat, resumed_from);
        let attachment = request.attachment;
        let event = match resumed_from {
            Some(_) => Event::Rejoin { seat, attachment },
            None => Event::Resync {
                seat,
                attach: Some(attachment),
            },
        };
        self.apply(now_ms, event, out);
        // The answer itself may have pushed a missed output out of a full ring.
        let needs_view = resumed_from.is_some_and(|since| self.game.part().since(since).is_none());
        self.run_follow_ups(now_ms, out);
        if needs_view {
            self.resync(now_ms, seat, None, out);
        }
    }

    /// Has the match logic send a seat its whole view. With `attach`, the answer to the seat's join is repeated too.
    fn resync(&mut self, now_ms: u64, seat: Seat, attach: Option<Attachment>, out: &mut Vec<RoomEffect>) {
        self.apply(now_ms, Event::Resync { seat, attach }, out);
        self.run_follow_ups(now_ms, out);
    }

    fn leave(&mut self, now_ms: u64, seat: Seat, out: &mut Vec<RoomEffect>) {
        let reason = LeaveReason::Left;
        self.apply(now_ms, Event::Leave { seat, reason }, out);
        self.begin_follow_ups(now_ms, out);
    }

    /// The rule by which the match paces its inputs, if it does.
    pub(crate) fn pace_rule(&self) -> Option<&StepRule> {
        self.inputs.pace_rule()
    }

    /// Whether unpaced inputs that send nothing may be held until the next tick. That is so in a frequently ticking match with synced
    /// state, where players see their effect only at that tick anyway.
    pub(crate) fn may_hold_inputs(&self) -> bool {
        self.pace_rule().is_none() && self.head.synced && self.game.part().start().tick_hz >= HOLDING_TICK_HZ_MIN
    }

    /// Handles an input as [`Room::up`] does, and observes it. If it reached the match logic, returns whether it was quiet (caused nothing
    /// before the next tick), and its CPU cost.
    pub(crate) fn watched_input(
        &mut self,
        now_ms: u64,
        from: &NodeLife,
        up: Up,
        out: &mut Vec<RoomEffect>,
    ) -> Option<(bool, Duration)> {
        let marks = |part: &HostPart| (part.last_seq(), part.next_wake_ms(), part.posted().len());
        let part = self.game.part();
        let (event_no, before) = (part.event_no(), (marks(part), out.len()));
        self.up(now_ms.max(part.now_ms()), from, up, out);
        let part = self.game.part();
        let is_quiet = before == (marks(part), out.len())
            && part.event_no() == event_no + 1
            && self.applied.record.outcome == Outcome::Applied
            && self.life.is_running()
            && !self.is_busy();
        (part.event_no() > event_no).then_some((is_quiet, self.applied.cpu))
    }

    /// If a message is its seat's next paced input, buffers it with its arrival time. This makes no guest call, and a refusal is sent with
    /// the next tick. Returns false for any other message, which must go to [`Room::up`].
    pub(crate) fn offer_step(&mut self, arrived_ms: u64, from: &NodeLife, up: &Up, out: &mut Vec<RoomEffect>) -> bool {
        self.life.is_running()
            && self.pace_rule().is_some()
            && input_of(&up.body).is_some_and(|input| {
                self.inputs.is_next(self.game.part(), &input)
                    && self.streams.find(from, up.stream).is_some()
                    && self.pace(arrived_ms, input, out).is_none()
            })
    }

    /// The paced inputs that wait, as their gateways sent them.
    pub(crate) fn waiting_inputs(&self) -> impl Iterator<Item = UpBody> {
        self.inputs.waiting()
    }

    /// Takes an input that was parked with the match, if it is its seat's next one. Its gateway may be gone.
    pub(super) fn parked_input(&mut self, now_ms: u64, body: &UpBody, out: &mut Vec<RoomEffect>) {
        if self.life.is_running()
            && let Some(input) = input_of(body).filter(|input| self.inputs.is_next(self.game.part(), input))
            && let Some(input) = self.pace(now_ms, input, out)
        {
            self.apply_input(now_ms, self.streams.of_seat(input.seat), input, out);
            self.run_follow_ups(now_ms, out);
        }
    }

    /// Passes an input through pacing. Returns it if it should be applied now, or `None` if it was buffered or dropped.
    fn pace(&mut self, now_ms: u64, input: Input, out: &mut Vec<RoomEffect>) -> Option<Input> {
        (self.inputs).pace(now_ms, self.game.part(), input, &mut self.streams, &mut self.log, out)
    }

    /// Applies the next input of its seat, and answers it in the stream at `index`.
    fn apply_input(&mut self, now_ms: u64, index: Option<usize>, input: Input, out: &mut Vec<RoomEffect>) {
        let reply = Reply::begin(&input, index, self.head.synced, &self.streams);
        let event = match self.blame.is_slowed(now_ms, &self.game, input.seat) {
            false => Some(inputs::event_of(now_ms, self.game.part(), input)),
            true => inputs::skip(&input, &mut self.streams, out),
        };
        let Some(event) = event else { return };
        self.apply(now_ms, event, out);
        let reply = reply.after(&self.applied, &mut self.streams);
        self.begin_follow_ups(now_ms, out);
        if let Some(reply) = reply {
            reply.acknowledge(self.game.part(), &mut self.streams);
        }
    }

    /// Applies a buffered paced input whose turn has come, or a leave that was queued behind a seat's last input.
    pub(super) fn apply_due(&mut self, now_ms: u64, due: Due, out: &mut Vec<RoomEffect>) {
        let Some(seat) = self.inputs.check_holder(self.game.part(), &due) else {
            return;
        };
        // The inputs of a player whose socket has closed still count.
        let index = self.streams.of_seat(seat);
        match due {
            Due::Input { input, waited_ms } => {
                self.counts.paced += u64::from(waited_ms.is_some());
                self.counts.paced_wait_ms += waited_ms.unwrap_or(0);
                self.counts.paced_missed += self.inputs.take_missed_steps();
                self.apply_input(now_ms, index, input, out);
            }
            Due::Leave { req, .. } => {
                self.leave(now_ms, seat, out);
                if let Some(index) = index {
                    self.streams[index].item(Item::Left { req, seat });
                }
            }
        }
    }

    /// Handles a gateway's report of the seats that it serves. This matters if the room had written the gateway off and closed its streams,
    /// or if the match has resumed from a state that lacks some of the seats.
    fn reclaim_seats(
        &mut self,
        now_ms: u64,
        from: &NodeLife,
        number: u64,
        seats: &[(Seat, u64)],
        players: &[(PlayerId, SessionId)],
        out: &mut Vec<RoomEffect>,
    ) {
        for (place, &(seat, attachment)) in seats.iter().enumerate() {
            if (self.streams.find(from, number)).is_some_and(|index| self.streams[index].has(seat)) {
                continue;
            }
            let (part, has_asked) = (self.game.part(), self.streams.asked_ms(seat).is_some());
            // The answers are sent even if the gateway has its stream: the frame with them may have been lost, or another player's join
            // may have opened a new one.
            match admission::judge_reclaim(part, (seat, attachment), players.get(place), from, has_asked) {
                Reclaim::Holds(attach) => {
                    if let (Some(index), Some(seated)) = (self.streams.open(from, number), part.seat(seat)) {
                        self.streams[index].seat(seat, seated.role, 0, part.last_seq());
                        self.resync(now_ms, seat, Some(attach), out);
                    }
                }
                Reclaim::Replaced => {
                    let replaced = Item::Replaced {
                        seat,
                        attachment,
                        is_resumed: false,
                    };
                    self.streams.send(from, number, replaced);
                }
                Reclaim::Unknown => self.streams.send(from, number, Item::Gone { seat, attachment }),
            }
        }
    }

    pub(super) fn mark_away(&mut self, now_ms: u64, seat: Seat, out: &mut Vec<RoomEffect>) {
        let part = self.game.part();
        if part.seat(seat).is_none_or(|seated| seated.away_since_ms.is_some()) {
            return;
        }
        if let Some(event) = self.grace.lose_connection(now_ms, &self.game, seat) {
            self.apply(now_ms, event, out);
        }
        self.run_follow_ups(now_ms, out);
    }

    /// Handles the end of a gateway node's process (this `generation`): closes its streams, and marks the seats behind them as away.
    pub fn gateway_gone(&mut self, now_ms: u64, node: &NodeName, generation: u64, out: &mut Vec<RoomEffect>) {
        if self.streams.close(node, generation) {
            self.copying.mark_changed();
        }
        if !self.life.is_running() {
            return;
        }
        let gone: Vec<Seat> = self
            .game
            .part()
            .seats()
            .filter(|(_, seated)| {
                seated
                    .attachment
                    .as_ref()
                    .is_some_and(|attachment| attachment.node == *node && attachment.generation <= generation)
            })
            .map(|(seat, _)| seat)
            .collect();
        for seat in gone {
            self.mark_away(now_ms, seat, out);
        }
    }

    /// The connection to this node broke: its gateway must compare what it has with what was sent.
    pub fn link_lost(&mut self, node: &NodeName) {
        self.streams
            .iter_mut()
            .filter(|stream| stream.gateway().name == *node)
            .for_each(Stream::check);
    }

    /// Resumes the stalled streams to `node` once its transport has capacity again. The missed outputs are sent from the ring buffer.
    pub fn writable(&mut self, now_ms: u64, node: &NodeName, out: &mut Vec<RoomEffect>) {
        for index in self.streams.indices() {
            let stream = &self.streams[index];
            if stream.is_stalled() && stream.gateway().name == *node {
                let last = stream.sent();
                self.catch_up(now_ms, index, last, out);
            }
        }
    }

    /// Records that the transport was too full for a frame that had waited for the backup. Later frames of its stream must not be sent.
    pub(crate) fn frame_refused(&mut self, gateway: &NodeLife, stream: u64, prev: u64) {
        if let Some(stream) = self.streams.find_mut(gateway, stream) {
            stream.refused(prev);
        }
    }

    /// Resends a stream's outputs after `last` from the ring buffer, or resets its seats if the buffer no longer reaches back that far.
    pub(super) fn catch_up(&mut self, now_ms: u64, index: usize, last: u64, out: &mut Vec<RoomEffect>) {
        let unserved = missed::give_up_unserved(&mut self.streams[index], self.game.part(), last);
        let is_complete = self.serve_or_reset(index, last);
        if self.life.end().is_some() {
            return self.repeat_end(index);
        }
        if is_complete {
            return unserved
                .into_iter()
                .for_each(|seat| self.resync(now_ms, seat, None, out));
        }
        let seats: Vec<Seat> = self.streams[index].seats().collect();
        for seat in seats {
            // The gateway may not know yet that the player is seated.
            let is_unannounced = self.streams[index].is_unannounced(seat, last);
            let attachment = self.game.part().seat(seat).and_then(|seated| seated.attachment.clone());
            self.resync(now_ms, seat, attachment.filter(|_| is_unannounced), out);
        }
    }

    fn serve_or_reset(&mut self, index: usize, last: u64) -> bool {
        let failures = |seat| self.inputs.failed().items(seat);
        self.streams.serve_or_reset(index, last, self.game.part(), failures)
    }
}

//! The messages of gateways: players who join and leave, connections that break and come back, and how a gateway catches up
//! on what it missed. Their inputs are in `inputs`.
//!
//! Pure, as the room is. Invariants: only the connection that took the seat last may act for it (`claims`); a message that a
//! gateway resends is answered again, but applied once.

mod claims;

use std::cmp::Ordering;

use rookery_protocol::client::{JoinRole, LeaveReason, Payload, Role};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::output::Attachment;
use rookery_protocol::peer::admission::{GateVerdict, aborted};
use rookery_protocol::peer::{Item, JoinRequest, Up, UpBody, WirePayload};
use rookery_protocol::{NodeLife, NodeName, PlayerId, Seat, SessionId};

use self::claims::{Claim, Holder};
use super::admission::refused;
use super::inputs::input_of;
use super::{Phase, Room, RoomEffect, mail, missed};
use crate::stream::Stream;
use rookery_runtime::matches::event::{Event, Topic};
use rookery_runtime::matches::part::Admission;

/// Streams of one match at once: one for each node of the cluster, and some that are ending.
pub(super) const STREAMS_MAX: usize = 1_024;

/// The answer to a client that comes back may not reach it: its session has given up waiting, or its new socket breaks too.
/// For so long it can ask again for what it missed, although its seat no longer counts as away.
const ASKS_AGAIN_WITHIN_MS: u64 = 15_000;

impl Room {
    /// Handles one message of a gateway.
    pub fn up(&mut self, now_ms: u64, from: &NodeLife, up: Up, out: &mut Vec<RoomEffect>) {
        if matches!(self.phase, Phase::Over { .. }) && !matches!(up.body, UpBody::Watch(_)) {
            let following = match &up.body {
                UpBody::Join(request) if request.is_following => Some(request.clone()),
                _ => None,
            };
            let req = following.as_ref().map(|request| request.req);
            if following.is_some_and(|request| self.follow(now_ms, from, up.stream, *request, out)) {
                return;
            }
            self.up_after_the_end(from, &up);
            if let Some(req) = req {
                // The sender waits for this answer. The end of the match is not enough: the player may have moved on
                // before it.
                let refusal = not_here();
                self.send_item(from, up.stream, Item::Refused { req, refusal });
            }
            return;
        }
        match up.body {
            UpBody::Join(request) => {
                self.leave_before_join(now_ms, request.player, out);
                self.join(now_ms, from, up.stream, *request, out);
            }
            UpBody::Leave { req, seat, attachment } => self.leave(now_ms, from, up.stream, req, seat, attachment, out),
            UpBody::Input { .. } | UpBody::FrameInput { .. } => {
                if let Some(input) = input_of(&up.body) {
                    self.input(now_ms, from, up.stream, input, out);
                }
            }
            UpBody::Detach { req, seat, attachment } => {
                self.detach(now_ms, seat, attachment, out);
                if let Some(stream) = self.stream_mut(from, up.stream) {
                    stream.item(Item::Left { req, seat });
                }
            }
            UpBody::Here { seats, players } => self.reclaim_seats(now_ms, from, up.stream, &seats, &players, out),
            UpBody::Watch(asked) => self.subscribe(now_ms, from, asked),
            UpBody::Resume { last } => self.resume(now_ms, from, up.stream, last, out),
            UpBody::Confirm { last } => {
                if let Some(stream) = self.stream_mut(from, up.stream) {
                    stream.confirm(last);
                }
                if now_ms >= self.keeps_outputs_until_ms {
                    let received = self.streams.iter().filter_map(Stream::received).min();
                    self.game.confirm_outputs(received.unwrap_or(0));
                }
            }
        }
    }

    /// Sends the end of the match again to a gateway that missed it.
    fn up_after_the_end(&mut self, from: &NodeLife, up: &Up) {
        let Some(over) = self.told_end() else {
            return;
        };
        if let UpBody::Confirm { last } = up.body {
            if let Some(stream) = self.stream_mut(from, up.stream) {
                stream.confirm(last);
            }
            return;
        }
        let stream = match self.stream_index(from, up.stream) {
            Some(index) => index,
            None => match self.open_stream(from, up.stream) {
                Some(index) => index,
                None => return,
            },
        };
        if let UpBody::Resume { last } = up.body {
            self.serve_or_reset(stream, last);
        }
        if self.end_held_until_ms.is_none() {
            let end_seq = self.game.part().last_seq() + 1;
            self.streams[stream].finish(over, end_seq);
        }
    }

    fn join(&mut self, now_ms: u64, from: &NodeLife, number: u64, request: JoinRequest, out: &mut Vec<RoomEffect>) {
        let Some(index) = self.open_stream(from, number) else {
            return;
        };
        let refuse = |room: &mut Self, refusal: Refusal| {
            room.streams[index].item(Item::Refused {
                req: request.req,
                refusal,
            });
        };
        if self.head.synced && !request.syncs {
            let message = "the match has synced state, which your node is too old to serve: connect to another one";
            return refuse(self, Refusal::new(ErrorCode::Unavailable, message));
        }
        if request.is_following {
            let req = request.req;
            if !self.follow(now_ms, from, number, request, out) {
                self.streams[index].item(Item::Refused {
                    req,
                    refusal: not_here(),
                });
            }
            return;
        }
        if let Some(refusal) = self.slowed_join(now_ms, request.player) {
            return refuse(self, refusal);
        }
        if let Some(GateVerdict::Refused { reason }) = &request.gate {
            refuse(self, refused(reason.clone()));
            return self.withdraw_refused(now_ms, &request, out);
        }
        if self.game.part().transfer_of(request.player).is_some() {
            // If the player were admitted now, they would be in two matches.
            let refusal = Refusal::new(ErrorCode::Unavailable, "the player is on the way to another match");
            return refuse(self, refusal.with("retry_ms", mail::RESEND_AFTER_MS));
        }
        let codec = self.head.codec;
        let decode = |ctx: WirePayload| {
            let decoded = Payload::from(ctx).into_bytes(codec);
            decoded.map_err(|error| Refusal::new(ErrorCode::BadMessage, format!("ctx: {error}")))
        };
        if let Err(refusal) = decode(request.ctx.clone()) {
            return refuse(self, refusal);
        }
        let role = match request.role {
            JoinRole::Player => Role::Player,
            JoinRole::Spectator => Role::Spectator,
        };
        let admission = self.admit(request.player, role);
        let is_answered =
            matches!(admission, Admission::Seated { seat } if self.streams[index].has_join(seat, request.req));
        if !is_answered && request.terms.as_ref().is_some_and(|terms| terms.is_aborted) {
            return refuse(self, aborted());
        }
        let keeps_seat = request.returning.is_some_and(|returning| returning.keeps_seat);
        if keeps_seat && !matches!(admission, Admission::Seated { .. }) {
            return refuse(self, not_here());
        }
        match admission {
            Admission::Seated { seat } => self.rejoin(now_ms, index, seat, request, out),
            _ if self.is_starting() => self.await_start(index, &request),
            Admission::Full => refuse(self, Refusal::new(ErrorCode::MatchFull, "no seat is free")),
            Admission::Closed => refuse(
                self,
                Refusal::new(ErrorCode::MatchClosed, "the match takes no more players"),
            ),
            Admission::Free { .. }
                if role == Role::Spectator
                    && self.game.part().spectator_count() >= self.config.spectators_max as usize =>
            {
                let message = "no seat is free (matches.spectators_max): with the gate `watch`, an audience needs none";
                refuse(self, Refusal::new(ErrorCode::MatchFull, message));
            }
            Admission::Free { seat, .. } => {
                let ctx = match self
                    .pass_lock(&request)
                    .and_then(|()| self.pass_gate(&request))
                    .map(decode)
                {
                    Ok(Ok(ctx)) => ctx,
                    Ok(Err(refusal)) => return refuse(self, refusal),
                    Err(answer) => return self.streams[index].item(*answer),
                };
                let asked_ms = claims::asked_ms(now_ms, &request);
                let occupant = self.occupant(&request, role);
                let event = Event::Join { seat, occupant, ctx };
                self.settle_rows(now_ms, &event, out);
                let since = self.game.part().last_seq();
                self.streams[index].seat(seat, role, request.req, since);
                self.streams[index].set_asked(seat, asked_ms);
                self.game.apply(now_ms, event, &mut self.applied);
                self.dismiss_if_kicked(index, seat, &request);
                self.handle_results(now_ms, None, out);
                if let Some(reason) = self.applied.refused.take() {
                    self.streams[index].remove(seat);
                    refuse(self, refused(reason));
                } else if self.applied.failure.is_some() {
                    self.streams[index].remove(seat);
                    if self.match_end.is_none() {
                        let message = "the match logic failed on the join, which had no effect";
                        let refusal = Refusal::new(ErrorCode::MatchInputFailed, message);
                        let req = request.req;
                        self.streams[index].item(Item::Refused { req, refusal });
                    }
                }
                self.begin_follow_ups(now_ms, out);
            }
        }
    }

    /// A player who is seated already gets the same seat, for the connection that asked last.
    pub(super) fn rejoin(
        &mut self,
        now_ms: u64,
        index: usize,
        seat: Seat,
        mut request: JoinRequest,
        out: &mut Vec<RoomEffect>,
    ) {
        let Some(current) = self.game.part().seat(seat) else {
            return;
        };
        if self.game.part().is_kicked(seat) {
            let (req, refusal) = (request.req, not_here());
            return self.streams[index].item(Item::Refused { req, refusal });
        }
        let role = current.role;
        let Some(held) = current.attachment.clone() else { return };
        if self.streams[index].has_join(seat, request.req) {
            // The answer is in this stream already, or will come from the ring.
            return;
        }
        let (stream, req) = (&self.streams[index], request.req);
        let join = (stream.gateway().clone(), stream.number(), req);
        let holder = Holder {
            attachment: &held,
            is_away: current.away_since_ms.is_some(),
            asked_ms: self.asked_ms(seat),
            has_won: self.overtaken_joins.contains(&join),
        };
        match claims::judge(now_ms, holder, &request) {
            Claim::Granted { number } => request.attachment.number = number,
            Claim::Contested { held } => return self.streams[index].item(Item::Contested { req, held }),
            Claim::Replaced => {
                self.overtaken_joins.truncate(claims::OVERTAKEN_MAX - 1);
                self.overtaken_joins.insert(0, join);
                let refusal = Refusal::new(ErrorCode::Forbidden, "a newer connection of this player holds the seat");
                return self.streams[index].item(Item::Refused { req, refusal });
            }
        }
        let asked_ms = claims::asked_ms(now_ms, &request);
        self.mail.claimed(seat, request.player);
        self.drop_waiting_inputs(seat);
        self.unseat_from_streams(seat, &held, &request);
        let since = self.game.part().last_seq();
        let resumed_from = missed::resumes_from(self.game.part(), seat, &request);
        if resumed_from.is_some() {
            self.keeps_outputs_until_ms = self.keeps_outputs_until_ms.max(now_ms + ASKS_AGAIN_WITHIN_MS);
        }
        self.streams[index].seat(seat, role, request.req, since);
        self.streams[index].set_asked(seat, asked_ms);
        self.streams[index].set_resumed_from(seat, resumed_from);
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
            self.apply(now_ms, Event::Resync { seat, attach: None }, out);
            self.run_follow_ups(now_ms, out);
        }
    }

    /// When the client of the seat's current connection asked for the seat.
    fn asked_ms(&self, seat: Seat) -> Option<u64> {
        self.streams.iter().find_map(|stream| stream.asked_ms(seat))
    }

    /// Removes a seat from the streams, because this join gets it. If another connection had it, that one is told.
    fn unseat_from_streams(&mut self, seat: Seat, held: &Attachment, newer: &JoinRequest) {
        let is_replaced = newer.attachment.session != held.session;
        for stream in &mut self.streams {
            if stream.has(seat) {
                if is_replaced {
                    stream.item(Item::Replaced {
                        seat,
                        attachment: held.number,
                        is_resumed: claims::is_successor(newer, held),
                    });
                }
                stream.remove(seat);
            }
        }
    }

    #[allow(clippy::too_many_arguments)]
    fn leave(
        &mut self,
        now_ms: u64,
        from: &NodeLife,
        number: u64,
        req: u64,
        seat: Seat,
        attachment: u64,
        out: &mut Vec<RoomEffect>,
    ) {
        if (self.pacing.as_mut()).is_some_and(|pacing| pacing.leave_later(seat, attachment, req)) {
            return;
        }
        if self.holds_seat(seat, attachment) {
            self.apply(
                now_ms,
                Event::Leave {
                    seat,
                    reason: LeaveReason::Left,
                },
                out,
            );
            self.begin_follow_ups(now_ms, out);
        }
        // If the first answer was lost the request comes again. The seat is free by then, which is what was asked for.
        if let Some(stream) = self.stream_mut(from, number) {
            stream.item(Item::Left { req, seat });
        }
    }

    /// A gateway reports its seats. That is news if the room had given the gateway up and closed its streams, or if the
    /// match has resumed from a state that does not know all of the seats.
    fn reclaim_seats(
        &mut self,
        now_ms: u64,
        from: &NodeLife,
        number: u64,
        seats: &[(Seat, u64)],
        players: &[(PlayerId, SessionId)],
        out: &mut Vec<RoomEffect>,
    ) {
        for (index, (seat, attachment)) in seats.iter().enumerate() {
            let is_known = self
                .stream_index(from, number)
                .is_some_and(|index| self.streams[index].has(*seat));
            if is_known {
                continue;
            }
            match self.check_claim(*seat, *attachment, players.get(index), from) {
                SeatClaim::Holds(attach) => self.reattach(now_ms, from, number, *seat, attach, out),
                // Sent even if the gateway has its stream: the frame with this item may have been lost.
                SeatClaim::Replaced => self.send_item(
                    from,
                    number,
                    Item::Replaced {
                        seat: *seat,
                        attachment: *attachment,
                        is_resumed: false,
                    },
                ),
                // The same: the stream may be a new one, which another player's join has opened.
                SeatClaim::Unknown => self.send_item(
                    from,
                    number,
                    Item::Gone {
                        seat: *seat,
                        attachment: *attachment,
                    },
                ),
            }
        }
    }

    /// Whether a connection that a gateway reports still holds its seat.
    fn check_claim(
        &self,
        seat: Seat,
        attachment: u64,
        who: Option<&(PlayerId, SessionId)>,
        from: &NodeLife,
    ) -> SeatClaim {
        let Some(seated) = self.game.part().seat(seat) else {
            return SeatClaim::Unknown;
        };
        if who.is_some_and(|(player, _)| seated.player != Some(*player)) {
            return SeatClaim::Unknown;
        }
        let Some(held) = &seated.attachment else {
            return SeatClaim::Unknown;
        };
        let is_another = who.is_some_and(|(_, session)| *session != held.session);
        match (attachment.cmp(&held.number), who) {
            (Ordering::Less, _) => SeatClaim::Replaced,
            // The current connection asked this room for the seat, so the previous one was replaced then.
            _ if is_another && self.asked_ms(seat).is_some() => SeatClaim::Replaced,
            (Ordering::Equal, _) if is_another => SeatClaim::Replaced,
            (Ordering::Equal, _) => SeatClaim::Holds(held.clone()),
            // The connection took the seat after the state was saved from which the match resumed.
            (Ordering::Greater, Some((_, session))) => SeatClaim::Holds(Attachment {
                number: attachment,
                session: *session,
                node: from.name.clone(),
                generation: from.generation,
            }),
            (Ordering::Greater, None) => SeatClaim::Unknown,
        }
    }

    fn reattach(
        &mut self,
        now_ms: u64,
        from: &NodeLife,
        number: u64,
        seat: Seat,
        attach: Attachment,
        out: &mut Vec<RoomEffect>,
    ) {
        let Some(index) = self.open_stream(from, number) else {
            return;
        };
        let Some(role) = self.game.part().seat(seat).map(|seated| seated.role) else {
            return;
        };
        let since = self.game.part().last_seq();
        self.streams[index].seat(seat, role, 0, since);
        let attach = Some(attach);
        self.apply(now_ms, Event::Resync { seat, attach }, out);
        self.run_follow_ups(now_ms, out);
    }

    pub(super) fn send_item(&mut self, from: &NodeLife, number: u64, item: Item) {
        if let Some(index) = self.open_stream(from, number) {
            self.streams[index].item(item);
        }
    }

    fn detach(&mut self, now_ms: u64, seat: Seat, attachment: u64, out: &mut Vec<RoomEffect>) {
        if !self.holds_seat(seat, attachment) {
            return;
        }
        for stream in &mut self.streams {
            stream.remove(seat);
        }
        self.mark_away(now_ms, seat, out);
    }

    pub(super) fn mark_away(&mut self, now_ms: u64, seat: Seat, out: &mut Vec<RoomEffect>) {
        if self
            .game
            .part()
            .seat(seat)
            .is_none_or(|seated| seated.away_since_ms.is_some())
        {
            return;
        }
        if self.grace_ms == 0 && now_ms < self.seats_held_until_ms {
            // Such a module expects no seat to be away.
            self.reclaim_by_ms = Some(self.seats_held_until_ms);
        } else if self.grace_ms == 0 {
            self.apply(
                now_ms,
                Event::Leave {
                    seat,
                    reason: LeaveReason::TimedOut,
                },
                out,
            );
        } else {
            self.apply(
                now_ms,
                Event::Signal {
                    topic: Topic::SeatAway { seat },
                },
                out,
            );
        }
        self.run_follow_ups(now_ms, out);
    }

    /// This life of a node is over: its streams end, and seats whose current connection was there are marked away.
    pub fn gateway_gone(&mut self, now_ms: u64, node: &NodeName, generation: u64, out: &mut Vec<RoomEffect>) {
        self.is_changed |= self.streams.iter().any(|stream| stream.gateway().name == *node);
        self.streams
            .retain(|stream| stream.gateway().name != *node || stream.gateway().generation > generation);
        if self.phase != Phase::Running {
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

    /// The transport towards this node has room again: what was held back is sent from the ring.
    pub fn writable(&mut self, now_ms: u64, node: &NodeName, out: &mut Vec<RoomEffect>) {
        for index in 0..self.streams.len() {
            let stream = &self.streams[index];
            if stream.is_stalled() && stream.gateway().name == *node {
                let last = stream.sent();
                self.catch_up(now_ms, index, last, out);
            }
        }
    }

    fn resume(&mut self, now_ms: u64, from: &NodeLife, number: u64, last: u64, out: &mut Vec<RoomEffect>) {
        if let Some(index) = self.stream_index(from, number) {
            self.catch_up(now_ms, index, last, out);
        }
    }

    /// Serves a stream from the ring, or resets its seats if the ring no longer reaches back that far.
    pub(super) fn catch_up(&mut self, now_ms: u64, index: usize, last: u64, out: &mut Vec<RoomEffect>) {
        let unserved = missed::give_up_unserved(&mut self.streams[index], self.game.part(), last);
        let complete = self.serve_or_reset(index, last);
        if let Some(over) = self.told_end() {
            if self.end_held_until_ms.is_none() {
                let end_seq = self.game.part().last_seq() + 1;
                self.streams[index].finish(over, end_seq);
            }
            return;
        }
        if complete {
            for seat in unserved {
                self.apply(now_ms, Event::Resync { seat, attach: None }, out);
                self.run_follow_ups(now_ms, out);
            }
            return;
        }
        let seats: Vec<Seat> = self.streams[index].seats().collect();
        for seat in seats {
            // If the gateway does not know yet that the player is seated, this event repeats the answer to the join.
            let is_unannounced = self.streams[index].is_unannounced(seat, last);
            let attachment = self.game.part().seat(seat).and_then(|seated| seated.attachment.clone());
            self.apply(
                now_ms,
                Event::Resync {
                    seat,
                    attach: attachment.filter(|_| is_unannounced),
                },
                out,
            );
            self.run_follow_ups(now_ms, out);
        }
    }

    /// Returns whether the ring had everything after `last`. Otherwise the stream's seats get a reset, with the roster and the values.
    fn serve_or_reset(&mut self, index: usize, last: u64) -> bool {
        if self.serve_from_ring(index, last) {
            return true;
        }
        let seats: Vec<Seat> = self.streams[index].seats().collect();
        let seq = self.game.part().last_seq();
        self.streams[index].reset(seq);
        for seat in &seats {
            let Some(seated) = self.game.part().seat(*seat) else {
                continue;
            };
            if !self.streams[index].is_unannounced(*seat, last) {
                let (n, values) = (seated.last_n, self.game.part().visible_values(*seat));
                self.streams[index].item(Item::Reset {
                    seat: *seat,
                    seq,
                    n,
                    values,
                    players: self.game.part().players(),
                });
            }
        }
        false
    }

    /// Returns whether the ring had everything after `last`.
    fn serve_from_ring(&mut self, index: usize, last: u64) -> bool {
        self.streams[index].rewind(last);
        let seats: Vec<Seat> = self.streams[index].seats().collect();
        seats.into_iter().for_each(|seat| self.resend_failures(index, seat));
        let stream = &mut self.streams[index];
        let part = self.game.part();
        let here = stream.seats().filter_map(|seat| Some((seat, part.seat(seat)?.last_n)));
        let applied: Vec<(Seat, u64)> = here.chain(stream.departed()).filter(|(_, n)| *n > 0).collect();
        for (seat, n) in applied {
            stream.acknowledge(seat, n, part.last_seq());
        }
        match part.since(last) {
            Some(missed) => {
                missed.for_each(|output| missed::collect(stream, part, output));
                true
            }
            None => false,
        }
    }

    pub(super) fn holds_seat(&self, seat: Seat, attachment: u64) -> bool {
        self.game
            .part()
            .seat(seat)
            .is_some_and(|seated| seated.attachment.as_ref().is_some_and(|held| held.number == attachment))
    }

    pub(super) fn stream_index(&self, from: &NodeLife, number: u64) -> Option<usize> {
        self.streams
            .iter()
            .position(|stream| stream.gateway() == from && stream.number() == number)
    }

    pub(super) fn stream_mut(&mut self, from: &NodeLife, number: u64) -> Option<&mut Stream> {
        self.stream_index(from, number).map(|index| &mut self.streams[index])
    }

    /// The index of the stream with this number. A stream is opened if the number is higher than that of the gateway's
    /// current one. None if the number is lower, or if there are too many streams.
    pub(super) fn open_stream(&mut self, from: &NodeLife, number: u64) -> Option<usize> {
        if let Some(index) = self.stream_index(from, number) {
            return Some(index);
        }
        if let Some(index) = self.streams.iter().position(|stream| stream.gateway() == from) {
            if self.streams[index].number() > number {
                return None;
            }
            // The gateway has started a new stream, so it has given up the seats of the old one.
            self.streams[index] = Stream::new(from.clone(), number);
            return Some(index);
        }
        if self.streams.len() >= STREAMS_MAX {
            return None;
        }
        self.streams.push(Stream::new(from.clone(), number));
        Some(self.streams.len() - 1)
    }
}

/// The answer to a connection that follows a player of whom this match knows nothing.
fn not_here() -> Refusal {
    Refusal::new(ErrorCode::MatchNotJoined, "the player is not here any more")
}

/// What became of a seat that a gateway reports as its own.
enum SeatClaim {
    /// The connection holds the seat, under this attachment.
    Holds(Attachment),
    /// A newer connection holds the seat.
    Replaced,
    /// There is no such seat, or another player has it.
    Unknown,
}

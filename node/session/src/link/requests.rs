//! Handles joins, leaves and detaches. Each waits for the owner's answer, is resent until then, and times out after [`HOLD_MS`]. This file
//! also lets a connection follow its player when they are transferred to another match, which is a join without a timeout.

use std::sync::Arc;

use rookery_protocol::client::{JoinRole, Role, ServerMessage};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::output::Attachment;
use rookery_protocol::peer::admission::{GateVerdict, JoinTerms, PlaceTicket, zone_that_needs_place};
use rookery_protocol::peer::{Asked, JoinRequest, Returning, UpBody, WirePayload};
use rookery_protocol::{MatchId, Seat, SessionId};

use super::refusals::{closed, gate_is_late, not_joined, unavailable};
use super::{HOLD_MS, MatchLink, RESEND_AFTER_MS, Route, Uplink};
use crate::listener::Listener;
use crate::seat_request::{JoinOptions, JoinReply, SeatRequest};

/// A join or a leave that the owner has not answered.
pub(super) struct Pending<L> {
    pub(super) session: Arc<L>,
    pub(super) id: Option<i64>,
    pub(super) asked_at_ms: u64,
    pub(super) until_ms: u64,
    pub(super) sent_at_ms: u64,
    pub(super) kind: PendingKind,
    pub(super) reply: Option<JoinReply>,
    /// Set if the owner reported that another connection of the player holds the seat: that connection's attachment number. The join is
    /// resent with it, to show that it still wants the seat.
    pub(super) contested: Option<u64>,
    /// The verdict of the module's `join` gate function. `None` while the gate is running or the password is being checked.
    pub(super) verdict: Option<GateVerdict>,
    /// The client has given the match's password.
    pub(super) is_unlocked: bool,
    /// The reason in the `match.kicked` that the client gets if it follows a transferred player who turns out to be in no match.
    pub(super) kick_reason: &'static str,
}

impl<L: Listener> Pending<L> {
    /// The match from which the player was transferred, for a connection that follows them.
    pub(super) fn moved_from(&self) -> Option<MatchId> {
        match &self.kind {
            PendingKind::Join(options) => options.moved_from,
            PendingKind::Leave { .. } => None,
        }
    }

    /// How far the client had read the match's outputs, if it was in the match before.
    pub(super) fn returning(&self) -> Option<Returning> {
        match &self.kind {
            PendingKind::Join(options) => options.returning,
            PendingKind::Leave { .. } => None,
        }
    }

    fn keeps_seat(&self) -> bool {
        self.returning().is_some_and(|returning| returning.keeps_seat)
    }

    /// Answers a connection that is following a transferred player, when the match has ended and its owner does not know where the player
    /// is.
    pub(super) fn end(self, match_id: MatchId, ending: &ServerMessage) {
        self.session.forget_match(match_id);
        if let Some(from) = self.moved_from().filter(|from| *from != match_id) {
            // The client still takes its player to be in the match that they came from.
            let (seq, reason) = (0, self.kick_reason.to_owned());
            let kicked = ServerMessage::MatchKicked {
                target: from,
                seq,
                reason,
            };
            self.session.send(None, &kicked);
        }
        self.session.send(None, ending);
        if let ServerMessage::MatchEnded {
            receipt: Some(receipt), ..
        } = ending
        {
            self.session.await_settlement(match_id, *receipt);
        }
    }

    /// Answers a join that was refused.
    pub(super) fn refuse(self, match_id: MatchId, seq: u64, refusal: Refusal) {
        if let Some(from) = self.moved_from() {
            // The player lost their seat there before this connection was attached to it.
            self.session.forget_match(match_id);
            let seq = if from == match_id { seq } else { 0 };
            let (match_id, reason) = (from, self.kick_reason.to_owned());
            self.session.send(
                None,
                &ServerMessage::MatchKicked {
                    target: match_id,
                    seq,
                    reason,
                },
            );
            return;
        }
        self.session.join_refused(match_id);
        self.send_refusal(match_id, refusal);
    }

    fn send_refusal(self, match_id: MatchId, refusal: Refusal) {
        let since = self.returning().map(|returning| returning.seq);
        if let Some(zone) = zone_that_needs_place(&refusal).filter(|_| !self.keeps_seat())
            && let PendingKind::Join(options @ JoinOptions { place: None, .. }) = self.kind
        {
            let request = SeatRequest {
                session: self.session,
                id: self.id,
                options,
                reply: self.reply,
            };
            return L::enter_zone(request, match_id, zone);
        }
        match self.reply {
            // The receiver is gone when the session is closed.
            Some(reply) => drop(reply.send(Err(refusal))),
            None => self.session.refuse_join_since(match_id, self.id, since, refusal),
        }
    }
}

pub(super) enum PendingKind {
    Join(JoinOptions),
    Leave { seat: Seat, number: u64 },
}

/// A seat whose socket has closed, while the owner has not yet acknowledged that.
pub(super) struct Detaching {
    pub(super) session: SessionId,
    pub(super) seat: Seat,
    pub(super) attachment: u64,
    pub(super) until_ms: u64,
    pub(super) sent_at_ms: u64,
}

impl<L: Listener> MatchLink<L> {
    /// Asks the owner for a seat.
    pub(crate) fn join(&mut self, now_ms: u64, request: SeatRequest<L>, uplink: &impl Uplink) {
        let asks_after_the_end = self.ending.is_some() && request.options.moved_from.is_none();
        if self.over || asks_after_the_end {
            request.session.join_refused(self.match_id);
            return request.refuse(self.match_id, closed(self.ending.as_ref()));
        }
        let SeatRequest {
            session,
            id,
            options,
            reply,
        } = request;
        if let Some(why) = self.paused_for.clone() {
            session.send(
                None,
                &ServerMessage::MatchWaiting {
                    target: self.match_id,
                    why,
                },
            );
        }
        // If this were resent behind the join, it would take the seat from the session again.
        self.detaching
            .retain(|_, detaching| detaching.session != session.attachment().session);
        let until_ms = match options.moved_from {
            // The player is in some match, however long it takes to find out which.
            Some(_) => u64::MAX,
            None => now_ms + HOLD_MS,
        };
        self.add_pending(
            Pending {
                session,
                id,
                asked_at_ms: now_ms,
                until_ms,
                sent_at_ms: now_ms,
                kind: PendingKind::Join(options),
                reply,
                contested: None,
                is_unlocked: false,
                verdict: Some(GateVerdict::NotAsked),
                kick_reason: "gone",
            },
            uplink,
        );
    }

    /// Gives up the session's seat. Returns false if it has none here.
    pub(crate) fn leave(&mut self, now_ms: u64, session: &Arc<L>, id: Option<i64>, uplink: &impl Uplink) -> bool {
        let Some((seat, number)) = self.seat_of(session) else {
            return false;
        };
        self.send_held_inputs(now_ms, seat, uplink);
        self.seats.entry(seat).and_modify(|local| local.is_leaving = true);
        let (session, until_ms) = (Arc::clone(session), now_ms + HOLD_MS);
        self.add_pending(
            Pending {
                session,
                id,
                asked_at_ms: now_ms,
                until_ms,
                sent_at_ms: now_ms,
                kind: PendingKind::Leave { seat, number },
                reply: None,
                contested: None,
                is_unlocked: false,
                verdict: Some(GateVerdict::NotAsked),
                kick_reason: "gone",
            },
            uplink,
        );
        true
    }

    /// Tells the owner that the session's socket has closed. The owner keeps the seat for the grace period.
    pub(crate) fn detach(&mut self, now_ms: u64, session: &L, uplink: &impl Uplink) {
        self.pending.retain(|_, pending| {
            matches!(pending.kind, PendingKind::Leave { .. }) || !std::ptr::eq(&*pending.session, session)
        });
        if let Some((seat, number)) = self.seat_of(session) {
            self.send_held_inputs(now_ms, seat, uplink);
            self.seats.remove(&seat);
            self.add_detaching(now_ms, session.attachment().session, seat, number, uplink);
        }
    }

    /// The player of this seat is being transferred to another match, or the match does not know the seat. Asks the
    /// owner where the player is, so that the session can follow. If they are in no match the client is told that it
    /// was removed for `kick_reason`.
    pub(super) fn follow_player(&mut self, now_ms: u64, seat: Seat, kick_reason: &'static str, uplink: &impl Uplink) {
        let Some(mut local) = self.seats.remove(&seat) else {
            return;
        };
        local.flush_ack(self.match_id);
        local.refuse_waiting(&not_joined());
        let options = JoinOptions {
            place: None,
            role: match local.role {
                Role::Spectator => JoinRole::Spectator,
                Role::Player | Role::Bot => JoinRole::Player,
            },
            ctx: WirePayload::Absent,
            moved_from: Some(self.match_id),
            returning: None,
            password: None,
            via: None,
        };
        let pending = Pending {
            session: local.session,
            id: None,
            asked_at_ms: now_ms,
            until_ms: u64::MAX,
            sent_at_ms: now_ms,
            kind: PendingKind::Join(options),
            reply: None,
            contested: None,
            is_unlocked: false,
            verdict: Some(GateVerdict::NotAsked),
            kick_reason,
        };
        self.add_pending(pending, uplink);
    }

    /// Tells a client whose player has come back why their transfer was refused.
    pub(super) fn tell_returned(&self, req: u64, reason: String) {
        if let Some(pending) = self.pending.get(&req) {
            let refusal = Refusal::new(ErrorCode::MatchRefused, "the transfer was refused");
            let refusal = refusal.with("match", self.match_id.to_string()).with("reason", reason);
            pending.session.refuse(None, refusal);
        }
    }

    /// Stops asking the owner where the session's transferred player is, because that is now known. Returns the match that the client
    /// believes they left, or `None` if the session was not asking.
    pub(crate) fn stop_following(&mut self, session: &L) -> Option<MatchId> {
        let asks = |pending: &Pending<L>| pending.moved_from().is_some() && std::ptr::eq(&*pending.session, session);
        let (req, from) = self
            .pending
            .iter()
            .find(|(_, pending)| asks(pending))
            .map(|(req, pending)| (*req, pending.moved_from()))?;
        self.pending.remove(&req);
        from
    }

    /// Cancels the session's pending request to resume its previous seat. Returns false if it has already got the seat or been refused.
    pub(crate) fn stop_returning(&mut self, session: &L) -> bool {
        let before = self.pending.len();
        self.pending
            .retain(|_, pending| !pending.keeps_seat() || !std::ptr::eq(&*pending.session, session));
        self.pending.len() < before
    }

    pub(super) fn has_open_transfers(&self) -> bool {
        self.pending.values().any(|pending| pending.moved_from().is_some())
    }

    pub(super) fn is_following(&self, session: &Arc<L>) -> bool {
        let mut pending = self.pending.values();
        pending.any(|pending| pending.moved_from().is_some() && Arc::ptr_eq(&pending.session, session))
    }

    /// Whether the session waits for the answer to a join.
    pub(super) fn is_joining(&self, session: &Arc<L>) -> bool {
        let mut pending = self.pending.values();
        pending.any(|pending| matches!(pending.kind, PendingKind::Join(_)) && Arc::ptr_eq(&pending.session, session))
    }

    /// Refuses a pending join or leave. Its session stays associated with the match if another of its joins may still get a seat.
    pub(super) fn refuse_pending(&mut self, req: u64, refusal: Refusal) {
        let Some(pending) = self.pending.remove(&req) else {
            return;
        };
        match &self.ending {
            Some(ending) => pending.end(self.match_id, ending),
            None if pending.moved_from().is_none() && self.is_joining(&pending.session) => {
                pending.send_refusal(self.match_id, refusal);
            }
            None => pending.refuse(self.match_id, self.last, refusal),
        }
    }

    fn add_pending(&mut self, pending: Pending<L>, uplink: &impl Uplink) {
        let req = self.next_req;
        self.next_req += 1;
        self.send_pending(pending.asked_at_ms, req, &pending, uplink);
        self.pending.insert(req, pending);
    }

    pub(super) fn add_detaching(
        &mut self,
        now_ms: u64,
        session: SessionId,
        seat: Seat,
        attachment: u64,
        uplink: &impl Uplink,
    ) {
        let req = self.next_req;
        self.next_req += 1;
        let detaching = Detaching {
            session,
            seat,
            attachment,
            until_ms: now_ms + HOLD_MS,
            sent_at_ms: now_ms,
        };
        self.send_detaching(req, &detaching, uplink);
        self.detaching.insert(req, detaching);
    }

    pub(super) fn send_pending(&self, now_ms: u64, req: u64, pending: &Pending<L>, uplink: &impl Uplink) {
        let (Route::Known { owner, .. }, Some(verdict)) = (&self.route, &pending.verdict) else {
            return;
        };
        let session = &pending.session;
        let body = match &pending.kind {
            PendingKind::Join(options) => UpBody::Join(Box::new(JoinRequest {
                req,
                player: session.player(),
                name: session.current_name(),
                role: options.role,
                ctx: options.ctx.clone(),
                attachment: Attachment {
                    number: session.number(),
                    ..session.attachment().clone()
                },
                is_following: options.moved_from.is_some(),
                asked: Asked {
                    ago_ms: now_ms.saturating_sub(pending.asked_at_ms),
                    over: pending.contested,
                },
                returning: options.returning,
                gate: verdict.clone(),
                terms: JoinTerms {
                    is_unlocked: pending.is_unlocked,
                    is_aborted: session.has_aborted(pending.id),
                    via: options.via.clone(),
                    place: options.place.unwrap_or(PlaceTicket::Unread),
                },
            })),
            PendingKind::Leave { seat, number } => UpBody::Leave {
                req,
                seat: *seat,
                attachment: *number,
            },
        };
        uplink.send(owner, self.match_id, self.stream, body);
    }

    pub(super) fn send_detaching(&self, req: u64, detaching: &Detaching, uplink: &impl Uplink) {
        if let Route::Known { owner, .. } = &self.route {
            let body = UpBody::Detach {
                req,
                seat: detaching.seat,
                attachment: detaching.attachment,
            };
            uplink.send(owner, self.match_id, self.stream, body);
        }
    }

    /// Refuses requests that timed out, and resends those without an answer.
    pub(super) fn resend_pending(&mut self, now_ms: u64, uplink: &impl Uplink) {
        let late = self.pending.iter().filter(|(_, pending)| now_ms >= pending.until_ms);
        let late = late.map(|(req, pending)| match pending.verdict {
            Some(_) => (*req, unavailable()),
            None => (*req, gate_is_late()),
        });
        for (req, refusal) in late.collect::<Vec<_>>() {
            self.refuse_pending(req, refusal);
        }
        self.detaching.retain(|_, detaching| now_ms < detaching.until_ms);
        let silent = |sent_at_ms: u64| now_ms >= sent_at_ms + RESEND_AFTER_MS;
        for (req, pending) in self.pending.iter().filter(|(_, pending)| silent(pending.sent_at_ms)) {
            if let Some(target) = pending
                .moved_from()
                .filter(|_| pending.sent_at_ms < pending.asked_at_ms + RESEND_AFTER_MS)
            {
                let why = "transfer".to_owned();
                pending.session.send(None, &ServerMessage::MatchWaiting { target, why });
            }
            self.send_pending(now_ms, *req, pending, uplink);
        }
        for (req, detaching) in self
            .detaching
            .iter()
            .filter(|(_, detaching)| silent(detaching.sent_at_ms))
        {
            self.send_detaching(*req, detaching, uplink);
        }
        let again = self.pending.values_mut().map(|pending| &mut pending.sent_at_ms);
        again
            .chain(self.detaching.values_mut().map(|detaching| &mut detaching.sent_at_ms))
            .for_each(|sent_at_ms| {
                if silent(*sent_at_ms) {
                    *sent_at_ms = now_ms;
                }
            });
    }
}

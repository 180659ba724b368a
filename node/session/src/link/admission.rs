//! Handles joins that the owner does not seat at once: those that wait for a password check or the module's `join` gate function, those
//! that the client aborts, and those that the match logic kicks immediately.
//!
//! Invariants: the gate is called once per join and module version, however often the owner asks. A join is not resent while its gate runs,
//! and times out like any other.

use rookery_protocol::client::{MatchJoined, ResumedMatch, ServerMessage};
use rookery_protocol::error::Refusal;
use rookery_protocol::peer::admission::{Dismissal, GateVerdict, GatedMatch, aborted};

use super::delivery::send_missed;
use super::requests::PendingKind;
use super::{MatchLink, RESEND_AFTER_MS, Uplink};
use crate::listener::{GateQuestion, JoinId, Listener, PasswordQuestion, password_refusal};

impl<L: Listener> MatchLink<L> {
    /// Aborts a pending join at the client's request. A join whose password or gate is being checked here has no seat, and is refused at
    /// once. Any other is resent as aborted, since only the owner knows whether it has a seat.
    pub(crate) fn abort(&mut self, now_ms: u64, session: &L, id: i64, uplink: &impl Uplink) {
        let found = self
            .pending
            .iter()
            .find(|(_, pending)| pending.id == Some(id) && std::ptr::eq(&*pending.session, session));
        match found {
            Some((&req, pending)) if pending.verdict.is_none() => self.refuse_pending(req, aborted()),
            Some((&req, pending)) => self.send_pending(now_ms, req, pending, uplink),
            None => {}
        }
    }

    /// Starts the password check for a pending join, after the owner has answered that the password must match `hash`.
    pub(super) fn ask_password(&mut self, req: u64, hash: String) {
        let join = JoinId {
            match_id: self.match_id,
            stream: self.stream,
            req,
        };
        let Some(pending) = self
            .pending
            .get_mut(&req)
            .filter(|pending| pending.verdict.is_some() && !pending.is_unlocked)
        else {
            return;
        };
        let PendingKind::Join(options) = &mut pending.kind else {
            return;
        };
        pending.verdict = None;
        let asked = match options.password.take() {
            Some(given) => pending.session.ask_password(PasswordQuestion { join, given, hash }),
            None => Err(password_refusal("needed", "the room needs a password")),
        };
        if let Err(refusal) = asked {
            self.refuse_pending(req, refusal);
        }
    }

    /// Resends a join to the owner if its password was correct, and refuses it otherwise.
    pub(crate) fn password_checked(
        &mut self,
        now_ms: u64,
        join: JoinId,
        result: Result<(), Refusal>,
        uplink: &impl Uplink,
    ) {
        if let Some(pending) = self.pending.get_mut(&join.req).filter(|_| join.stream == self.stream) {
            pending.is_unlocked = result.is_ok();
        }
        self.gate_answered(now_ms, join, result.map(|()| GateVerdict::NotAsked), uplink);
    }

    /// Starts the module's `join` gate function for a pending join, after the owner has answered that the join must pass it.
    pub(super) fn ask_gate(&mut self, req: u64, gated: GatedMatch) {
        let (match_id, stream) = (self.match_id, self.stream);
        let Some(pending) = self.pending.get_mut(&req) else {
            return;
        };
        let is_open = match &pending.verdict {
            Some(GateVerdict::NotAsked) => true,
            Some(GateVerdict::Passed { digest, .. }) => *digest != gated.digest,
            Some(GateVerdict::Refused { .. }) | None => false,
        };
        let (PendingKind::Join(options), true) = (&pending.kind, is_open) else {
            return;
        };
        if pending.session.has_aborted(pending.id) {
            return self.refuse_pending(req, aborted());
        }
        pending.verdict = None;
        let question = GateQuestion {
            join: JoinId { match_id, stream, req },
            gated,
            role: options.role,
            data: options.ctx.clone(),
        };
        if let Err(refusal) = pending.session.ask_gate(question) {
            self.refuse_pending(req, refusal);
        }
    }

    /// Resends a join to the owner with the gate function's verdict. If the gate gave no verdict, the join is refused here, and the player
    /// keeps any reservation.
    pub(crate) fn gate_answered(
        &mut self,
        now_ms: u64,
        JoinId { stream, req, .. }: JoinId,
        answer: Result<GateVerdict, Refusal>,
        uplink: &impl Uplink,
    ) {
        let Some(pending) = self.pending.get_mut(&req).filter(|_| stream == self.stream) else {
            return;
        };
        match answer {
            Ok(verdict) => {
                (pending.verdict, pending.sent_at_ms) = (Some(verdict), now_ms);
                // Otherwise a client could hear of a time-out while the match seats them.
                pending.until_ms = pending.until_ms.max(now_ms + 2 * RESEND_AFTER_MS);
                self.send_pending(now_ms, req, &self.pending[&req], uplink);
            }
            Err(refusal) => self.refuse_pending(req, refusal),
        }
    }

    /// Tells a client that it was seated and kicked. It has no seat here in between, so nothing else of the match reaches it.
    pub(super) fn dismiss(&mut self, req: u64, dismissal: Dismissal) {
        let Some(head) = self.head.clone() else { return };
        let Some(pending) = self.pending.remove(&req) else {
            return;
        };
        let (target, session, seat) = (self.match_id, &pending.session, dismissal.player.seat);
        let (seq, n, codec) = (dismissal.seq, 0, head.codec);
        let joined = MatchJoined {
            target,
            module: head.module.clone(),
            seat,
            seq,
            n,
            at: dismissal.at_ms,
            players: vec![dismissal.player],
            codec,
            tick_hz: head.tick_hz,
            rejoined: false,
            synced: head.synced,
            lasting: false,
        };
        // This uses up the player's ticket.
        session.seated(target, seat);
        match self.is_joining(session) {
            true => session.lose_seat(target),
            false => session.forget_match(target),
        }
        session.send(pending.id, &ServerMessage::MatchJoined(joined));
        send_missed(&**session, target, &head, &dismissal.messages);
        let kicked = ServerMessage::MatchKicked {
            target,
            seq: dismissal.kicked_seq,
            reason: dismissal.reason,
        };
        session.send(None, &kicked);
        if let Some(reply) = pending.reply {
            // The caller may have stopped waiting.
            let _ = reply.send(Ok(ResumedMatch {
                target,
                seat,
                seq,
                n,
                codec,
            }));
        }
    }
}

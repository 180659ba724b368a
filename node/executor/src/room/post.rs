//! Connects a room to other matches: it applies the events of `mail`, and seats the connections of `transfers`.
//!
//! Pure, as the room is.

#![deny(clippy::disallowed_methods)]

use rookery_protocol::peer::{Item, JoinRequest, MailBody, MailMessage, Receipt, Standing};
use rookery_protocol::trouble::TroubleKind;
use rookery_protocol::{MatchId, NodeLife, PlayerId};
use rookery_runtime::matches::effect::{Effect, EffectId};
use rookery_runtime::matches::event::Event;
use rookery_runtime::matches::refusal;

use super::mail::{self, Absence, Fate};
use super::transfers::WaitingConnection;
use super::zone::{SEATED_ALREADY, TransferVerdict};
use super::{Room, RoomEffect};

impl Room {
    /// The look-up of a name has ended. All waiting mail to that name is addressed to the match that was found, in its
    /// order, or answered with an error.
    pub(crate) fn found(
        &mut self,
        now_ms: u64,
        name: &str,
        found: Result<MatchId, Absence>,
        out: &mut Vec<RoomEffect>,
    ) {
        for effect in self.mail.found(self.game.part(), &self.config.kin, (name, found), out) {
            match found {
                Ok(to) => self.apply(now_ms, Event::Addressed { effect, to }, out),
                Err(absence) => self.fail_mail(effect, absence.fate()),
            }
        }
        self.begin_follow_ups(now_ms, out);
    }

    /// Resolves the pending mail to the match `to`, which no longer exists or never did.
    pub(crate) fn target_gone(&mut self, now_ms: u64, to: MatchId, absence: Absence, out: &mut Vec<RoomEffect>) {
        for (number, effect) in mail::posted_to(self.game.part(), to) {
            match (self.mail).fate_without_target(self.game.part(), (number, effect), absence) {
                Fate::Settled => self.settle_mail(now_ms, effect, out),
                failed => self.fail_mail(effect, failed),
            }
        }
        self.begin_follow_ups(now_ms, out);
    }

    /// Handles a receipt from another match: drops the messages that have arrived, and fails those that never will.
    pub(crate) fn receipt(&mut self, now_ms: u64, from: &NodeLife, receipt: Receipt, out: &mut Vec<RoomEffect>) {
        for (number, effect) in mail::posted_to(self.game.part(), receipt.from) {
            match self.mail.fate_by_receipt(number, &receipt) {
                Some(Fate::Settled) => {
                    if matches!(self.game.part().outbox().get(&effect), Some(Effect::Transfer { .. })) {
                        self.transfers.note_route(receipt.from, from, receipt.epoch);
                    }
                    self.settle_mail(now_ms, effect, out);
                }
                Some(failed) => self.fail_mail(effect, failed),
                None => {}
            }
        }
        self.begin_follow_ups(now_ms, out);
        // Messages that waited for room in the window are sent now.
        self.send_mail(now_ms, false, out);
    }

    fn settle_mail(&mut self, now_ms: u64, effect: EffectId, out: &mut Vec<RoomEffect>) {
        let traveller = self.game.part().outbox().get(&effect).and_then(Effect::traveller);
        self.apply(now_ms, Event::Settled { effect }, out);
        self.run_follow_ups(now_ms, out);
        if let Some(traveller) = traveller {
            self.answer_waiting(now_ms, traveller.player, out);
        }
    }

    /// Fails a message with an error for the match logic. The answer is queued as a follow-up event instead of being applied at once,
    /// because a whole outbox of mail may fail together.
    fn fail_mail(&mut self, effect: EffectId, fate: Fate) {
        let part = self.game.part();
        let traveller = part.outbox().get(&effect).and_then(Effect::traveller);
        let (error, reason) = match fate {
            Fate::Settled => return,
            Fate::Failed(error) => (error.to_owned(), None),
            Fate::Refused(Some(reason)) if traveller.is_some() => (refusal::error(&reason), Some(reason)),
            Fate::Refused(reason) => ("refused".to_owned(), reason),
        };
        if let Some((traveller, reason)) = traveller.zip(reason) {
            self.transfers.note_refusal(traveller.player, reason);
        }
        self.follow_ups.extend(mail::failure_of(part, effect, &error));
    }

    /// Sends the messages that may be sent, once the room is open. With `resend`, those without a receipt are resent too.
    pub(super) fn send_mail(&mut self, now_ms: u64, resend: bool, out: &mut Vec<RoomEffect>) {
        match self.life.is_open() {
            true => self.mail.send(now_ms, &self.game, &self.config.kin, resend, out),
            false => self.mail.postpone(),
        }
    }

    /// Records that the message with this number was sent to a node, so it may have arrived.
    pub(crate) fn mail_routed(&mut self, number: u64) {
        self.mail.routed(number);
    }

    /// Records that one transmission of a message failed, because the target was not on that node. Called at most once per transmission.
    pub(crate) fn not_received(&mut self, number: u64) {
        self.mail.not_received(number);
    }

    /// Resends the mail without a receipt: a connection was broken, or a target was found.
    pub(crate) fn resend_mail(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) {
        if !self.game.part().posted().is_empty() {
            self.send_mail(now_ms, true, out);
        }
    }

    /// Takes a message from another match, and returns a receipt for everything that has arrived from there so far.
    pub(crate) fn take_mail(&mut self, now_ms: u64, from: &NodeLife, message: MailMessage, out: &mut Vec<RoomEffect>) {
        let (sender, is_lossy) = (message.from, message.number == 0);
        if self.life.end().is_none() && (is_lossy || mail::is_next(self.game.part(), &message)) {
            self.receive(now_ms, from, message, out);
            self.run_follow_ups(now_ms, out);
        }
        if is_lossy {
            return;
        }
        self.drowsiness.requested(now_ms);
        out.push(RoomEffect::Receipt {
            to: from.clone(),
            receipt: mail::receipt_for(self.game.part(), sender, self.life.end().is_some(), self.config.epoch),
        });
    }

    fn receive(&mut self, now_ms: u64, node: &NodeLife, message: MailMessage, out: &mut Vec<RoomEffect>) {
        if let Some((refusal, line)) = mail::refusal_of(&self.game, &self.config.kin, &message) {
            self.log.report(now_ms, TroubleKind::MailDropped, line, out);
            self.counts.mail_refused += 1;
            return self.apply(now_ms, refusal, out);
        }
        let part = self.game.part();
        match &message.body {
            // It may take long to end, and the sender may wait for this to end too.
            MailBody::Tell { .. } if part.is_consistent() && part.is_finishing() => {
                self.apply(now_ms, mail::refusal(&message, "the match is ending"), out);
            }
            MailBody::Tell { .. } => self.apply(now_ms, mail::event_of(&self.game, message), out),
            // The sender resends it.
            MailBody::Player(_) if self.is_starting() => {}
            MailBody::Player(traveller) => {
                let (player, from) = (traveller.player, message.from);
                let arrival = self.admit_traveller(node, &message, player);
                match arrival {
                    TransferVerdict::Waits => return,
                    TransferVerdict::Refused => {
                        return self.apply(now_ms, mail::refusal(&message, SEATED_ALREADY), out);
                    }
                    TransferVerdict::OfWorld | TransferVerdict::Claimed => {}
                }
                self.apply(now_ms, mail::event_of(&self.game, message), out);
                let is_seated = self.applied.refused.take().is_none();
                match (&mut self.zone, arrival) {
                    (Some(zone), TransferVerdict::Claimed) => zone.places.use_claim(player, self.game.part()),
                    (Some(zone), _) if is_seated => zone.places.arrive(player, Some(from), self.game.part()),
                    _ => {}
                }
                (self.transfers).expect_connection(now_ms, self.game.part(), player, Some(from));
            }
        }
    }

    /// A player was refused by the target and is back: connections that wait for the player are answered.
    pub(super) fn player_returned(&mut self, now_ms: u64, player: PlayerId, out: &mut Vec<RoomEffect>) {
        self.transfers.expect_connection(now_ms, self.game.part(), player, None);
        self.answer_waiting(now_ms, player, out);
    }

    /// Answers the connection that is waiting for this player's transfer, now that the transfer is settled. By now the player may have come
    /// back, or be in another transfer.
    fn answer_waiting(&mut self, now_ms: u64, player: PlayerId, out: &mut Vec<RoomEffect>) {
        if let Some(WaitingConnection {
            gateway,
            stream,
            request,
        }) = self.transfers.take_waiting(player)
        {
            self.follow(now_ms, &gateway, stream, request, out);
        }
    }

    /// Handles a join from a connection that is following its transferred player: seats it, keeps it waiting, or redirects it. Returns
    /// false if this match does not know where the player is.
    pub(super) fn follow(
        &mut self,
        now_ms: u64,
        gateway: &NodeLife,
        stream: u64,
        request: JoinRequest,
        out: &mut Vec<RoomEffect>,
    ) -> bool {
        let player = request.player;
        let part = self.game.part();
        if let Some(seat) = part.seat_of(player).filter(|_| self.life.end().is_none()) {
            if let Some(index) = self.streams.open(gateway, stream) {
                if let Some(reason) = self.transfers.take_refusal(player) {
                    let req = request.req;
                    self.streams[index].item(Item::Returned { req, reason });
                }
                self.rejoin(now_ms, index, seat, request, out);
            }
            return true;
        }
        if part.transfer_of(player).is_some() {
            let gateway = gateway.clone();
            let waiting = WaitingConnection {
                gateway,
                stream,
                request,
            };
            self.transfers.keep_waiting(waiting);
            return true;
        }
        if let Some(to) = part.forward_of(player) {
            let moved = self.transfers.moved(gateway, request.req, to);
            self.streams.send(gateway, stream, moved);
            return true;
        }
        false
    }

    /// Whether a player is seated in this match, is being transferred, has gone to another match, or is unknown here.
    pub(crate) fn standing_of(&self, player: PlayerId) -> Standing {
        let part = self.game.part();
        if self.life.end().is_none() && part.seat_of(player).is_some() {
            Standing::Seated
        } else if part.transfer_of(player).is_some() {
            Standing::OnTheWay
        } else {
            part.forward_of(player).map_or(Standing::Unknown, Standing::Went)
        }
    }

    /// The next deadline of the room's mail or transfers.
    pub(super) fn post_due_ms(&self) -> Option<u64> {
        self.mail.due_ms().into_iter().chain(self.transfers.due_ms()).min()
    }

    /// Resends mail without a receipt, and marks players as away whose connection has not followed.
    pub(super) fn wake_post(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) {
        if self.mail.due_ms().is_some_and(|due_ms| now_ms >= due_ms) {
            self.send_mail(now_ms, true, out);
        }
        (self.transfers).notify(now_ms, self.game.part(), self.life.is_running(), out);
        while let Some(seat) = self.transfers.take_unclaimed(now_ms, self.game.part()) {
            if self.life.is_running() {
                self.mark_away(now_ms, seat, out);
            }
        }
    }
}

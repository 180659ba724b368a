//! Connects a room to other matches: it applies the events of `mail`, and seats the connections of `transfers`.
//!
//! Pure, as the room is.

#![deny(clippy::disallowed_methods)]

use rookery_protocol::peer::{JoinRequest, MailBody, MailMessage, Receipt, Standing};
use rookery_protocol::trouble::TroubleKind;
use rookery_protocol::{MatchId, NodeLife, PlayerId};
use rookery_runtime::matches::effect::{Effect, EffectId};
use rookery_runtime::matches::event::Event;

use super::mail::{self, Absence, Fate};
use super::transfers::Follower;
use super::{Room, RoomEffect};

impl Room {
    /// The look-up of a name has ended. All waiting mail to that name is addressed to the match that was found, in its
    /// order, or answered with an error.
    pub fn found(&mut self, now_ms: u64, name: &str, found: Result<MatchId, Absence>, out: &mut Vec<RoomEffect>) {
        let Some(waiting) = self.mail.found(self.game.part(), name) else {
            return;
        };
        for effect in waiting {
            match found {
                Ok(to) => self.apply(now_ms, Event::Addressed { effect, to }, out),
                Err(absence) => self.fail_mail(effect, absence.error()),
            }
        }
        self.begin_follow_ups(now_ms, out);
    }

    /// There is no such match any more, or never was.
    pub fn target_gone(&mut self, now_ms: u64, to: MatchId, absence: Absence, out: &mut Vec<RoomEffect>) {
        for (number, effect) in mail::posted_to(self.game.part(), to) {
            match (self.mail).fate_without_target(self.game.part(), (number, effect), absence) {
                Fate::Settled => self.apply(now_ms, Event::Settled { effect }, out),
                Fate::Failed(error) => self.fail_mail(effect, error),
            }
        }
        self.begin_follow_ups(now_ms, out);
    }

    /// Drops the messages that have arrived, and answers those that never will.
    pub fn receipt(&mut self, now_ms: u64, from: &NodeLife, receipt: Receipt, out: &mut Vec<RoomEffect>) {
        for (number, effect) in mail::posted_to(self.game.part(), receipt.from) {
            match self.mail.fate_by_receipt(number, &receipt) {
                Some(Fate::Settled) => {
                    let traveller = self.game.part().outbox().get(&effect).and_then(Effect::traveller);
                    if traveller.is_some() {
                        self.transfers.note_route(receipt.from, from, receipt.epoch);
                    }
                    self.apply(now_ms, Event::Settled { effect }, out);
                    self.run_follow_ups(now_ms, out);
                    if let Some(traveller) = traveller {
                        self.answer_follower(now_ms, traveller.player, out);
                    }
                }
                Some(Fate::Failed(error)) => self.fail_mail(effect, error),
                None => {}
            }
        }
        self.begin_follow_ups(now_ms, out);
        // Messages that waited for room in the window are sent now.
        self.send_mail(now_ms, false, out);
    }

    /// Queues the answer as a follow-up, not as an event at once: if much mail goes nowhere, there are as many answers
    /// as the outbox holds.
    fn fail_mail(&mut self, effect: EffectId, error: &str) {
        (self.follow_ups).extend(mail::failure_of(self.game.part(), effect, error));
    }

    /// Sends the messages that may be sent, once the room is open. With `resend`, those without a receipt are resent too.
    pub(super) fn send_mail(&mut self, now_ms: u64, resend: bool, out: &mut Vec<RoomEffect>) {
        match self.life.is_open() {
            true => self.mail.send(now_ms, self.game.part(), &self.config.kin, resend, out),
            false => self.mail.postpone(),
        }
    }

    /// A message was sent to a node.
    pub fn mail_routed(&mut self, number: u64) {
        self.mail.routed(number);
    }

    /// The target was not on the node to which this message was sent. Called at most once for each sending.
    pub fn not_received(&mut self, number: u64) {
        self.mail.not_received(number);
    }

    /// Resends the mail without a receipt: a connection was broken, or a target was found.
    pub fn resend_mail(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) {
        if !self.game.part().posted().is_empty() {
            self.send_mail(now_ms, true, out);
        }
    }

    /// Takes a message from another match, and returns a receipt for everything that has arrived from there so far.
    pub fn take_mail(&mut self, now_ms: u64, from: &NodeLife, message: MailMessage, out: &mut Vec<RoomEffect>) {
        let sender = message.from;
        if self.life.end().is_none() && mail::is_next(self.game.part(), &message) {
            self.receive(now_ms, message, out);
            self.run_follow_ups(now_ms, out);
        }
        out.push(RoomEffect::Receipt {
            to: from.clone(),
            receipt: mail::receipt_for(self.game.part(), sender, self.life.end().is_some(), self.config.epoch),
        });
    }

    fn receive(&mut self, now_ms: u64, message: MailMessage, out: &mut Vec<RoomEffect>) {
        if let Some((refusal, line)) = mail::refusal_of(&self.game, &self.config.kin, &message) {
            self.log.report(now_ms, TroubleKind::MailDropped, line, out);
            self.counts.mail_refused += 1;
            return self.apply(now_ms, refusal, out);
        }
        match &message.body {
            MailBody::Tell { .. } => self.apply(now_ms, mail::event_of(&self.game, message), out),
            // The sender resends it.
            MailBody::Player(_) if self.is_starting() => {}
            MailBody::Player(traveller) => {
                let (player, from) = (traveller.player, message.from);
                self.apply(now_ms, mail::event_of(&self.game, message), out);
                self.applied.refused = None;
                (self.transfers).expect_connection(now_ms, self.game.part(), player, Some(from));
            }
        }
    }

    /// A player was refused by the target and is back: connections that wait for the player are answered.
    pub(super) fn player_returned(&mut self, now_ms: u64, player: PlayerId, out: &mut Vec<RoomEffect>) {
        self.transfers.expect_connection(now_ms, self.game.part(), player, None);
        self.answer_follower(now_ms, player, out);
    }

    /// A transfer of this player is settled. By now the player may have come back, or be in another transfer.
    fn answer_follower(&mut self, now_ms: u64, player: PlayerId, out: &mut Vec<RoomEffect>) {
        if let Some(Follower {
            gateway,
            stream,
            request,
        }) = self.transfers.take_follower(player)
        {
            self.follow(now_ms, &gateway, stream, request, out);
        }
    }

    /// The connection of a player who was transferred asks where the player is. Returns false if this match does not
    /// know.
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
                self.rejoin(now_ms, index, seat, request, out);
            }
            return true;
        }
        if part.transfer_of(player).is_some() {
            let gateway = gateway.clone();
            let follower = Follower {
                gateway,
                stream,
                request,
            };
            self.transfers.keep_follower(follower);
            return true;
        }
        if let Some(to) = part.forward_of(player) {
            let moved = self.transfers.moved(gateway, request.req, to);
            self.streams.send(gateway, stream, moved);
            return true;
        }
        false
    }

    /// What a player is to this match.
    pub fn standing_of(&self, player: PlayerId) -> Standing {
        let part = self.game.part();
        if self.life.end().is_none() && part.seat_of(player).is_some() {
            Standing::Seated
        } else if part.transfer_of(player).is_some() {
            Standing::OnTheWay
        } else {
            part.forward_of(player).map_or(Standing::Unknown, Standing::Went)
        }
    }

    /// When mail or transfers have something to do.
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

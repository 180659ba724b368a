//! Connects a zone to its world: it seats players by their places, has the writes of `ledger` made, and calls leaves again that have trapped.
//!
//! Pure, as the room is. None of this concerns a match that is no zone.

#![deny(clippy::disallowed_methods)]

use std::sync::Arc;

use rookery_protocol::client::{JoinRole, LeaveReason};
use rookery_protocol::error::Refusal;
use rookery_protocol::peer::admission::{PlaceTicket, needs_place};
use rookery_protocol::peer::{Item, JoinRequest, MailMessage};
use rookery_protocol::trouble::TroubleKind;
use rookery_protocol::{NodeLife, PlayerId};
use rookery_runtime::matches::effect::EffectId;
use rookery_runtime::matches::event::{Amendment, Event};
use rookery_runtime::matches::machine::{GivenUp, LogLevel};
use rookery_store::Title;

use super::config::ZoneRules;
use super::ledger::{Claimed, Ledger, LedgerWrite, Waiter};
use super::{Room, RoomEffect, mail};

/// The reason of a kick that gives up a player's `leave`, which keeps trapping.
pub(super) const ABANDON: &str = "abandon";

/// The reason with which a player loses a seat because they have one in another zone.
const ELSEWHERE: &str = "elsewhere";

/// The pause between two tries of the leaves that have trapped. Each try is undone and logged.
const LEAVE_AGAIN_MS: u64 = 3_000;

/// What a room has if it is a zone.
#[derive(Debug, Default)]
pub(super) struct Zone {
    pub(super) ledger: Ledger,
    leave_again_ms: Option<u64>,
    /// Transfers that get their numbers when their players' arrivals are written.
    unaddressed: Vec<(PlayerId, Event)>,
    /// The guest cannot be rebuilt. The room does nothing more, and the zone is restored from the store.
    is_given_up: bool,
}

/// What a zone does with a transfer that has come.
pub(super) enum Arrival {
    /// From a zone of its world.
    OfWorld,
    /// From outside, with a place.
    Claimed,
    Waits,
}

impl Room {
    /// Takes the effects of a step out that must wait for the store, and adds those that have waited long enough. Every step's effects
    /// pass here.
    pub fn hold(&mut self, now_ms: u64, effects: &mut Vec<RoomEffect>) {
        if self.mail.has_mail(self.game.part()) {
            self.waiting.watch(now_ms);
        }
        let Some(zone) = &mut self.zone else { return };
        zone.ledger.hold(&mut self.game, effects);
        if self.game.part().owed_leaves().next().is_some() {
            zone.leave_again_ms.get_or_insert(now_ms + LEAVE_AGAIN_MS);
            self.waiting.watch(now_ms);
        }
    }

    /// The write of a zone that is due. Its result goes to [`Room::written`].
    pub fn take_write(&mut self, now_ms: u64) -> Option<Arc<LedgerWrite>> {
        let zone = self
            .zone
            .as_mut()
            .filter(|zone| self.life.is_open() && !zone.is_given_up)?;
        let write = (zone.ledger).take_write(now_ms, &mut self.game, &self.config, self.life.end())?;
        self.waiting.watch(now_ms);
        Some(write)
    }

    /// The store has answered a write: with the players whose places the zone has not got, or with none if it does not have the write.
    pub fn written(&mut self, now_ms: u64, lost: Option<&[PlayerId]>) {
        if let Some(zone) = &mut self.zone {
            zone.ledger.written(now_ms, lost);
        }
    }

    /// Follows the settings of the zone's world.
    pub fn follow_world(&mut self, now_ms: u64, rules: ZoneRules, out: &mut Vec<RoomEffect>) {
        self.config.empty_after_ms = rules.empty_after_ms;
        self.grace.follow(&self.game, &self.config);
        let may_become = self.life.is_running() && !self.has_older_copy() && self.game.history().is_some();
        if rules.is_consistent && may_become && !self.game.part().is_consistent() {
            let amendment = Amendment {
                becomes_consistent: true,
                ..Amendment::default()
            };
            self.keep_version(now_ms);
            self.apply(now_ms, Event::Amend(Box::new(amendment)), out);
        }
    }

    /// Whether [`Room::follow_world`] has anything to do.
    pub(crate) fn differs_from(&self, rules: ZoneRules) -> bool {
        rules.empty_after_ms != self.config.empty_after_ms || rules.is_consistent && !self.game.part().is_consistent()
    }

    /// Has the zone's places written anew, and its base.
    pub(super) fn renew_ledger(&mut self, is_certain: bool) {
        if let Some(zone) = &mut self.zone {
            self.game.end_storing();
            zone.ledger.places.renew(self.game.part(), is_certain);
        }
    }

    /// Gives up a consistent zone whose guest cannot be rebuilt, which would end another match. Returns whether the room is given up.
    pub(super) fn give_up_zone(&mut self, out: &mut Vec<RoomEffect>) -> bool {
        let Some(zone) = self.zone.as_mut().filter(|_| self.game.part().is_consistent()) else {
            return false;
        };
        if !zone.is_given_up
            && matches!(
                self.applied.given_up,
                Some(GivenUp::Diverged(_) | GivenUp::NoHistory(_))
            )
        {
            let line = "a failed call could not be undone: the zone is restored from the database".to_owned();
            out.push(RoomEffect::trouble(TroubleKind::SaveFailed, &line));
            let level = LogLevel::Error;
            out.extend([RoomEffect::Log { level, line }, RoomEffect::GiveUp]);
            zone.is_given_up = true;
        }
        zone.is_given_up
    }

    fn needs_place(&self) -> Refusal {
        needs_place(self.game.part().start().name.as_deref().unwrap_or_default())
    }

    /// The refusal of a join that has to pass the entry of the world first.
    pub(super) fn check_ticket(&mut self, request: &JoinRequest) -> Option<Refusal> {
        let (places, part) = (&mut self.zone.as_mut()?.ledger.places, self.game.part());
        let (player, ticket) = (request.player, ticket_of(request));
        let passes = match ticket {
            _ if request.terms.as_ref().is_some_and(|terms| terms.is_aborted) => true,
            _ if part.seat_of(player).is_some() => ticket.is_none() || !places.is_contested(player),
            _ if request.returning.is_some_and(|returning| returning.keeps_seat) => true,
            None => !part.is_consistent() && !self.game.module().manifest().has_gate("enter"),
            Some(PlaceTicket::Unread) => false,
            Some(PlaceTicket::Waived) => !part.is_consistent() && !part.is_finishing(),
            Some(PlaceTicket::Free { .. }) => !places.is_leaving(player, part) && !part.is_finishing(),
        };
        (!passes).then(|| self.needs_place())
    }

    /// Whether a join that has passed the gates may be seated now. If not, it is answered now or when the store has.
    pub(super) fn claim_for_join(&mut self, index: usize, request: &JoinRequest) -> bool {
        let (Some(zone), Some(PlaceTicket::Free { version })) = (&mut self.zone, ticket_of(request)) else {
            return true;
        };
        let (stream, req) = (&self.streams[index], request.req);
        let waiter = Waiter::Join {
            gateway: stream.gateway().clone(),
            stream: stream.number(),
            req,
        };
        let claimed = zone
            .ledger
            .places
            .claim(request.player, Title::Version(version), waiter);
        if claimed == Claimed::No {
            let refusal = self.needs_place();
            self.streams[index].item(Item::Refused { req, refusal });
        }
        claimed == Claimed::Yes
    }

    /// A join was offered to the match logic.
    pub(super) fn note_joined(&mut self, request: &JoinRequest) {
        let Some(zone) = &mut self.zone else { return };
        match ticket_of(request) {
            Some(PlaceTicket::Free { .. }) => zone.ledger.places.use_claim(request.player, self.game.part()),
            _ if request.role == JoinRole::Player => zone.ledger.places.arrive(request.player, None, self.game.part()),
            _ => {}
        }
    }

    /// Decides about the transfer of a player to this match. A refusal is applied.
    pub(super) fn admit_traveller(
        &mut self,
        now_ms: u64,
        (from, message): (&NodeLife, &MailMessage),
        player: PlayerId,
        out: &mut Vec<RoomEffect>,
    ) -> Arrival {
        let (part, world) = (
            self.game.part(),
            message.sender.as_ref().and_then(|sender| sender.world.as_ref()),
        );
        // The event itself refuses a player who has a seat.
        let needs_claim = world != self.config.kin.world.as_ref() && part.seat_of(player).is_none();
        let Some(zone) = self.zone.as_mut().filter(|_| needs_claim) else {
            return Arrival::OfWorld;
        };
        if part.leavers().chain(part.travellers()).any(|held| held == player) {
            self.refuse_second_seat(now_ms, message, out);
            return Arrival::Waits;
        }
        let waiter = Waiter::Mail {
            from: from.clone(),
            message: Box::new(message.clone()),
        };
        match zone.ledger.places.claim(player, Title::SentBy(None), waiter) {
            Claimed::Yes => Arrival::Claimed,
            Claimed::No | Claimed::NotYet => Arrival::Waits,
        }
    }

    fn refuse_second_seat(&mut self, now_ms: u64, message: &MailMessage, out: &mut Vec<RoomEffect>) {
        let refusal = mail::refusal(message, "the player is in this world already");
        self.apply(now_ms, refusal, out);
    }

    /// Notes that a player has lost their seat.
    pub(super) fn note_left(&mut self, player: PlayerId) {
        if let Some(zone) = &mut self.zone {
            let is_traveller =
                matches!(self.applied.record.event, Event::Leave { reason, .. } if reason == LeaveReason::Transferred);
            zone.ledger.places.left(player, self.game.part(), !is_traveller);
        }
    }

    /// Keeps the event that numbers a transfer, if the store lacks the arrival of its player. So the next owner knows that it has a
    /// player whose transfer has no number, and that the place of any other is written.
    pub(super) fn postpone_address(&mut self, effect: EffectId, event: &Event) -> bool {
        let part = self.game.part();
        let Some(zone) = self.zone.as_mut().filter(|_| part.is_consistent()) else {
            return false;
        };
        let player = part
            .outbox()
            .get(&effect)
            .and_then(|effect| Some(effect.traveller()?.player));
        let player = player.filter(|player| zone.ledger.places.is_arriving(*player));
        player
            .map(|player| zone.unaddressed.push((player, event.clone())))
            .is_some()
    }

    /// Gives up the leaves of this player that keep trapping. Returns whether there were any.
    pub(super) fn abandon_leave(&mut self, now_ms: u64, player: PlayerId, out: &mut Vec<RoomEffect>) -> bool {
        let owed = self.game.part().owed_leaves().find(|(_, owed, _)| *owed == player);
        let Some((seat, ..)) = owed else { return false };
        let amendment = Amendment {
            abandons: Some(seat),
            ..Amendment::default()
        };
        self.apply(now_ms, Event::Amend(Box::new(amendment)), out);
        self.run_follow_ups(now_ms, out);
        true
    }

    /// Whether outputs wait for the store.
    pub(crate) fn is_holding(&self) -> bool {
        self.zone.as_ref().is_some_and(|zone| zone.ledger.is_holding())
    }

    /// When [`Room::wake_zone`] or [`Room::take_write`] has something to do.
    pub(super) fn zone_due_ms(&self) -> Option<u64> {
        let Some(zone) = &self.zone else {
            return self.waiting.due_ms();
        };
        let places = &zone.ledger.places;
        let may_address = zone.unaddressed.iter().any(|(player, _)| !places.is_arriving(*player));
        let due = [
            self.waiting.due_ms(),
            zone.ledger.due_ms(&self.game, &self.config),
            places.due_ms(),
            zone.leave_again_ms,
            may_address.then_some(0),
        ];
        due.into_iter().flatten().min().filter(|_| !zone.is_given_up)
    }

    /// Answers those who have waited for places, removes players who are elsewhere, and calls leaves again.
    pub(super) fn wake_zone(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) {
        let writing_since_ms = self.zone.as_ref().and_then(|zone| zone.ledger.unconfirmed_since_ms());
        if let Some(why) = self.waiting.look(now_ms, self.game.part(), writing_since_ms) {
            self.log.warn(now_ms, why.to_string(), out);
        }
        if writing_since_ms.is_some() {
            self.waiting.watch(now_ms);
        }
        let Some(zone) = &mut self.zone else { return };
        let (part, places) = (self.game.part(), &mut zone.ledger.places);
        let addressed = zone
            .unaddressed
            .extract_if(.., |(player, _)| !places.is_arriving(*player));
        self.follow_ups.extend(addressed.map(|(_, event)| event));
        if zone.leave_again_ms.take_if(|at_ms| now_ms >= *at_ms).is_some() {
            (self.follow_ups).extend(
                part.owed_leaves()
                    .map(|(seat, _, reason)| Event::Leave { seat, reason }),
            );
        }
        let seats = places
            .wake(now_ms, part)
            .into_iter()
            .filter_map(|player| part.seat_of(player));
        self.follow_ups.extend(seats.map(|seat| Event::Kick {
            seat,
            reason: ELSEWHERE.into(),
        }));
        for (waiter, is_got) in places.take_answered() {
            match waiter {
                // The gateway asks again if its client still wants the seat.
                Waiter::Join { gateway, stream, req } => {
                    let item = match is_got {
                        true => Item::Contested { req, held: 0 },
                        false => Item::Refused {
                            req,
                            refusal: self.needs_place(),
                        },
                    };
                    self.streams.send(&gateway, stream, item);
                }
                Waiter::Mail { from, message } => {
                    if !is_got && self.life.end().is_none() && mail::is_next(self.game.part(), &message) {
                        self.refuse_second_seat(now_ms, &message, out);
                    }
                    self.take_mail(now_ms, &from, *message, out);
                }
            }
        }
    }
}

fn ticket_of(request: &JoinRequest) -> Option<PlaceTicket> {
    request.terms.as_ref()?.place
}

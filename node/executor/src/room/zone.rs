//! Connects a zone to its world: seats players once the database assigns them to the zone, and retries `leave` calls that trapped.
//!
//! Pure, as the room is. None of this applies to a match that is not a zone.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeSet;
use std::time::Duration;

use rookery_protocol::client::JoinRole;
use rookery_protocol::error::Refusal;
use rookery_protocol::peer::admission::{PlaceTicket, needs_place};
use rookery_protocol::peer::{Item, JoinRequest, MailBody, MailMessage};
use rookery_protocol::trouble::TroubleKind;
use rookery_protocol::{NodeLife, PlayerId, Seat};
use rookery_runtime::matches::effect::EffectId;
use rookery_runtime::matches::event::{Amendment, Event};
use rookery_runtime::matches::machine::{GivenUp, LogLevel};
use rookery_store::Title;

use super::config::ZoneRules;
use super::write_log::{Claimed, Places, Waiter, WriteLog};
use super::{Room, RoomEffect, mail};

/// The kick reason that makes a zone stop retrying a player's `leave` call that keeps trapping.
pub(super) const ABANDON: &str = "abandon";

/// The reason with which a player loses a seat because they have one in another zone.
const ELSEWHERE: &str = "elsewhere";

/// The refusal reason for a transfer from outside the world whose player is already in the world.
pub(super) const SEATED_ALREADY: &str = "the player is in this world already";

/// The delay after a `leave` call has trapped, before the next pending one is retried. Each failed try is undone and logged.
const LEAVE_AGAIN_MS: u64 = 1_000;

/// The most transfers from outside the world that are remembered as awaiting a second claim. All are forgotten when there are more.
const DOUBTED_MAX: usize = 1_024;

/// The extra state of a room whose match is a zone.
#[derive(Debug, Default)]
pub(super) struct Zone {
    pub(super) places: Places,
    leave_again_ms: Option<u64>,
    /// The seat whose trapped `leave` call was retried last. Seats are retried in round-robin order.
    left_again: Seat,
    /// Postponed `Addressed` events: transfers that get their mail numbers only once their players' arrivals are in the database, and the
    /// mail queued behind them.
    unaddressed: Vec<(Option<PlayerId>, Event)>,
    /// Players transferring in from outside the world whose first claim failed. They get a second try, because the zone that they just left
    /// may not have freed them yet.
    doubted: BTreeSet<PlayerId>,
    /// Whether the guest cannot be rebuilt. The room then does nothing more, and the zone is restored from the database.
    is_given_up: bool,
}

impl Zone {
    pub(super) fn is_given_up(&self) -> bool {
        self.is_given_up
    }

    /// Whether the rows that say which players the zone holds are up to date.
    pub(super) fn is_settled(&self, part: &rookery_runtime::matches::part::HostPart) -> bool {
        !self.is_given_up && self.places.is_settled(part)
    }

    fn may_address(&self) -> bool {
        let mut players = self.unaddressed.iter().filter_map(|(player, _)| *player);
        !self.unaddressed.is_empty() && !players.any(|player| self.places.is_arriving(player))
    }
}

/// How a zone handles an incoming transfer.
pub(super) enum TransferVerdict {
    /// Admit the player without a claim: they come from a zone of the same world, or back from the match to which this zone sent them.
    OfWorld,
    /// Admit the player: they come from outside the world, and this zone has claimed them in the database.
    Claimed,
    Waits,
    /// Refuse the player: they come from outside the world, but the database already assigns them to a zone in it.
    Refused,
}

impl Room {
    /// Schedules the next try of a `leave` call that has trapped, after a step.
    pub(super) fn watch_leaves(&mut self, now_ms: u64) {
        let Some(zone) = &mut self.zone else { return };
        let part = self.game.part();
        if part.owed_leaves().next().is_some() {
            self.waiting.watch(now_ms);
        }
        if self.follow_ups.is_empty() && part.owed_leaves().any(|(_, _, again)| again.is_some()) {
            let has_worked = zone.left_again > 0 && part.owed_leaves().all(|(seat, ..)| seat != zone.left_again);
            (zone.leave_again_ms).get_or_insert(now_ms + if has_worked { 1 } else { LEAVE_AGAIN_MS });
        }
    }

    /// Applies the current settings of the zone's world.
    pub(crate) fn follow_world(&mut self, rules: ZoneRules) {
        (self.config.empty_after_ms, self.config.may_stay_empty) = (rules.empty_after_ms, rules.may_stay_empty);
        self.grace.follow(&self.game, &self.config);
    }

    /// Whether [`Room::follow_world`] has anything to do.
    pub(crate) fn differs_from(&self, rules: ZoneRules) -> bool {
        (rules.empty_after_ms, rules.may_stay_empty) != (self.config.empty_after_ms, self.config.may_stay_empty)
    }

    /// Makes a zone that an earlier release has started hold its players as every other one does.
    pub(super) fn make_consistent(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) {
        if self.zone.is_some() && self.life.is_running() && !self.game.part().is_consistent() {
            let amendment = Amendment {
                becomes_consistent: true,
                ..Amendment::default()
            };
            self.apply(now_ms, Event::Amend(Box::new(amendment)), out);
        }
    }

    /// Schedules a rewrite of the rows that assign players to a zone.
    pub(super) fn renew_places(&mut self, is_certain: bool) {
        if let Some(zone) = &mut self.zone {
            zone.places.renew(self.game.part(), is_certain);
        }
    }

    /// Gives up a zone whose memory cannot be captured or rebuilt any more, since its journal would end here. Returns whether the
    /// room is given up.
    pub(super) fn give_up_zone(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) -> bool {
        let Some(zone) = self.zone.as_mut().filter(|_| self.game.module().captures().is_ok()) else {
            return false;
        };
        let has_diverged = matches!(self.applied.given_up, Some(GivenUp::Diverged(_)));
        if !zone.is_given_up && (has_diverged || self.game.history().is_none()) {
            zone.is_given_up = true;
            let line = "its memory cannot be captured or rebuilt: the zone is restored from the database".to_owned();
            out.push(RoomEffect::trouble(TroubleKind::SaveFailed, &line));
            let level = LogLevel::Error;
            out.extend([RoomEffect::Log { level, line }, RoomEffect::GiveUp]);
            self.throttle(now_ms, Duration::from_secs(60));
            return true;
        }
        zone.is_given_up
    }

    fn needs_place(&self) -> Refusal {
        needs_place(self.game.part().start().name.as_deref().unwrap_or_default())
    }

    /// Returns a refusal if a join to this zone must first go through the world's entry, which checks where the player is.
    pub(super) fn check_ticket(&mut self, request: &JoinRequest) -> Option<Refusal> {
        let (places, part) = (&mut self.zone.as_mut()?.places, self.game.part());
        let player = request.player;
        let passes = match request.terms.place {
            _ if request.terms.is_aborted => true,
            _ if part.seat_of(player).is_some() => !places.is_contested(player),
            _ if request.returning.is_some_and(|returning| returning.keeps_seat) => true,
            PlaceTicket::Unread | PlaceTicket::Waived => false,
            PlaceTicket::Free { .. } => !places.is_leaving(player, part) && !part.is_finishing(),
        };
        (!passes).then(|| self.needs_place())
    }

    /// Whether a join that has passed the gates may be seated now. If not, it is either refused at once, or answered when the database has
    /// replied to the zone's claim on the player.
    pub(super) fn claim_for_join(&mut self, index: usize, request: &JoinRequest) -> bool {
        let (Some(zone), PlaceTicket::Free { version }) = (&mut self.zone, request.terms.place) else {
            return true;
        };
        let (stream, req) = (&self.streams[index], request.req);
        let waiter = Waiter::Join {
            gateway: stream.gateway().clone(),
            stream: stream.number(),
            req,
        };
        let claimed = zone.places.claim(request.player, Title::Version(version), waiter);
        if claimed == Claimed::No {
            let refusal = self.needs_place();
            self.streams[index].item(Item::Refused { req, refusal });
        }
        claimed == Claimed::Yes
    }

    /// Updates the zone's record of which players it holds, after a join was offered to the match logic.
    pub(super) fn note_joined(&mut self, request: &JoinRequest) {
        let Some(zone) = &mut self.zone else { return };
        match request.terms.place {
            PlaceTicket::Free { .. } => zone.places.use_claim(request.player, self.game.part()),
            _ if request.role == JoinRole::Player => zone.places.arrive(request.player, None, self.game.part()),
            _ => {}
        }
    }

    /// Decides about the transfer of a player to this match.
    pub(super) fn admit_traveller(
        &mut self,
        from: &NodeLife,
        message: &MailMessage,
        player: PlayerId,
    ) -> TransferVerdict {
        let (part, world) = (
            self.game.part(),
            message.sender.as_ref().and_then(|sender| sender.world.as_ref()),
        );
        // The event itself refuses a player who has a seat.
        let needs_claim = world != self.config.kin.world.as_ref() && part.seat_of(player).is_none();
        let Some(zone) = self.zone.as_mut().filter(|_| needs_claim) else {
            return TransferVerdict::OfWorld;
        };
        if let Some(transfer) = part.transfer_of(player) {
            let is_back = (part.posted().values()).any(|posted| (posted.effect, posted.to) == (transfer, message.from));
            return if is_back {
                TransferVerdict::OfWorld
            } else {
                TransferVerdict::Waits
            };
        }
        // That may take long, and the sender's other mail would wait behind this.
        if part.owed_leaves().any(|(_, owed, _)| owed == player) {
            return TransferVerdict::Refused;
        }
        if part.leavers().chain(part.travellers()).any(|held| held == player) {
            return TransferVerdict::Waits;
        }
        let waiter = Waiter::Mail {
            from: from.clone(),
            message: Box::new(message.clone()),
        };
        match zone.places.claim(player, Title::SentBy(None), waiter) {
            Claimed::Yes => {
                zone.doubted.remove(&player);
                TransferVerdict::Claimed
            }
            Claimed::No | Claimed::NotYet => TransferVerdict::Waits,
        }
    }

    /// Handles a failed claim for a player who is transferring in from outside the world. The transfer is refused on the second failure.
    fn doubt_traveller(&mut self, now_ms: u64, from: &NodeLife, message: MailMessage, out: &mut Vec<RoomEffect>) {
        let (Some(zone), MailBody::Player(traveller)) = (&mut self.zone, &message.body) else {
            return;
        };
        if !zone.doubted.remove(&traveller.player) {
            if zone.doubted.len() >= DOUBTED_MAX {
                zone.doubted.clear();
            }
            zone.doubted.insert(traveller.player);
            return;
        }
        if self.life.end().is_none() && mail::is_next(self.game.part(), &message) {
            self.apply(now_ms, mail::refusal(&message, SEATED_ALREADY), out);
        }
        self.take_mail(now_ms, from, message, out);
    }

    /// Notes that a player has lost their seat.
    pub(super) fn note_left(&mut self, player: PlayerId) {
        let (Some(zone), part) = (&mut self.zone, self.game.part()) else {
            return;
        };
        let target = part
            .transfer_of(player)
            .and_then(|effect| part.outbox()[&effect].mail_target());
        let world = target.and_then(|target| Some(target.split_once('/')?.0));
        zone.places
            .left(player, part, world != self.config.kin.world.as_deref());
    }

    /// Frees all players of a consistent zone that has ended, so that they can enter other zones. The match's row stays live until its last
    /// mail has arrived.
    pub(super) fn note_ended(&mut self) {
        let part = self.game.part();
        if let Some(zone) = self.zone.as_mut().filter(|_| part.have_all_left()) {
            let players = part.seats().filter_map(|(_, seated)| seated.player);
            players.for_each(|player| zone.places.left(player, part, true));
        }
    }

    /// Postpones the `Addressed` event that numbers a transfer while the database lacks that player's arrival, and those of later mail too.
    /// Returns whether it was postponed. So a next owner knows that it still has any player whose transfer is unnumbered, and that every
    /// other player's arrival is written.
    pub(super) fn postpone_address(&mut self, effect: EffectId, event: &Event) -> bool {
        let part = self.game.part();
        let Some(zone) = self.zone.as_mut() else {
            return false;
        };
        let player = part
            .outbox()
            .get(&effect)
            .and_then(|effect| Some(effect.traveller()?.player));
        let player = player.filter(|player| zone.places.is_arriving(*player));
        let waits = player.is_some() || !zone.unaddressed.is_empty();
        zone.unaddressed.extend(waits.then(|| (player, event.clone())));
        waits
    }

    /// Stops retrying this player's `leave` calls that keep trapping. Returns whether there were any.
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

    /// When [`Room::wake_zone`] has something to do.
    pub(super) fn zone_due_ms(&self) -> Option<u64> {
        let Some(zone) = &self.zone else {
            return self.waiting.due_ms();
        };
        let due = [
            self.waiting.due_ms(),
            zone.places.due_ms(),
            zone.leave_again_ms,
            zone.may_address().then_some(0),
        ];
        due.into_iter().flatten().min().filter(|_| !zone.is_given_up)
    }

    /// Runs a zone's due work: answers joins and transfers whose claims are decided, removes players who belong to another zone, and
    /// retries trapped `leave` calls.
    pub(super) fn wake_zone(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) {
        let write_log = self.write_log.as_deref().filter(|_| self.zone.is_some());
        let writing_since_ms = write_log.and_then(WriteLog::unconfirmed_since_ms);
        if let Some(why) = self.waiting.look(now_ms, self.game.part(), writing_since_ms) {
            self.log.warn(now_ms, why.to_string(), out);
        }
        if writing_since_ms.is_some() {
            self.waiting.watch(now_ms);
        }
        let Some(zone) = &mut self.zone else { return };
        if zone.may_address() {
            self.follow_ups
                .extend(zone.unaddressed.drain(..).map(|(_, event)| event));
        }
        let (part, places) = (self.game.part(), &mut zone.places);
        if zone.leave_again_ms.take_if(|at_ms| now_ms >= *at_ms).is_some() {
            let owed = part.owed_leaves().filter_map(|(seat, _, again)| Some((seat, again?)));
            if let Some((seat, again)) = owed.min_by_key(|(seat, _)| (*seat <= zone.left_again, *seat)) {
                zone.left_again = seat;
                self.follow_ups.push_back(again);
            }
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
                Waiter::Mail { from, message } if is_got => self.take_mail(now_ms, &from, *message, out),
                Waiter::Mail { from, message } => self.doubt_traveller(now_ms, &from, *message, out),
            }
        }
    }
}

//! Who pays for a failed call. The player who caused it does, by a pause or with their seat, unless everybody's calls fail.
//!
//! Pure, as the room is. The debts are no part of the match: they only decide on further events, and a next owner or version begins without
//! them. Invariants: one player's failures do not end a match that has another player; nobody is removed while an upgrade may be at fault.
//! A copy on a node of 0.3.0 counts every failure, so with such a copy only the pauses protect the match.

#![deny(clippy::disallowed_methods)]

mod causes;
mod debts;

use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::UpgradeState;
use rookery_protocol::{PlayerId, Seat};
use rookery_runtime::matches::event::{Amendment, Event};

use self::causes::Causes;
use self::debts::{Debt, Debts};
use super::{Room, RoomEffect};

/// The reason with which a player is removed.
const REMOVED: &str = "failing_inputs";

#[derive(Debug, Default)]
pub(super) struct Blame {
    causes: Causes,
    debts: Debts,
}

impl Room {
    /// Charges the last event to its player, if its call failed. Returns whether the failure is to be taken off the match's own count.
    pub(super) fn assign_blame(&mut self, now_ms: u64, leaver: Option<PlayerId>, out: &mut Vec<RoomEffect>) -> bool {
        let (applied, part) = (&self.applied, self.game.part());
        let Some(player) = (self.blame.causes.note(applied, part, leaver)).filter(|_| self.game.is_running()) else {
            return false;
        };
        let traps_max = part.start().limits.traps_max;
        let Some(debt) = self.blame.debts.charge(now_ms, player, applied.cost, traps_max) else {
            return false;
        };
        let (event, failures) = (&applied.record.event, debt.failures);
        debt.is_for_connecting |= matches!(
            event,
            Event::Resync { .. } | Event::Rejoin { .. } | Event::Signal { .. }
        );
        // An answer with an error may be the database's fault.
        let is_of_input = event.input().is_some() || matches!(event, Event::Answer { outcome: Ok(_), .. });
        if let Some(pause_ms) = self.slowed_for_ms(now_ms, player) {
            let seat = part.seat_of(player);
            let penalty = match seat.filter(|_| is_of_input && failures > 1 && self.may_remove(now_ms, player)) {
                Some(seat) => {
                    let reason = REMOVED.into();
                    self.follow_ups.push_back(Event::Kick { seat, reason });
                    self.blame.debts.shut_out(now_ms, player);
                    self.counts.players_removed += 1;
                    "is removed".to_owned()
                }
                None => {
                    self.counts.players_slowed += 1;
                    format!("is slowed down for {pause_ms} ms")
                }
            };
            let who = seat.map_or("a player without a seat".to_owned(), |seat| format!("seat {seat}"));
            self.warn(
                now_ms,
                format!("{who} {penalty}: {failures} of their calls have failed"),
                out,
            );
        }
        !self.has_copy_before_0_4 && !self.is_like_everybody(now_ms, player, |_| true)
    }

    pub(super) fn excuse_failure(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) {
        let amendment = Amendment {
            excuses_failure: true,
            ..Amendment::default()
        };
        self.amend_failure(now_ms, amendment, out);
    }

    /// Whether the match logic gets no inputs of this seat for now.
    pub(super) fn is_slowed(&self, now_ms: u64, seat: Seat) -> bool {
        !self.blame.debts.is_empty()
            && (self.game.part().seat(seat))
                .and_then(|seated| self.slowed_for_ms(now_ms, seated.player?))
                .is_some()
    }

    /// The refusal of a join whose player has to wait. Bad inputs alone keep nobody from the seat that they have.
    pub(super) fn slowed_join(&self, now_ms: u64, player: PlayerId) -> Option<Refusal> {
        let pause_ms = self.slowed_for_ms(now_ms, player)?;
        let waits =
            self.blame.debts.of(now_ms, player)?.is_for_connecting || self.game.part().seat_of(player).is_none();
        let message = "the match logic has failed too often on this player's joins or inputs";
        waits.then(|| Refusal::new(ErrorCode::RateLimited, message).with("retry_ms", pause_ms))
    }

    fn slowed_for_ms(&self, now_ms: u64, player: PlayerId) -> Option<u64> {
        let pause_ms = self.blame.debts.of(now_ms, player)?.pause_ms(now_ms);
        (pause_ms > 0 && !self.is_like_everybody(now_ms, player, |debt| debt.was_slowed)).then_some(pause_ms)
    }

    /// Whether this player has a seat, and all others have such a debt.
    fn is_like_everybody(&self, now_ms: u64, player: PlayerId, is_such: impl Fn(&Debt) -> bool) -> bool {
        self.game.part().seat_of(player).is_some()
            && (self.others_debts(now_ms, player)).all(|debt| debt.is_some_and(&is_such))
    }

    /// Whether the manifest asks for it, and neither an upgrade nor the failures of the others point to the module.
    fn may_remove(&self, now_ms: u64, player: PlayerId) -> bool {
        let upgrade = self.upgraded.as_ref().map(|upgraded| &upgraded.last.state);
        self.game.module().manifest().removes_failing_players()
            && !matches!(upgrade, Some(UpgradeState::Watched | UpgradeState::Stuck))
            && 2 * self.others_debts(now_ms, player).flatten().count() < self.others_debts(now_ms, player).count()
    }

    /// The debt of each other person who has a seat or a reservation.
    fn others_debts(&self, now_ms: u64, player: PlayerId) -> impl Iterator<Item = Option<&Debt>> {
        let part = self.game.part();
        (part.seats().filter_map(|(_, seated)| seated.player))
            .chain(part.reservations().iter().map(|invitee| invitee.player))
            .filter(move |other| *other != player)
            .map(move |other| self.blame.debts.of(now_ms, other))
    }
}

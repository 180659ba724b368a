//! Who pays for a failed call. The player who caused it does, by a pause or with their seat, unless everybody's calls fail.
//!
//! Pure, as the room is. The debts are no part of the match: they only decide on further events, and a next owner or version begins without
//! them. Invariants: one player's failures do not end a match that has another player; nobody is removed while an upgrade may be at fault.
//! A copy on a node of 0.3.0 counts every failure, so with such a copy only the pauses protect the match.

#![deny(clippy::disallowed_methods)]

mod causes;
mod debts;

use rookery_protocol::client::Role;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::UpgradeState;
use rookery_protocol::{PlayerId, Seat};
use rookery_runtime::matches::event::{Amendment, Event};

use self::causes::Causes;
pub(super) use self::causes::actor_of;
use self::debts::{Debt, Debts};
use super::{INPUT_SLOWED, Room, RoomEffect};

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
        // A pause would keep from the watch the failures that it counts.
        if matches!(self.upgrade_state(), Some(UpgradeState::Watched)) {
            return false;
        }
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
        waits.then(|| {
            Refusal::new(ErrorCode::RateLimited, message)
                .with("retry_ms", pause_ms)
                .with("reason", INPUT_SLOWED)
        })
    }

    fn slowed_for_ms(&self, now_ms: u64, player: PlayerId) -> Option<u64> {
        let pause_ms = self.blame.debts.of(now_ms, player)?.pause_ms(now_ms);
        (pause_ms > 0 && !self.is_like_everybody(now_ms, player, |debt| debt.was_slowed)).then_some(pause_ms)
    }

    /// Whether this player has a seat, and all other players have such a debt. One who plays alone must also have the match to themselves.
    fn is_like_everybody(&self, now_ms: u64, player: PlayerId, is_such: impl Fn(&Debt) -> bool) -> bool {
        let (part, manifest) = (self.game.part(), self.game.module().manifest());
        let playing = part.seats().filter(|(_, seated)| seated.role == Role::Player);
        let mut others = (playing.filter_map(|(_, seated)| seated.player))
            .chain(part.reservations().iter().map(|invitee| invitee.player))
            .filter(|other| *other != player)
            .peekable();
        let is_shared = part.human_count() > 1
            || manifest.empty_ms().is_some()
            || manifest.comes_back() && !part.lapsed().is_empty();
        part.seat_of(player).is_some()
            && (others.peek().is_some() || !is_shared)
            && others.all(|other| self.blame.debts.of(now_ms, other).is_some_and(&is_such))
    }

    /// Whether the manifest asks for it, and neither a failed rollback nor the failures of the other connected players point to the module.
    fn may_remove(&self, now_ms: u64, player: PlayerId) -> bool {
        let (failing, healthy): (Vec<_>, Vec<_>) = (self.game.part().seats())
            .filter(|(_, seated)| seated.role == Role::Player && seated.away_since_ms.is_none())
            .filter_map(|(_, seated)| seated.player.filter(|other| *other != player))
            .partition(|other| self.blame.debts.of(now_ms, *other).is_some());
        self.game.module().manifest().removes_failing_players()
            && !matches!(self.upgrade_state(), Some(UpgradeState::Stuck))
            && failing.len() < healthy.len()
    }

    fn upgrade_state(&self) -> Option<&UpgradeState> {
        self.upgraded.as_ref().map(|upgraded| &upgraded.last.state)
    }
}

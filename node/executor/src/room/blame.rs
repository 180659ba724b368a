//! Charges a failed guest call to the player who caused it, by pausing their inputs or removing them, unless every player's calls fail.
//!
//! Pure. The failure records (debts) are not part of the match's state. They only decide on further events, and a new owner or version
//! starts without them. Invariants: one player's failures do not end a match that has another player; nobody is removed while an upgrade
//! may be at fault.

#![deny(clippy::disallowed_methods)]

mod causes;
mod debts;

use rookery_protocol::client::Role;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::UpgradeState;
use rookery_protocol::{PlayerId, Seat};
use rookery_runtime::matches::event::Event;
use rookery_runtime::matches::machine::{Applied, Match};

use self::causes::Causes;
pub(super) use self::causes::actor_of;
use self::debts::{Debt, Debts};
use super::inputs::INPUT_SLOWED;

/// The kick reason for a player who is removed because their calls keep failing.
const REMOVED: &str = "failing_inputs";

#[derive(Debug, Default)]
pub(super) struct Blame {
    causes: Causes,
    debts: Debts,
}

/// A failed call that was charged to a player.
pub(super) struct Charge {
    /// Whether the failure should be removed from the match's own failure count, since this player alone is to blame.
    pub(super) is_excused: bool,
    pub(super) penalty: Option<Penalty>,
}

/// The penalty for a player whose calls keep failing: they are removed by the event in `kick`, or else slowed down.
pub(super) struct Penalty {
    pub(super) kick: Option<Event>,
    /// The line that describes the penalty in the match's log.
    pub(super) line: String,
}

impl Blame {
    /// Records an event and, if its call failed, charges it to the player who caused it. `leaver` is the player whose seat the event freed.
    pub(super) fn assign(
        &mut self,
        now_ms: u64,
        game: &Match,
        applied: &Applied,
        leaver: Option<PlayerId>,
        upgrade: Option<&UpgradeState>,
    ) -> Option<Charge> {
        let part = game.part();
        let player = self.causes.note(applied, part, leaver).filter(|_| game.is_running())?;
        // A pause would keep from the watch the failures that it counts.
        if matches!(upgrade, Some(UpgradeState::Watched)) {
            return None;
        }
        let debt = (self.debts).charge(now_ms, player, applied.cost, part.start().limits.traps_max)?;
        let (event, failures) = (&applied.record.event, debt.failures);
        debt.is_for_connecting |= matches!(
            event,
            Event::Resync { .. } | Event::Rejoin { .. } | Event::Signal { .. }
        );
        // An answer with an error may be the database's fault.
        let is_of_input = event.input().is_some() || matches!(event, Event::Answer { outcome: Ok(_), .. });
        let is_removable = is_of_input && failures > 1 && !matches!(upgrade, Some(UpgradeState::Stuck));
        let penalty = self.slowed_for_ms(now_ms, game, player).map(|pause_ms| {
            let seat = part.seat_of(player);
            let (kick, what) = match seat.filter(|_| is_removable && self.may_remove(now_ms, game, player)) {
                Some(seat) => {
                    self.debts.shut_out(now_ms, player);
                    let reason = REMOVED.into();
                    (Some(Event::Kick { seat, reason }), "is removed".to_owned())
                }
                None => (None, format!("is slowed down for {pause_ms} ms")),
            };
            let who = seat.map_or("a player without a seat".to_owned(), |seat| format!("seat {seat}"));
            let line = format!("{who} {what}: {failures} of their calls have failed");
            Penalty { kick, line }
        });
        let is_excused = !self.is_like_everybody(now_ms, game, player, |_| true);
        Some(Charge { is_excused, penalty })
    }

    /// Whether this seat's inputs are currently withheld from the match logic, because its player's calls keep failing.
    pub(super) fn is_slowed(&self, now_ms: u64, game: &Match, seat: Seat) -> bool {
        !self.debts.is_empty()
            && (game.part().seat(seat))
                .and_then(|seated| self.slowed_for_ms(now_ms, game, seated.player?))
                .is_some()
    }

    /// The refusal for a join, if its player is paused because their calls keep failing. Failed inputs alone do not keep a player from
    /// rejoining a seat that they still have.
    pub(super) fn slowed_join(&self, now_ms: u64, game: &Match, player: PlayerId) -> Option<Refusal> {
        let pause_ms = self.slowed_for_ms(now_ms, game, player)?;
        let waits = self.debts.of(now_ms, player)?.is_for_connecting || game.part().seat_of(player).is_none();
        let message = "the match logic has failed too often on this player's joins or inputs";
        waits.then(|| {
            Refusal::new(ErrorCode::RateLimited, message)
                .with("retry_ms", pause_ms)
                .with("reason", INPUT_SLOWED)
        })
    }

    fn slowed_for_ms(&self, now_ms: u64, game: &Match, player: PlayerId) -> Option<u64> {
        let pause_ms = self.debts.of(now_ms, player)?.pause_ms(now_ms);
        (pause_ms > 0 && !self.is_like_everybody(now_ms, game, player, |debt| debt.was_slowed)).then_some(pause_ms)
    }

    /// Whether this player has a seat, and every other player has a failure record that satisfies `is_such`. If there is no other player,
    /// the match must also not be shared with anyone else.
    fn is_like_everybody(&self, now_ms: u64, game: &Match, player: PlayerId, is_such: impl Fn(&Debt) -> bool) -> bool {
        let (part, manifest) = (game.part(), game.module().manifest());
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
            && others.all(|other| self.debts.of(now_ms, other).is_some_and(&is_such))
    }

    /// Whether a player whose calls keep failing may be removed. The manifest must ask for that, and most of the other connected players
    /// must have no failures, since otherwise the module is probably at fault.
    fn may_remove(&self, now_ms: u64, game: &Match, player: PlayerId) -> bool {
        let (failing, healthy): (Vec<_>, Vec<_>) = (game.part().seats())
            .filter(|(_, seated)| seated.role == Role::Player && seated.away_since_ms.is_none())
            .filter_map(|(_, seated)| seated.player.filter(|other| *other != player))
            .partition(|other| self.debts.of(now_ms, *other).is_some());
        game.module().manifest().removes_failing_players() && failing.len() < healthy.len()
    }
}

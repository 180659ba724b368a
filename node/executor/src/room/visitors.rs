//! Says which log lines are a visitor's: a spectator's, or those of a player who got no seat. The match's record does not name
//! visitors, so an erasure finds their lines by this mark.

#![deny(clippy::disallowed_methods)]

use rookery_protocol::PlayerId;
use rookery_protocol::client::Role;
use rookery_runtime::matches::event::Outcome;

use super::blame::actor_of;
use super::{Room, RoomEffect};

impl Room {
    /// Marks the last event's lines and its failure, which are among the effects from `first` on, if the event was a visitor's.
    /// `leaver` is the spectator whose seat it has freed.
    pub(super) fn mark_visitors_lines(&self, first: usize, leaver: Option<PlayerId>, out: &mut Vec<RoomEffect>) {
        let is_line = |effect: &RoomEffect| {
            matches!(
                effect,
                RoomEffect::Log { .. } | RoomEffect::Failure(_) | RoomEffect::Trouble(_)
            )
        };
        if out[first..].iter().any(is_line)
            && let Some(visitor) = leaver.or_else(|| self.visitor())
        {
            out.insert(first, RoomEffect::LogFor(Some(visitor)));
            out.push(RoomEffect::LogFor(None));
        }
    }

    fn visitor(&self) -> Option<PlayerId> {
        let record = &self.applied.record;
        if let Some((player, _, role)) = record.event.joiner() {
            return (role == Role::Spectator || record.outcome != Outcome::Applied).then_some(player);
        }
        let part = self.game.part();
        let sender = part.seat(part.seat_of(actor_of(&record.event, part)?)?)?;
        sender.player.filter(|_| sender.role == Role::Spectator)
    }
}

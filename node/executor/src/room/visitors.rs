//! Says which log lines are a visitor's: a spectator's, or those of a player who got no seat. The match's record does not name
//! visitors, so an erasure finds their lines by this mark.

#![deny(clippy::disallowed_methods)]

use rookery_protocol::PlayerId;
use rookery_protocol::client::Role;
use rookery_runtime::matches::event::Outcome;

use super::{Room, RoomEffect};

impl Room {
    /// Marks the last event's lines and its failure, which are among the effects from `first` on, if the event was a visitor's.
    pub(super) fn mark_visitors_lines(&self, first: usize, out: &mut Vec<RoomEffect>) {
        let is_line = |effect: &RoomEffect| matches!(effect, RoomEffect::Log { .. } | RoomEffect::Failure(_));
        if out[first..].iter().any(is_line)
            && let Some(visitor) = self.visitor()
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
        let sender = self.game.part().seat(record.event.input()?.0)?;
        sender.player.filter(|_| sender.role == Role::Spectator)
    }
}

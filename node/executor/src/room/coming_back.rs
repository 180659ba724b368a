//! Gives a returning player their team and previous seat, and lists the match's seats for the node's seat index.
//!
//! Pure, as the room is. Invariant: all that the match logic learns of it is in the event of the join.

#![deny(clippy::disallowed_methods)]

use rookery_protocol::PlayerId;
use rookery_protocol::client::Role;
use rookery_protocol::peer::JoinRequest;
use rookery_protocol::peer::seats::{Hold, Via};
use rookery_runtime::matches::event::Occupant;
use rookery_runtime::matches::part::{Admission, Lapsed};

use super::Room;

/// A game that keeps seats for longer is played in several matches at once, such as chess by mail. There a search means another match,
/// unless the manifest says otherwise.
const RESUMED_GRACE_MAX_MS: u64 = 300_000;

/// How many of the newest seats a backup is told of with each change.
const NEWEST_MAX: usize = 32;

impl Room {
    /// Whether a player may take a seat.
    pub(super) fn admit(&self, player: PlayerId, role: Role) -> Admission {
        let part = self.game.part();
        let belongs = || self.game.module().manifest().comes_back() && self.lapse_of(player).is_some();
        part.admit_as_if(part.is_joinable() || belongs(), player, role)
    }

    /// Who takes the new seat of this join. A player has the team of their reservation, of their last seat, or of their first invitation.
    pub(super) fn occupant(&self, request: &JoinRequest, role: Role) -> Occupant {
        let (part, player, plays) = (self.game.part(), request.player, role == Role::Player);
        let [reserved, invited] = [part.reservations(), &part.start().invited].map(|invitees| {
            let invitee = invitees.iter().find(|invitee| plays && invitee.player == player)?;
            let via = invitee
                .ticket
                .as_ref()
                .map(|ticket| Via::Queue(ticket.queue.as_str().into()));
            Some((Some(invitee.team), via))
        });
        let lapsed = self.lapse_of(player).filter(|_| plays);
        let last = lapsed.map(|lapsed| (lapsed.team, lapsed.via.clone()));
        let (team, via) = reserved.or(last).or(invited).unwrap_or_default();
        Occupant {
            player,
            name: request.name.clone(),
            role,
            team,
            attachment: request.attachment.clone(),
            previous_seat: lapsed.filter(|_| !self.has_copy_before_0_4).map(|lapsed| lapsed.seat),
            via: via.or_else(|| request.terms.as_ref()?.via.clone()),
        }
    }

    pub(super) fn lapse_of(&self, player: PlayerId) -> Option<&Lapsed> {
        self.game.part().lapsed().iter().find(|lapsed| lapsed.player == player)
    }

    /// The players who have a seat or may come back to one, if that has changed since the last call.
    pub(crate) fn take_holds(&mut self) -> Option<Vec<(PlayerId, Hold)>> {
        let part = self.game.part();
        let mark = (part.next_seat(), part.human_count() as u32, self.match_end.is_some());
        if self.holds_mark.replace(mark) == Some(mark) {
            return None;
        }
        if self.match_end.is_some() {
            return Some(Vec::new());
        }
        let comes_back = self.game.module().manifest().comes_back();
        let is_resumable = comes_back || self.grace_ms <= RESUMED_GRACE_MAX_MS;
        let hold = |role, is_lapsed, via: &Option<Via>| Hold {
            role,
            is_lapsed,
            is_resumable,
            via: via.clone(),
        };
        let seated = part
            .seats()
            .filter_map(|(_, seat)| Some((seat.player?, hold(seat.role, false, &seat.via))));
        let lapsed = part.lapsed().iter().filter(|_| comes_back);
        let lapsed = lapsed.map(|lapsed| (lapsed.player, hold(Role::Player, true, &lapsed.via)));
        Some(seated.chain(lapsed).collect())
    }

    pub(super) fn newest_players(&self) -> Vec<PlayerId> {
        let newest = self.game.part().seats().rev().filter_map(|(_, seat)| seat.player);
        newest.take(NEWEST_MAX).collect()
    }
}

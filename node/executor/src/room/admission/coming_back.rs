//! Gives a returning player their team and previous seat, and lists the match's seats for the node's seat index.
//!
//! Pure. Invariant: everything that the match logic learns about a player's return is in the join event.

#![deny(clippy::disallowed_methods)]

use rookery_protocol::PlayerId;
use rookery_protocol::client::Role;
use rookery_protocol::peer::JoinRequest;
use rookery_protocol::peer::seats::{Hold, Via};
use rookery_runtime::matches::event::Occupant;
use rookery_runtime::matches::machine::Match;
use rookery_runtime::matches::part::{Admission, HostPart, Lapsed};
use rookery_runtime::wasm::Manifest;

use crate::room::config::RoomConfig;

/// How many of the most recently seated players are reported to the backup with each change.
const NEWEST_MAX: usize = 32;

/// Whether a player may take a seat.
pub(super) fn admit(game: &Match, config: &RoomConfig, player: PlayerId, role: Role) -> Admission {
    let part = game.part();
    let belongs = || game.module().manifest().comes_back() && lapse_of(part, player).is_some();
    let is_joinable = part.is_joinable() && !is_stranger(part, config, player);
    part.admit_as_if(is_joinable || belongs(), player, role)
}

/// Whether the match seats only the players that the matchmaker has sent, or that another match has.
pub(in crate::room) fn is_matched(part: &HostPart, config: &RoomConfig) -> bool {
    !part.start().invited.is_empty() && !config.is_of_open_queue
}

/// Whether the match is [matched](is_matched), and has neither been sent this player nor kept a seat for them.
pub(super) fn is_stranger(part: &HostPart, config: &RoomConfig, player: PlayerId) -> bool {
    let mut sent = part.start().invited.iter().chain(part.backfilled());
    is_matched(part, config) && !sent.any(|invitee| invitee.player == player) && lapse_of(part, player).is_none()
}

/// Builds the occupant record for a join that takes a new seat. The player's team comes from their reservation, else from their last seat,
/// else from their initial invitation.
pub(in crate::room) fn occupant(part: &HostPart, request: &JoinRequest, role: Role) -> Occupant {
    let (player, plays) = (request.player, role == Role::Player);
    let [reserved, invited] = [part.reservations(), &part.start().invited].map(|invitees| {
        let invitee = invitees.iter().find(|invitee| plays && invitee.player == player)?;
        let via = invitee
            .ticket
            .as_ref()
            .map(|ticket| Via::Queue(ticket.queue.as_str().into()));
        Some((Some(invitee.team), via))
    });
    let lapsed = lapse_of(part, player).filter(|_| plays);
    let last = lapsed.map(|lapsed| (lapsed.team, lapsed.via.clone()));
    let (team, via) = reserved.or(last).or(invited).unwrap_or_default();
    Occupant {
        player,
        name: request.name.clone(),
        role,
        team,
        attachment: request.attachment.clone(),
        previous_seat: lapsed.map(|lapsed| lapsed.seat),
        via: via.or_else(|| request.terms.via.clone()),
    }
}

pub(super) fn lapse_of(part: &HostPart, player: PlayerId) -> Option<&Lapsed> {
    part.lapsed().iter().find(|lapsed| lapsed.player == player)
}

/// The players who have a seat or may come back to one.
pub fn holds(part: &HostPart, manifest: &Manifest) -> Vec<(PlayerId, Hold)> {
    let (comes_back, is_resumable) = (manifest.comes_back(), manifest.leads_back());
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
    seated.chain(lapsed).collect()
}

/// The players who are led back to this match when they look for a seat to resume.
pub(in crate::room) fn awaited(game: &Match) -> Vec<PlayerId> {
    let holds = holds(game.part(), game.module().manifest())
        .into_iter()
        .filter(|(_, hold)| hold.is_resumable && hold.role == Role::Player);
    holds.map(|(player, _)| player).collect()
}

pub(in crate::room) fn newest_players(part: &HostPart) -> Vec<PlayerId> {
    let newest = part.seats().rev().filter_map(|(_, seat)| seat.player);
    newest.take(NEWEST_MAX).collect()
}

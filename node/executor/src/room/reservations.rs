//! Tracks the seats reserved for invited players, and describes a match that asks for more players to the matchmaker (backfill).
//!
//! Pure. The reservations are part of the match's state. This file keeps their expiry times. Invariant: no more seats are reserved than the
//! match asks for and has free.

#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, BTreeSet};

use rookery_protocol::PlayerId;
use rookery_protocol::client::Role;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::backfill::{Invitee, Reservation, Vacancy, VacancyMember};
use rookery_runtime::matches::part::HostPart;

/// The most bytes of matchmaking tickets in a vacancy report. So in a very large match, newcomers are compared with only some tickets.
const TICKET_BYTES_MAX: usize = 64 << 10;

/// The expiry times of one match's seat reservations.
#[derive(Debug, Default)]
pub(super) struct Reservations {
    /// When the reservations expire for players who were invited before the room opened. `None` until it opens.
    until_ms: Option<u64>,
    /// When the reservation expires for each player who was added later by backfill.
    backfilled_until_ms: BTreeMap<PlayerId, u64>,
}

impl Reservations {
    /// Starts the expiry time of existing reservations when the room opens. After a move to this node, all get the full time again.
    pub(super) fn begin(&mut self, until_ms: u64) {
        self.until_ms = Some(until_ms);
    }

    /// Checks a reservation against the match's vacancy, and records its expiry time. Returns the invitees who have no seat reserved yet.
    pub(super) fn add(
        &mut self,
        part: &HostPart,
        vacancy: &Vacancy,
        reservation: Reservation,
        until_ms: u64,
    ) -> Result<Vec<Invitee>, Refusal> {
        let awaited = awaited(part);
        let players: Vec<PlayerId> = reservation.invited.iter().map(|invitee| invitee.player).collect();
        let mut added = reservation.invited;
        added.retain(|invitee| !awaited.contains(&invitee.player));
        if added.len() > vacancy.seats as usize {
            return Err(Refusal::new(ErrorCode::MatchFull, "the match asks for fewer players"));
        }
        let mut present: BTreeSet<PlayerId> = vacancy.players().collect();
        let is_known = present.is_subset(&reservation.beside.into_iter().collect());
        if !is_known || !added.iter().all(|invitee| present.insert(invitee.player)) {
            return Err(Refusal::new(
                ErrorCode::MatchRefused,
                "the match has other players by now",
            ));
        }
        self.backfilled_until_ms.retain(|player, _| awaited.contains(player));
        self.backfilled_until_ms
            .extend(players.into_iter().map(|player| (player, until_ms)));
        Ok(added)
    }

    pub(super) fn due_ms(&self, part: &HostPart) -> Option<u64> {
        let reserved = part.reservations().iter();
        reserved.filter_map(|invitee| self.ends_ms(invitee.player)).min()
    }

    /// The invited players who have not joined in time.
    pub(super) fn expired(&self, now_ms: u64, part: &HostPart) -> Vec<PlayerId> {
        let reserved = part.reservations().iter().map(|invitee| invitee.player);
        let is_late = |player: &PlayerId| self.ends_ms(*player).is_some_and(|until_ms| now_ms >= until_ms);
        reserved.filter(is_late).collect()
    }

    fn ends_ms(&self, player: PlayerId) -> Option<u64> {
        self.backfilled_until_ms.get(&player).copied().or(self.until_ms)
    }
}

pub(super) fn is_invited(part: &HostPart, player: PlayerId) -> bool {
    part.reservations().iter().any(|invitee| invitee.player == player)
}

/// How many seats of a running match the matchmaker may reserve. None if it neither asks for players nor awaits any that it asked for.
pub(super) fn open_seats(part: &HostPart) -> Option<u32> {
    let asked = part.backfill().unwrap_or(0) as usize;
    if asked == 0 && (part.backfilled().is_empty() || part.reservations().is_empty()) {
        return None;
    }
    if part.is_finishing() || part.start().is_locked {
        return None;
    }
    let awaited = awaited(part).len();
    let free = (part.start().max_players as usize).saturating_sub(part.player_count() + part.reservations().len());
    let seats = asked.saturating_sub(awaited).min(free);
    (seats + awaited > 0).then_some(seats as u32)
}

/// Describes a match with `seats` open seats to the matchmaker, for backfill.
pub(super) fn vacancy(part: &HostPart, seats: u32) -> Vacancy {
    let sent = part.start().invited.iter().chain(part.backfilled());
    let sent: BTreeMap<PlayerId, &Invitee> = sent.map(|invitee| (invitee.player, invitee)).collect();
    let (awaited, mut bytes) = (awaited(part), 0);
    let member = |(player, team): (Option<PlayerId>, Option<u32>)| {
        let invitee = player.and_then(|player| sent.get(&player));
        let ticket = invitee.filter(|_| bytes < TICKET_BYTES_MAX).map(|invitee| {
            let query = invitee.ticket.as_ref().map_or("{}", |ticket| &ticket.query);
            bytes += invitee.properties.len() + query.len();
            (invitee.properties.clone(), query.to_owned())
        });
        VacancyMember {
            player,
            team,
            is_awaited: player.is_some_and(|player| awaited.contains(&player)),
            ticket,
        }
    };
    let (watching, playing): (Vec<_>, Vec<_>) = part.seats().partition(|(_, seat)| seat.role == Role::Spectator);
    let reserved = part.reservations().iter();
    let members = reserved
        .map(|invitee| (Some(invitee.player), Some(invitee.team)))
        .chain(playing.iter().map(|(_, seat)| (seat.player, seat.team)));
    let is_here = |invitee: &&Invitee| awaited.contains(&invitee.player) || part.seat_of(invitee.player).is_some();
    let first = part.start().invited.first();
    Vacancy {
        target: part.start().match_id,
        seats,
        first: first.or_else(|| part.backfilled().iter().find(is_here)).cloned(),
        label: part.label().to_vec(),
        members: members.map(member).collect(),
        spectators: watching.iter().filter_map(|(_, seat)| seat.player).collect(),
    }
}

/// The backfilled players whose seats are reserved and who have not joined yet.
fn awaited(part: &HostPart) -> BTreeSet<PlayerId> {
    let reserved: BTreeSet<PlayerId> = part.reservations().iter().map(|invitee| invitee.player).collect();
    if reserved.is_empty() {
        return reserved;
    }
    let sent = part.backfilled().iter().map(|invitee| invitee.player);
    sent.filter(|player| reserved.contains(player)).collect()
}

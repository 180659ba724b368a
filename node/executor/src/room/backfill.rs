//! Backfill in a room: what the matchmaker learns of a match that asks for players, and the seats that it reserves there.
//!
//! Pure, as the room is. Invariants: no more seats are reserved than the match asks for and has, and none while a node of 0.1.0 has a
//! copy, which could not replay it.

#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, BTreeSet};

use rookery_protocol::PlayerId;
use rookery_protocol::client::Role;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::backfill::{Invitee, Reservation, Vacancy, VacancyMember};
use rookery_runtime::matches::event::{Event, Topic};

use super::{Phase, Room, RoomEffect};

/// The bytes of tickets in one vacancy. Newcomers to a very large match are compared with the tickets of some of its players.
const TICKET_BYTES_MAX: usize = 64 << 10;

impl Room {
    /// How many seats the matchmaker may reserve now. None if the match neither asks for players nor awaits any that it asked for.
    pub fn backfill_seats(&self) -> Option<u32> {
        let part = self.game.part();
        let asked = part.backfill().unwrap_or(0) as usize;
        if asked == 0 && (part.backfilled().is_empty() || part.reservations().is_empty()) {
            return None;
        }
        if self.phase != Phase::Running || self.match_end.is_some() || part.is_finishing() || part.start().is_locked {
            return None;
        }
        let awaited = self.awaited().len();
        let free = (part.start().max_players as usize).saturating_sub(part.player_count() + part.reservations().len());
        let seats = match self.has_older_copy {
            true => 0,
            false => asked.saturating_sub(awaited).min(free),
        };
        (seats + awaited > 0).then_some(seats as u32)
    }

    /// The match as the matchmaker sees it; none if [`Room::backfill_seats`] is.
    pub fn vacancy(&self) -> Option<Vacancy> {
        let (seats, part) = (self.backfill_seats()?, self.game.part());
        let sent = part.start().invited.iter().chain(part.backfilled());
        let sent: BTreeMap<PlayerId, &Invitee> = sent.map(|invitee| (invitee.player, invitee)).collect();
        let (awaited, mut bytes) = (self.awaited(), 0);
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
        Some(Vacancy {
            target: self.id(),
            seats,
            first: first.or_else(|| part.backfilled().iter().find(is_here)).cloned(),
            label: part.label().to_vec(),
            members: members.map(member).collect(),
            spectators: watching.iter().filter_map(|(_, seat)| seat.player).collect(),
        })
    }

    /// Reserves seats, and gives the match logic the signal `invitee.added` for each. A seat that is reserved already is kept for longer.
    ///
    /// # Errors
    /// `match.closed` if the match does not ask for players, `match.full` if for fewer, and `match.refused` if it has other players than
    /// the invitees were compared with. No seat was reserved then.
    pub fn reserve(&mut self, now_ms: u64, reservation: Reservation, out: &mut Vec<RoomEffect>) -> Result<(), Refusal> {
        let closed = || Refusal::new(ErrorCode::MatchClosed, "the match asks for no players");
        let (vacancy, awaited) = (self.vacancy().ok_or_else(closed)?, self.awaited());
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
        let until_ms = now_ms + self.config.reserve_ms;
        self.backfilled_until_ms
            .extend(players.into_iter().map(|player| (player, until_ms)));
        if !added.is_empty() {
            self.apply(now_ms, Event::Reserve(added.clone()), out);
        }
        for invitee in added {
            let topic = Topic::InviteeAdded(Box::new(invitee));
            self.external_event(now_ms, Event::Signal { topic }, out);
            self.run_follow_ups(now_ms, out);
        }
        self.match_end.as_ref().map_or(Ok(()), |_| Err(closed()))
    }

    /// When a player's reservation ends. A match that comes to this node keeps all its reservations for the whole time again.
    pub(super) fn reservation_ends_ms(&self, player: PlayerId) -> Option<u64> {
        self.backfilled_until_ms
            .get(&player)
            .copied()
            .or(self.reserved_until_ms)
    }

    /// The players whom the match asked for, and whose seats are reserved.
    fn awaited(&self) -> BTreeSet<PlayerId> {
        let part = self.game.part();
        let reserved: BTreeSet<PlayerId> = part.reservations().iter().map(|invitee| invitee.player).collect();
        if reserved.is_empty() {
            return reserved;
        }
        let sent = part.backfilled().iter().map(|invitee| invitee.player);
        sent.filter(|player| reserved.contains(player)).collect()
    }
}

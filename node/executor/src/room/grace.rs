//! Tracks how long a match waits for players: for a disconnected player to return, for gateways to reclaim their seats, and for anybody to
//! join an empty match.
//!
//! Pure. It keeps only the deadlines. Who is seated or away is part of the match's state.

#![deny(clippy::disallowed_methods)]

use std::cmp::Ordering;

use rookery_protocol::Seat;
use rookery_protocol::client::LeaveReason;
use rookery_protocol::client::Role;
use rookery_runtime::matches::event::{Event, Topic};
use rookery_runtime::matches::machine::Match;
use rookery_runtime::matches::part::HostPart;

use super::config::RoomConfig;

/// After a match has resumed elsewhere, a seat that no gateway reclaims within this time counts as away. A gateway
/// reclaims its seats as soon as it has found the match, which it looks for four times a second.
pub(super) const RECLAIMED_WITHIN_MS: u64 = 10_000;

/// How long players have to return to a match that was parked, whatever its grace period. After a long outage clients retry every 8 s,
/// browsers add up to 5 s, and a load balancer needs some more to notice the node.
pub(super) const SEATS_HELD_MS: u64 = 30_000;

/// A match's deadlines for absent players: grace periods, reclaiming seats, and ending when empty.
#[derive(Debug)]
pub(super) struct Grace {
    grace_ms: u64,
    /// No grace period ends before this time.
    held_until_ms: u64,
    /// Until when seats are held after the match was parked. This hold passes to the next owner, unlike the hold during a drain.
    lasting_hold_ms: Option<u64>,
    /// Seats that no gateway has reclaimed by then are marked away: their gateways are gone, or have forgotten them.
    reclaim_by_ms: Option<u64>,
    /// Since when no player has been seated, present or away.
    empty_since_ms: Option<u64>,
    /// How long the match may stay empty before it ends. `None` for zones that do not end when empty.
    empty_after_ms: Option<u64>,
}

impl Grace {
    pub(super) fn new(game: &Match, config: &RoomConfig) -> Self {
        Self {
            grace_ms: grace_ms(game),
            held_until_ms: 0,
            lasting_hold_ms: None,
            reclaim_by_ms: None,
            empty_since_ms: (game.part().nap()).map_or(Some(game.part().now_ms()), |nap| nap.empty_since_ms),
            empty_after_ms: empty_after_ms(game, config),
        }
    }

    /// Creates the deadlines for a match that continues from its backup's replica.
    pub(super) fn copied(now_ms: u64, game: &Match, config: &RoomConfig) -> Self {
        Self {
            empty_since_ms: (game.part().human_count() == 0).then_some(now_ms),
            ..Self::new(game, config)
        }
    }

    /// Updates the grace period and the time limit for an empty match after a change of module version.
    pub(super) fn follow(&mut self, game: &Match, config: &RoomConfig) {
        self.grace_ms = grace_ms(game);
        self.empty_after_ms = empty_after_ms(game, config);
    }

    /// Returns a warning for the match's log if the time for which it may stay empty differs from what its manifest asks for.
    pub(super) fn shortfall(&self, game: &Match) -> Option<String> {
        let (asked_ms, granted_ms) = (game.module().manifest().empty_ms()?, self.empty_after_ms?);
        let why = match granted_ms.cmp(&asked_ms.into()) {
            Ordering::Greater => "the manifest only lengthens matches.empty_after, or a pattern's empty_after",
            // The largest number asks for whatever the operator allows.
            Ordering::Less if asked_ms != u32::MAX => "matches.empty_max",
            Ordering::Less | Ordering::Equal => return None,
        };
        Some(format!(
            "the match stays empty for {granted_ms} ms, not {asked_ms} ({why})"
        ))
    }

    /// Notes after an event whether the match is empty.
    pub(super) fn note(&mut self, now_ms: u64, part: &HostPart) {
        if part.human_count() > 0 {
            self.empty_since_ms = None;
        } else {
            self.empty_since_ms.get_or_insert(now_ms);
        }
    }

    /// Prevents any grace period from ending for `SEATS_HELD_MS`. Returns when the hold ends.
    pub(super) fn hold(&mut self, now_ms: u64) -> u64 {
        self.held_until_ms = now_ms + SEATS_HELD_MS;
        self.held_until_ms
    }

    /// Prevents any grace period from ending before `until_ms`, also after a change of owner.
    pub(super) fn hold_lastingly(&mut self, until_ms: u64) {
        self.held_until_ms = self.held_until_ms.max(until_ms);
        self.lasting_hold_ms = Some(until_ms);
    }

    /// Until when the next owner must hold the seats; none once that time has passed.
    pub(super) fn lasting_hold_ms(&self, part: &HostPart) -> Option<u64> {
        self.lasting_hold_ms.filter(|until_ms| *until_ms > part.now_ms())
    }

    /// Starts the deadline by which gateways must report the seats that they serve, after the match has resumed on this node.
    pub(super) fn await_reclaims(&mut self, now_ms: u64) {
        self.reclaim_by_ms = Some(now_ms + RECLAIMED_WITHIN_MS);
    }

    /// Returns the event for a seat that lost its connection: it is marked away, or leaves. `None` if held seats postpone the leave.
    pub(super) fn lose_connection(&mut self, now_ms: u64, game: &Match, seat: Seat) -> Option<Event> {
        let is_spectator = game
            .part()
            .seat(seat)
            .is_some_and(|seated| seated.role == Role::Spectator);
        // Only a player's seat lasts.
        if game.part().start().grace_ms > 0 && !(is_spectator && game.module().manifest().has_lasting_seats()) {
            let topic = Topic::SeatAway { seat };
            return Some(Event::Signal { topic });
        }
        if now_ms < self.held_until_ms {
            // A module without a grace period expects no seat to be away.
            self.reclaim_by_ms = Some(self.held_until_ms);
            return None;
        }
        let reason = LeaveReason::TimedOut;
        Some(Event::Leave { seat, reason })
    }

    /// The first seat whose grace period is over.
    pub(super) fn lapsed_seat(&self, now_ms: u64, part: &HostPart) -> Option<Seat> {
        if now_ms < self.held_until_ms {
            return None;
        }
        part.first_away_seat(now_ms.checked_sub(self.grace_ms)?)
    }

    /// Returns true once, when the time to reclaim seats is over.
    pub(super) fn take_reclaim_due(&mut self, now_ms: u64) -> bool {
        self.reclaim_by_ms.take_if(|by_ms| now_ms >= *by_ms).is_some()
    }

    /// When the match ends because it is empty.
    pub(super) fn empty_until_ms(&self, part: &HostPart) -> Option<u64> {
        (!part.is_finishing()).then_some(self.empty_since_ms? + self.empty_after_ms?)
    }

    pub(super) fn empty_since_ms(&self) -> Option<u64> {
        self.empty_since_ms
    }

    /// The earliest time at which a grace period ends, or at which the match ends because it is empty.
    pub(super) fn ends_ms(&self, part: &HostPart) -> Option<u64> {
        let lapse_ms = |since_ms: u64| (since_ms + self.grace_ms).max(self.held_until_ms);
        let lapse_ms = part.first_away_since_ms().map(lapse_ms);
        lapse_ms.into_iter().chain(self.empty_until_ms(part)).min()
    }

    pub(super) fn due_ms(&self, part: &HostPart) -> Option<u64> {
        self.ends_ms(part).into_iter().chain(self.reclaim_by_ms).min()
    }
}

/// The match's grace period. The start record has only 32 bits for it, so `u32::MAX` there means that the manifest has the value.
fn grace_ms(game: &Match) -> u64 {
    match game.part().start().grace_ms {
        u32::MAX => game.module().manifest().seat_kept_ms(),
        grace_ms => grace_ms.into(),
    }
}

fn empty_after_ms(game: &Match, config: &RoomConfig) -> Option<u64> {
    if config.may_stay_empty && game.module().manifest().sleep_after_ms().is_some() {
        return None;
    }
    let asked_ms = game.module().manifest().empty_ms().map_or(0, u64::from);
    Some(config.empty_after_ms?.max(asked_ms.min(config.empty_max_ms)))
}

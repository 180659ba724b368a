//! How long a match waits for players: for one who is away, for gateways to reclaim their seats, and for anybody at all.
//!
//! Pure. It keeps the deadlines only. Who is seated or away is part of the match.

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

/// The time for players to come back to a parked match, whatever the grace period. After a long stop clients try every 8 s, browsers add
/// up to 5 s, and a load balancer takes some more to notice the node.
pub(super) const SEATS_HELD_MS: u64 = 30_000;

/// The deadlines of one match.
#[derive(Debug)]
pub(super) struct Grace {
    grace_ms: u64,
    /// No grace period ends before this time.
    held_until_ms: u64,
    /// The hold after a parking, which passes to the next owner. That of a drain stays with its node.
    lasting_hold_ms: Option<u64>,
    /// Seats that no gateway has reclaimed by then are marked away: their gateways are gone, or have forgotten them.
    reclaim_by_ms: Option<u64>,
    /// Since when no player has been seated, present or away.
    empty_since_ms: Option<u64>,
    /// How long that may last; none for zones.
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

    /// The deadlines of a match that continues from its copy.
    pub(super) fn copied(now_ms: u64, game: &Match, config: &RoomConfig) -> Self {
        Self {
            empty_since_ms: (game.part().human_count() == 0).then_some(now_ms),
            ..Self::new(game, config)
        }
    }

    /// Follows the manifest of another version.
    pub(super) fn follow(&mut self, game: &Match, config: &RoomConfig) {
        self.grace_ms = grace_ms(game);
        self.empty_after_ms = empty_after_ms(game, config);
    }

    /// A line for the log, if the match stays empty for another time than its manifest asks.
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

    /// Lets no grace period end for a while. Returns until when.
    pub(super) fn hold(&mut self, now_ms: u64) -> u64 {
        self.held_until_ms = now_ms + SEATS_HELD_MS;
        self.held_until_ms
    }

    /// Lets no grace period end before this time, on any owner.
    pub(super) fn hold_lastingly(&mut self, until_ms: u64) {
        self.held_until_ms = self.held_until_ms.max(until_ms);
        self.lasting_hold_ms = Some(until_ms);
    }

    /// Until when the next owner must hold the seats; none once that time has passed.
    pub(super) fn lasting_hold_ms(&self, part: &HostPart) -> Option<u64> {
        self.lasting_hold_ms.filter(|until_ms| *until_ms > part.now_ms())
    }

    /// The match has resumed here, and gateways must say which seats they serve.
    pub(super) fn await_reclaims(&mut self, now_ms: u64) {
        self.reclaim_by_ms = Some(now_ms + RECLAIMED_WITHIN_MS);
    }

    /// Returns the event for a seat that has lost its connection, unless that is put off.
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

    /// When the first grace period ends, or the match because it is empty.
    pub(super) fn ends_ms(&self, part: &HostPart) -> Option<u64> {
        let lapse_ms = |since_ms: u64| (since_ms + self.grace_ms).max(self.held_until_ms);
        let lapse_ms = part.first_away_since_ms().map(lapse_ms);
        lapse_ms.into_iter().chain(self.empty_until_ms(part)).min()
    }

    pub(super) fn due_ms(&self, part: &HostPart) -> Option<u64> {
        self.ends_ms(part).into_iter().chain(self.reclaim_by_ms).min()
    }
}

/// The start record counts in 32 bits.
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

//! Groups a thread's matches so that they tick together. A tick after a sleep finds the CPU caches cold, and costs about twice as much as
//! one right after another tick. Ticks in one loop iteration also share their packets to other nodes.
//!
//! Matches with the same tick rate tick in phases that are [`PHASE_MS`] apart. A match keeps the phase in which it came to the node. A new
//! match with paced inputs instead joins the fullest group that has space, since its inputs arrive a fixed time before their tick in any
//! phase.
//!
//! Pure. Invariants: a match's clock is only ever set forward, so no tick is delayed. A match that keeps waiting behind more than
//! [`COST_MAX`] of other ticks moves to the previous phase, if that has less load.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;
use std::time::Duration;

/// The time between two tick phases, in milliseconds. Sleeping and waking the thread costs as much as three small ticks.
const PHASE_MS: i64 = 4;

/// The most that a new match's clock is set forward to reach a group.
const REACH_MS: i64 = 50;

/// The most time that a group's ticks may take together, since its frames leave after the last tick.
const COST_MAX: Duration = Duration::from_millis(2);

/// The most matches that join one tick group. Cost alone is not a safe limit, since a new match's ticks get more expensive later, and
/// larger groups would save little.
const ROOMS_MAX: u32 = 8;

/// How long a match's group must keep delaying its ticks before it leaves the group. Its players' input pacing needs time to adapt.
const LEAVES_AFTER: Duration = Duration::from_secs(1);

/// The offset between a match's clock and its thread's clock, which determines when the match ticks.
#[derive(Debug, Clone, Copy)]
pub(super) struct Phase {
    /// The thread's time at which the match's time was 0; negative for a match that began elsewhere. It is a whole millisecond, and so is
    /// every wake-up: the thread sleeps and wakes once for all that are due in one.
    origin_ms: i64,
    tick_hz: u32,
    /// Since when the match's ticks have been delayed by its group so much that they would run sooner in the previous phase.
    crowded_since: Option<Duration>,
}

/// The groups of one thread, by tick rate and phase. There are at most 250 for a rate.
#[derive(Debug, Default)]
pub(super) struct Groups(BTreeMap<(u32, i64), Group>);

/// The load of the paced matches that tick in one phase. It is measured from their ticks, so a match that is gone needs no deregistration.
#[derive(Debug, Default, Clone, Copy)]
struct Group {
    /// When the group's latest round of ticks began.
    began: Duration,
    round: Load,
    before: Load,
}

#[derive(Debug, Default, Clone, Copy)]
struct Load {
    rooms: u32,
    cost: Duration,
}

impl Phase {
    /// Creates the phase of a match whose clock reads `began_ms` at thread time `now_us`. To align it, the match's clock is set forward by
    /// less than [`PHASE_MS`].
    pub(super) fn new(now_us: u64, began_ms: u64, tick_hz: u32) -> Self {
        Self::at_or_before((now_us / 1_000) as i64 - began_ms as i64, tick_hz)
    }

    /// Converts thread time (µs) to match time (ms).
    pub(super) fn match_ms(&self, now_us: u64) -> u64 {
        (now_us as i64).saturating_sub(self.origin_ms * 1_000).max(0) as u64 / 1_000
    }

    /// Converts match time (ms) to thread time (µs).
    pub(super) fn thread_us(&self, match_ms: u64) -> u64 {
        ((self.origin_ms + match_ms as i64) * 1_000).max(0) as u64
    }

    fn at_or_before(origin_ms: i64, tick_hz: u32) -> Self {
        Self {
            origin_ms: origin_ms - offset_ms(origin_ms, tick_hz) % PHASE_MS,
            tick_hz,
            crowded_since: None,
        }
    }

    /// The phase that ticks before this one.
    fn earlier(&self) -> Self {
        Self::at_or_before(self.origin_ms - 1, self.tick_hz)
    }

    fn key(&self) -> (u32, i64) {
        (self.tick_hz, offset_ms(self.origin_ms, self.tick_hz))
    }

    fn tick(&self) -> Duration {
        Duration::from_secs(1) / self.tick_hz.max(1)
    }
}

/// How many ms the ticks of a match with this clock origin lag behind those with origin 0. The pattern of ticks repeats every second.
fn offset_ms(origin_ms: i64, tick_hz: u32) -> i64 {
    let (within_ms, hz) = (origin_ms.rem_euclid(1_000) as u64, u64::from(tick_hz));
    match hz {
        0 => 0,
        _ => (within_ms - (within_ms * hz / 1_000 * 1_000).div_ceil(hz)) as i64,
    }
}

impl Groups {
    /// Returns the phase for a new paced match: that of the fullest group within reach that has room, or else its own.
    pub(super) fn join(&mut self, own: Phase, now: Duration) -> Phase {
        let phases = std::iter::successors(Some(own), |phase| Some(phase.earlier()));
        let within_reach = phases.take_while(|phase| own.origin_ms - phase.origin_ms < REACH_MS);
        let with_room = within_reach.filter_map(|phase| {
            let Load { rooms, cost } = self.load(&phase, now);
            (rooms < ROOMS_MAX && cost + cost / rooms.max(1) <= COST_MAX).then_some((phase, rooms))
        });
        let fullest = with_room.min_by_key(|(_, rooms)| std::cmp::Reverse(*rooms));
        let phase = fullest.map_or(own, |(phase, _)| phase);
        self.expect(&phase, now, Duration::ZERO);
        phase
    }

    /// Counts the tick of a paced match that began at `now`. This may move the match to the phase before.
    pub(super) fn ticked(&mut self, phase: &mut Phase, now: Duration, took: Duration) {
        let group = self.0.entry(phase.key()).or_default();
        if now >= group.began + phase.tick() / 2 {
            (group.began, group.before) = (now, std::mem::take(&mut group.round));
        }
        let ahead = group.round.cost;
        group.round.add(took);
        if ahead <= COST_MAX || self.load(&phase.earlier(), now).cost + took.max(COST_MAX / 2) > ahead {
            phase.crowded_since = None;
        } else if now >= *phase.crowded_since.get_or_insert(now) + LEAVES_AFTER {
            *phase = phase.earlier();
            self.expect(phase, now, took);
        }
    }

    fn load(&self, phase: &Phase, now: Duration) -> Load {
        let group = self.0.get(&phase.key());
        let group = group.filter(|group| now < group.began + 2 * phase.tick());
        group.map_or_else(Load::default, |Group { round, before, .. }| Load {
            rooms: round.rooms.max(before.rooms),
            cost: round.cost.max(before.cost),
        })
    }

    /// Adds a match to a phase's load in advance, before the match has ticked in that phase.
    fn expect(&mut self, phase: &Phase, now: Duration, cost: Duration) {
        let mut before = self.load(phase, now);
        let group = self.0.entry(phase.key()).or_default();
        if before.rooms == 0 {
            (group.began, group.round) = (now, Load::default());
        }
        before.add(cost);
        group.before = before;
    }
}

impl Load {
    fn add(&mut self, cost: Duration) {
        self.rooms += 1;
        self.cost += cost;
    }
}

#[cfg(test)]
mod tests;

//! Decides whether the database's clock can be trusted when it says that a lease is over.
//!
//! Leases, tickets and records expire by that clock. If it steps (its machine was suspended, its time was set, another
//! server took over), everything seems to expire at once, although it is alive and renewed. So each node compares how
//! far the database's clock and its own have moved between two readings. A small drift is normal, a jump is not. After
//! a step nothing expires until everybody who is alive has had the time to renew.
//!
//! Pure. The node's own times are milliseconds of [`rookery_base::clock`], which never steps and continues during suspension.

#![deny(clippy::disallowed_methods)]

use std::collections::VecDeque;

/// How far the database's clock may diverge from this node's between two readings at most [`COMPARED_MS`] apart, before it counts as a
/// step. A node renews its 10 s lease every 2.5 s, so no live node loses it through a step below six seconds. The limit is lower to protect
/// holders near the end of their lease.
const PART_MS: i64 = 500;

/// The largest step of the database's clock that counts as routine. A larger one may mean that the clock is wrong. Smaller ones are common
/// where a time service corrects a virtual machine, and must not block the deletion of old rows for ever. Each of them can cause a row to
/// be deleted this much too early.
pub const ROUTINE_STEP_MS: u64 = 60_000;

/// How long age-based deletion is suspended after a large step of the database's clock. Deleted rows do not come back, so operators get
/// this long to correct the clock.
const DOUBTED_MS: u64 = 3_600_000;

/// How far back readings of the database's clock are kept for comparison. The latest reading is kept whatever its age.
const COMPARED_MS: u64 = 10_000;

/// The divisor for the allowed clock drift: two clocks that nobody sets drift apart by less than one part in this many.
const DRIFT: i64 = 1_000;

/// The error margin, for rounding and drift, of the database's time as estimated from a recent reading.
const UNSURE_MS: i64 = 10;

/// The spacing of the clock readings that are kept for comparison.
const KEEP_EVERY_MS: u64 = 500;

/// The longest gap between clock readings that still counts as uninterrupted. After a longer one the database may have been down for all
/// nodes, so that nobody could renew. A renewal fails after 3 s, and a 10 s lease that was renewed up to 2.5 s earlier has 5 s left then.
const GAP_MS: u64 = 5_000;

/// A reading of the database's clock, and this node's time before and after it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Reading {
    pub asked_ms: u64,
    pub answered_ms: u64,
    pub database_ms: i64,
}

/// Detects steps of the database's clock by comparing its readings with this node's own clock.
#[derive(Debug, Default)]
pub struct ClockWatch {
    readings: VecDeque<Reading>,
    /// Since when the database's clock has been read without a step or a gap.
    steady_since_ms: Option<u64>,
    stepped_at_ms: Option<u64>,
    doubted_until_ms: u64,
    steps: u64,
}

impl ClockWatch {
    /// Records a reading. Returns by how much the clock has stepped, if it has.
    pub(crate) fn read(&mut self, reading: Reading) -> Option<i64> {
        // It may show the clock as it was before the step, or as it is now.
        if self.stepped_at_ms.is_some_and(|at_ms| reading.asked_ms < at_ms) {
            return None;
        }
        let step = self.readings.iter().find_map(|earlier| step(earlier, &reading));
        if let Some(step) = step {
            self.readings.clear();
            self.steady_since_ms = None;
            self.stepped_at_ms = Some(reading.answered_ms);
            if !is_routine(step) {
                self.doubted_until_ms = reading.answered_ms + DOUBTED_MS;
            }
            self.steps += 1;
            self.keep(reading);
            return Some(step);
        }
        self.keep(reading);
        None
    }

    /// Whether the database's clock can be trusted to expire a lease of this length. It must have been steady for as long as the lease, so
    /// that every live holder has had time to renew.
    pub fn is_steady_for(&self, now_ms: u64, lease_ms: u64) -> bool {
        self.steady_since_ms.is_some() && self.steady_for_ms(now_ms) >= lease_ms.min(COMPARED_MS)
    }

    /// Restarts the clock's steady period because a request has failed. The database may have been down for all nodes, however briefly.
    pub(crate) fn interrupt(&mut self) {
        self.steady_since_ms = None;
    }

    /// For how long the database has worked without a step of its clock.
    pub fn steady_for_ms(&self, now_ms: u64) -> u64 {
        let is_recent = self.last().is_some_and(|last| now_ms <= last.answered_ms + GAP_MS);
        let since_ms = self.steady_since_ms.filter(|_| is_recent);
        since_ms.map_or(0, |since_ms| now_ms.saturating_sub(since_ms))
    }

    /// Whether the clock was seen to step within this time.
    pub fn stepped_within(&self, now_ms: u64, within_ms: u64) -> bool {
        self.stepped_at_ms
            .is_some_and(|stepped_at_ms| now_ms < stepped_at_ms.saturating_add(within_ms))
    }

    /// Whether the database's clock has recently stepped so far that no rows may be deleted because of their age.
    pub fn may_be_wrong(&self, now_ms: u64) -> bool {
        now_ms < self.doubted_until_ms
    }

    /// The earliest and the latest time that the database's clock may show now. None without a reading.
    pub fn database_ms(&self, now_ms: u64) -> Option<(i64, i64)> {
        let last = self.last()?;
        let since = |then_ms: u64| last.database_ms + now_ms as i64 - then_ms as i64;
        Some((since(last.answered_ms) - UNSURE_MS, since(last.asked_ms) + UNSURE_MS))
    }

    /// How often the clock stepped.
    pub fn steps(&self) -> u64 {
        self.steps
    }

    fn last(&self) -> Option<&Reading> {
        self.readings.back()
    }

    fn keep(&mut self, reading: Reading) {
        let last_ms = self.last().map(|last| last.answered_ms);
        if last_ms.is_none_or(|last_ms| reading.asked_ms > last_ms + GAP_MS) {
            self.steady_since_ms = None;
        }
        self.steady_since_ms.get_or_insert(reading.answered_ms);
        // A reading that follows closely replaces the last one, so that many readings take no more memory than few.
        let before = self.readings.iter().nth_back(1);
        if before.is_some_and(|before| reading.asked_ms < before.answered_ms + KEEP_EVERY_MS) {
            self.readings.pop_back();
        }
        self.readings.push_back(reading);
        while self.readings.len() > 1
            && let Some(first) = self.readings.front()
            && reading.answered_ms > first.asked_ms + COMPARED_MS
        {
            self.readings.pop_front();
        }
    }
}

/// Whether a clock step of this size is small enough that age-based deletion continues.
pub(crate) fn is_routine(step_ms: i64) -> bool {
    step_ms.unsigned_abs() <= ROUTINE_STEP_MS
}

/// Returns by how much the database's clock stepped relative to ours between two readings. `None` unless the step is certain, given that
/// each reading may have been taken at any time during its round trip.
fn step(earlier: &Reading, later: &Reading) -> Option<i64> {
    let database_ms = later.database_ms - earlier.database_ms;
    let longest_ms = later.answered_ms as i64 - earlier.asked_ms as i64;
    let shortest_ms = later.asked_ms as i64 - earlier.answered_ms as i64;
    let allowed_ms = PART_MS + longest_ms / DRIFT;
    let (least_ms, most_ms) = (database_ms - longest_ms, database_ms - shortest_ms);
    (least_ms > allowed_ms || most_ms < -allowed_ms).then_some(i64::midpoint(least_ms, most_ms))
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR_MS: i64 = 3_600_000;

    /// A node that reads the clock every second while the database answers.
    struct World {
        now_ms: u64,
        database_ms: i64,
        watch: ClockWatch,
    }

    impl World {
        fn new() -> Self {
            let mut world = Self {
                now_ms: 50_000,
                database_ms: 1_700_000_000_000,
                watch: ClockWatch::default(),
            };
            world.read(0);
            world
        }

        fn pass(&mut self, ms: u64) {
            self.now_ms += ms;
            self.database_ms += ms as i64;
        }

        /// Simulates a reading of the clock whose round trip takes `takes_ms`.
        fn read(&mut self, takes_ms: u64) -> Option<i64> {
            let asked_ms = self.now_ms;
            self.pass(takes_ms / 2);
            let database_ms = self.database_ms;
            self.pass(takes_ms - takes_ms / 2);
            self.watch.read(Reading {
                asked_ms,
                answered_ms: self.now_ms,
                database_ms,
            })
        }

        fn run(&mut self, seconds: u64) {
            for _ in 0..seconds {
                self.pass(1_000);
                assert_eq!(self.read(3), None);
            }
        }

        fn takes(&self) -> bool {
            self.watch.is_steady_for(self.now_ms, 10_000)
        }
    }

    #[test]
    fn a_node_that_has_just_started_takes_nothing_for_one_lease() {
        let mut world = World::new();
        world.run(9);
        assert!(!world.takes());
        world.run(2);
        assert!(world.takes());
    }

    #[test]
    fn after_a_step_in_either_direction_nothing_is_taken_for_one_lease() {
        for by_ms in [HOUR_MS, -HOUR_MS, 2_000, -2_000] {
            let mut world = World::new();
            world.run(60);
            world.database_ms += by_ms;
            world.pass(1_000);
            let step = world.read(3).unwrap();
            assert!((step - by_ms).abs() <= 3, "{step} for {by_ms}");
            assert!(!world.takes());
            world.run(9);
            assert!(!world.takes(), "{by_ms}");
            world.run(2);
            assert!(world.takes(), "it is one step, however long it lasts");
            assert_eq!(world.watch.steps(), 1);
            assert!(world.watch.stepped_within(world.now_ms, 60_000));
            assert!(!world.watch.stepped_within(world.now_ms, 5_000));
        }
    }

    #[test]
    fn only_a_large_step_stops_deletions_and_small_ones_do_not_change_for_how_long() {
        for sign in [1, -1] {
            let mut world = World::new();
            let mut is_doubted_after = |by_ms: i64| {
                world.run(60);
                world.database_ms += sign * by_ms;
                assert!(world.read(0).is_some());
                world.watch.may_be_wrong(world.now_ms)
            };
            assert!(!is_doubted_after(1_847) && !is_doubted_after(59_990));
            assert!(is_doubted_after(60_010));
            for minute in 1..=120 {
                assert_eq!(is_doubted_after(2_000), minute < 60, "{minute}");
            }
        }
    }

    #[test]
    fn a_late_answer_from_before_a_step_is_no_further_step() {
        let mut world = World::new();
        world.run(60);
        let (asked_ms, database_ms) = (world.now_ms, world.database_ms);
        world.database_ms += HOUR_MS;
        assert!(world.read(4).is_some());
        let late = Reading {
            asked_ms,
            answered_ms: world.now_ms,
            database_ms,
        };
        assert_eq!(world.watch.read(late), None);
        world.run(11);
        assert_eq!(world.watch.steps(), 1);
    }

    #[test]
    fn slow_answers_and_drift_are_no_steps() {
        let mut world = World::new();
        for second in 0..3_600 {
            world.pass(1_000);
            world.database_ms += i64::from(second % 5 == 0);
            assert_eq!(world.read([2, 1_900, 40][second % 3]), None);
        }
        assert!(world.takes());
    }

    #[test]
    fn steps_that_are_small_alone_are_found_when_they_add_up() {
        let mut world = World::new();
        world.run(60);
        let found = (0..10).find_map(|_| {
            world.database_ms += 200;
            world.pass(1_000);
            world.read(3)
        });
        assert!(found.is_some());
    }

    #[test]
    fn after_the_database_was_away_those_who_live_renew_first() {
        let mut world = World::new();
        world.run(60);
        world.pass(20_000);
        assert!(!world.takes(), "the last reading says nothing about now");
        assert_eq!(world.read(3), None);
        assert!(!world.takes());
        world.run(11);
        assert!(world.takes());
        // A single failed reading is not an outage.
        world.pass(4_000);
        assert_eq!(world.read(3), None);
        assert!(world.takes());
    }

    #[test]
    fn a_database_that_answers_and_takes_no_renewal_ends_no_lease() {
        let mut world = World::new();
        world.run(60);
        for _ in 0..30 {
            world.watch.interrupt();
            world.run(1);
            assert!(!world.takes());
        }
        world.run(11);
        assert!(world.takes());
    }

    #[test]
    fn a_step_while_the_database_was_away_is_found() {
        let mut world = World::new();
        world.run(60);
        world.pass(3_600_000);
        world.database_ms += 60_000;
        assert!(world.read(3).is_some());
    }

    #[test]
    fn many_readings_cost_no_more_than_few() {
        let mut world = World::new();
        for _ in 0..20_000 {
            world.pass(3);
            world.read(0);
        }
        assert!(world.watch.readings.len() <= 25, "{}", world.watch.readings.len());
        assert!(world.takes());
    }
}

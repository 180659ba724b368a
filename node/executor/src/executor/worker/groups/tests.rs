//! Tests of tick phases, and of how the matches of a thread are grouped into them, in simulated time.

use proptest::prelude::*;

use super::*;

proptest! {
    #[test]
    fn a_clock_is_set_forward_by_less_than_a_phase_and_for_a_group_by_little_more_than_its_reach(
        now_us in 0u64..1 << 50,
        began_ms in 0u64..1 << 40,
        tick_hz in 1u32..=128,
        before_ms in 0u64..2_000,
    ) {
        prop_assert_eq!(Phase::new(now_us, began_ms, 0).match_ms(now_us), began_ms);
        let own = Phase::new(now_us, began_ms, tick_hz);
        prop_assert!((began_ms..began_ms + PHASE_MS as u64).contains(&own.match_ms(now_us)));
        let (mut groups, now) = (Groups::default(), Duration::from_micros(now_us));
        groups.join(Phase::new(now_us, before_ms, tick_hz), now);
        let ahead_ms = own.origin_ms - groups.join(own, now).origin_ms;
        prop_assert!((0..REACH_MS).contains(&ahead_ms));
    }
}

#[test]
fn matches_of_one_rate_share_few_wake_ups_evenly() {
    let mut ticks = BTreeMap::new();
    for created_ms in 0..1_000 {
        let first_tick_ms = Phase::new(created_ms * 1_000, 70_000, 20).origin_ms.rem_euclid(50);
        *ticks.entry(first_tick_ms).or_insert(0) += 1;
    }
    assert_eq!((ticks.len(), ticks.values().max()), (13, Some(&80)));
}

/// A simulated executor thread whose matches have paced inputs and tick at 20 Hz.
#[derive(Default)]
struct Thread {
    groups: Groups,
    phases: Vec<Phase>,
    now_ms: i64,
}

impl Thread {
    /// Creates matches, one every 137 ms.
    fn create(&mut self, count: usize, cost_us: u64) {
        for _ in 0..count {
            self.play(137, cost_us);
            let own = Phase::new(self.now_ms as u64 * 1_000, 0, 20);
            let now = Duration::from_millis(self.now_ms as u64);
            self.phases.push(self.groups.join(own, now));
        }
    }

    fn play(&mut self, for_ms: i64, cost_us: u64) {
        for _ in 0..for_ms {
            self.now_ms += 1;
            let (mut now, took) = (
                Duration::from_millis(self.now_ms as u64),
                Duration::from_micros(cost_us),
            );
            for phase in &mut self.phases {
                if (self.now_ms - phase.origin_ms) % 50 == 0 {
                    let before_ms = phase.origin_ms;
                    self.groups.ticked(phase, now, took);
                    assert!((0..=PHASE_MS).contains(&(before_ms - phase.origin_ms)));
                    now += took;
                }
            }
        }
    }

    /// The number of matches in each tick group, largest first.
    fn sizes(&self) -> Vec<usize> {
        let mut sizes = BTreeMap::new();
        for phase in &self.phases {
            *sizes.entry(phase.key()).or_insert(0) += 1;
        }
        let mut sizes: Vec<usize> = sizes.into_values().collect();
        sizes.sort_by(|one, other| other.cmp(one));
        sizes
    }
}

#[test]
fn new_matches_fill_groups_as_far_as_their_ticks_are_cheap() {
    for (count, cost_us, sizes) in [(20, 100, &[8, 8, 4][..]), (10, 500, &[4, 4, 2]), (4, 1_500, &[1; 4])] {
        let mut thread = Thread::default();
        thread.create(count, cost_us);
        thread.play(5_000, cost_us);
        assert_eq!(thread.sizes(), sizes, "ticks of {cost_us} µs");
    }
}

#[test]
fn the_places_of_matches_that_are_gone_are_taken_again() {
    let mut thread = Thread::default();
    thread.create(8, 100);
    thread.phases.truncate(3);
    thread.create(5, 100);
    assert_eq!(thread.sizes(), [8]);
}

#[test]
fn a_group_whose_ticks_grow_long_spreads_and_then_stays_but_a_short_spell_moves_nobody() {
    let mut thread = Thread::default();
    thread.create(8, 100);
    thread.play(900, 1_500);
    thread.play(1_000, 100);
    assert_eq!(thread.sizes(), [8]);
    thread.play(15_000, 1_500);
    assert!(thread.sizes()[0] <= 2, "{:?}", thread.sizes());
    let origins = |thread: &Thread| Vec::from_iter(thread.phases.iter().map(|phase| phase.origin_ms));
    let before = origins(&thread);
    thread.play(5_000, 1_500);
    assert_eq!(origins(&thread), before);
}

#[test]
fn on_a_full_thread_matches_come_to_rest() {
    let mut thread = Thread::default();
    thread.create(150, 280);
    thread.play(30_000, 280);
    let before = Vec::from_iter(thread.phases.iter().map(|phase| phase.origin_ms));
    thread.play(5_000, 280);
    assert!(thread.phases.iter().map(|phase| phase.origin_ms).eq(before));
}

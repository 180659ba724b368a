use rand::{RngExt, SeedableRng};
use rand_xoshiro::SplitMix64;

use super::*;

const DEFAULT: Duration = Duration::from_millis(4);

/// A simulated socket poller, which the test advances one measurement window at a time.
struct Poller {
    gather: Gather,
    now: Duration,
    pause: Duration,
}

impl Poller {
    fn new(pause_max: Duration) -> Self {
        Self {
            gather: Gather::new(pause_max),
            now: Duration::ZERO,
            pause: Duration::ZERO,
        }
    }

    /// Simulates one measurement window with these sockets, events and CPU load. Returns the resulting pause between polls, in
    /// milliseconds.
    fn window(&mut self, sockets: usize, events_each: u32, load: u32) -> u128 {
        for mut socket in vec![LastSeen::default(); sockets] {
            (0..events_each).for_each(|_| self.gather.note_event(&mut socket));
        }
        let within = self.gather.pause(self.now + WINDOW / 2, || unreachable!());
        assert_eq!(within, self.pause);
        self.now += WINDOW;
        self.pause = self.gather.pause(self.now, || load);
        self.pause.as_millis()
    }

    fn crowd<const N: usize>(&mut self, loads: [u32; N]) -> [u128; N] {
        loads.map(|load| self.window(200, 3, load))
    }
}

#[test]
fn a_stream_of_steps_is_read_at_intervals_only_where_hardly_anything_else_comes() {
    // After a window with so many steps among 100 events: whether each of these polls, 100 µs apart, is followed by a pause.
    let pauses = |pause_max, steps, polls: &[(usize, usize)]| {
        let mut poller = Poller::new(pause_max);
        poller.gather.note_steps(Duration::ZERO, 100, steps);
        assert_eq!(poller.window(100, 1, 10), 0);
        let times = (0..).map(|index| WINDOW + Duration::from_micros(100) * index);
        let note = |(now, (events, steps)): (_, &(_, _))| poller.gather.note_steps(now, *events, *steps);
        Vec::from_iter(times.zip(polls).map(note))
    };
    let polls = [(1, 1), (1, 1), (0, 0), (3, 2)];
    assert_eq!(pauses(DEFAULT, 95, &polls), [false, true, false, false]);
    assert_eq!(pauses(DEFAULT, 95, &[(2, 2)]), [true]);
    assert_eq!(pauses(DEFAULT, 94, &polls), [false; 4]);
    assert_eq!(pauses(Duration::ZERO, 100, &polls), [false; 4]);
}

#[test]
fn only_many_players_at_the_pace_of_a_game_are_gathered() {
    for (sockets, events_each, expected) in [
        (500, 2, 4),
        (200, 17, 4),
        (199, 17, 0),
        (400, 1, 0),
        (1, 2_000, 0),
        (500, 18, 0),
    ] {
        let mut poller = Poller::new(DEFAULT);
        let pauses = [(); 8].map(|()| poller.window(sockets, events_each, 100));
        assert_eq!(pauses[7], expected, "{sockets} times {events_each}");
    }
}

#[test]
fn the_pause_grows_while_the_processors_are_full_and_shrinks_when_they_have_time() {
    let mut poller = Poller::new(DEFAULT);
    assert_eq!(poller.crowd([94, 100, 94, 100, 50]), [0; 5]);
    assert_eq!(poller.crowd([95; 6]), [0, 1, 2, 3, 4, 4]);
    assert_eq!(poller.crowd([94, 85, 84, 64, 64]), [4, 4, 3, 1, 0]);
}

#[test]
fn a_pause_that_was_too_short_is_tried_again_when_the_load_has_fallen() {
    let mut poller = Poller::new(DEFAULT);
    assert_eq!(poller.crowd([96, 96, 80, 96, 96]), [0, 1, 0, 0, 1]);
    assert_eq!(poller.crowd([80, 75, 74]), [1, 1, 0]);
}

#[test]
fn one_quiet_window_ends_it_but_a_few_players_less_do_not() {
    let mut poller = Poller::new(DEFAULT);
    poller.crowd([100; 5]);
    assert_eq!([150, 0].map(|sockets| poller.window(sockets, 3, 100)), [4, 0]);
}

/// A model of a node whose CPU load depends on the pause between socket polls.
#[derive(Debug)]
struct Node {
    /// The CPU load with no pause between polls. It may exceed the node's capacity.
    demand: f64,
    /// The fraction of `demand` that an infinitely long pause between polls would save.
    saving: f64,
}

impl Node {
    fn load(&self, pause: Duration) -> f64 {
        let ms = pause.as_secs_f64() * 1e3;
        self.demand * (1.0 - self.saving * ms / (ms + 1.0))
    }
}

#[test]
fn under_any_steady_load_the_pause_settles_where_it_is_needed() {
    const NOISE: f64 = 2.0;
    const SETTLED_AFTER: usize = 60;
    let remembered = REMEMBERED_FOR.div_duration_f64(WINDOW) as usize;
    let only = std::env::var("ROOKERY_SEED").ok().map(|seed| seed.parse().unwrap());
    for seed in only.map_or(0..70, |seed: u64| seed..seed + 1) {
        let mut random = SplitMix64::seed_from_u64(seed);
        let pause_max = Duration::from_micros([0, 500, 1_000, 4_000, 4_000, 10_000, 50_000][seed as usize % 7]);
        let mut poller = Poller::new(pause_max);
        // Each load begins with what the one before has left.
        for _ in 0..3 {
            let node = Node {
                demand: random.random_range(40.0..150.0),
                saving: random.random_range(0.0..0.5),
            };
            let mut pauses = Vec::new();
            for _ in 0..SETTLED_AFTER + 3 * remembered {
                let load = node.load(poller.pause) + random.random_range(-NOISE..NOISE);
                poller.crowd([load.min(100.0) as u32]);
                pauses.push(poller.pause);
            }
            let case = format!("seed {seed}: {node:?}, {pauses:?}");
            assert!(pauses.iter().all(|pause| *pause <= pause_max), "too long: {case}");

            let with_time = |pause: &Duration| !pause.is_zero() && node.load(*pause) + NOISE < f64::from(SPARE);
            assert!(!pauses[8..].iter().any(with_time), "gathers with time to spare: {case}");

            let settled = &pauses[SETTLED_AFTER + remembered..];
            let is_needless = |pause: &Duration| !pause.is_zero() && node.load(*pause) + NOISE < f64::from(RELAXED);
            let would_do = |pause: &Duration| node.load(pause.saturating_sub(STEP)) + NOISE < f64::from(FULL);
            let last = settled.last().unwrap();
            assert!(!(is_needless(last) && would_do(last)), "longer than needed: {case}");

            let is_short = |pause: &&Duration| **pause < pause_max && node.load(**pause) - NOISE >= f64::from(FULL);
            let tries = settled.len() / remembered;
            let short = settled.iter().filter(is_short).count();
            assert!(
                short <= tries * FULL_WINDOWS_MIN as usize,
                "shorter than needed: {case}"
            );

            let changes: Vec<_> = (1..settled.len())
                .filter(|at| settled[*at] != settled[at - 1])
                .collect();
            let grows = |at: usize| settled[at] > settled[at - 1];
            let returns = changes.windows(2).filter(|pair| !grows(pair[0]) && grows(pair[1]));
            let returns: Vec<_> = returns.map(|pair| pair[1]).collect();
            assert!(
                returns.windows(2).all(|pair| pair[1] - pair[0] >= remembered),
                "oscillates: {case}"
            );
        }
    }
}

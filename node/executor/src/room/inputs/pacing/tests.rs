//! Simulates input pacing as a closed loop: the input buffers, the rate governor, and a client that follows the requested pace, over a
//! network with seeded delays.

use rand_xoshiro::Xoshiro256PlusPlus;
use rand_xoshiro::rand_core::{Rng, SeedableRng};
use rookery_state::steps::{EXCEPT_KEY, HZ_KEY};

use super::*;

fn pacing(hz: u32, tick_hz: u32) -> Pacing {
    let extra = [(HZ_KEY, hz.to_string()), (EXCEPT_KEY, r#"["honk"]"#.to_owned())];
    let rule = StepRule::of_manifest(&extra.map(|(key, value)| (key.to_owned(), value)), tick_hz);
    Pacing::new(rule.unwrap().unwrap(), tick_hz)
}

fn input(seat: Seat, n: u64, name: &str) -> Input {
    Input {
        seat,
        attachment: 1,
        n,
        id: None,
        data: Bytes::from(format!(r#"{{"type":"{name}"}}"#)),
        is_in_frame: true,
        seen_ms: None,
    }
}

/// Takes the buffered inputs that are due before the tick at `now_ms`, and returns their seats and numbers.
fn tick(pacing: &mut Pacing, now_ms: u64) -> Vec<(Seat, u64)> {
    std::iter::from_fn(|| match pacing.next(now_ms, now_ms)? {
        Due::Input { input, .. } => Some((input.seat, input.n)),
        Due::Leave { seat, .. } => Some((seat, u64::MAX)),
    })
    .collect()
}

#[derive(Debug, Clone)]
struct Line {
    hz: u32,
    tick_hz: u32,
    delay_ms: u64,
    jitter_ms: u64,
    /// How many inputs the client sends together.
    burst: usize,
    clock: f64,
    /// Time ranges in which the network delivers no input.
    stalls: Vec<std::ops::Range<u64>>,
    /// Whether the client generates inputs only on the frames of a 60 Hz display.
    has_frames: bool,
}

const CLEAN: Line = Line {
    hz: 30,
    tick_hz: 30,
    delay_ms: 100,
    jitter_ms: 0,
    burst: 1,
    clock: 1.0,
    stalls: Vec::new(),
    has_frames: true,
};

/// The result of one simulated minute: each tick's time and how long each of its inputs waited, and the expected number of inputs per tick.
struct Played(Vec<(u64, Vec<u64>)>, usize);

impl Played {
    fn even_share(&self, from_ms: u64) -> f64 {
        let ticks: Vec<_> = self.0.iter().filter(|(at_ms, _)| *at_ms >= from_ms).collect();
        ticks.iter().filter(|(_, waits)| waits.len() == self.1).count() as f64 / ticks.len() as f64
    }

    fn mean_wait_ms(&self, during: std::ops::Range<u64>) -> f64 {
        let ticks = self.0.iter().filter(|(at_ms, _)| during.contains(at_ms));
        let waits: Vec<u64> = ticks.flat_map(|(_, waits)| waits.iter().copied()).collect();
        waits.iter().sum::<u64>() as f64 / waits.len() as f64
    }
}

fn play(line: &Line, seed: u64) -> Played {
    let mut random = Xoshiro256PlusPlus::seed_from_u64(seed);
    let mut pacing = pacing(line.hz, line.tick_hz);
    let per_tick = (line.hz / line.tick_hz) as usize;
    let (mut up, mut down) = (VecDeque::<u64>::new(), VecDeque::<(u64, u16)>::new());
    let (mut made, mut held, mut arrived, mut applied) = (0, 0, 0, 0);
    let (mut steps_due, mut pace) = ((random.next_u64() % 100) as f64 / 100.0, 1.0);
    let mut frame_ms = (random.next_u64() % 17) as f64;
    let (mut ticks, mut played) = (1, Vec::new());
    for now_ms in 0..60_000 {
        let mut delayed = || {
            let at_ms = now_ms + line.delay_ms + random.next_u64() % (line.jitter_ms + 1);
            let stall = line.stalls.iter().find(|stall| stall.contains(&at_ms));
            stall.map_or(at_ms, |stall| stall.end)
        };
        while let Some((_, advised)) = down.pop_front_if(|(at_ms, _)| *at_ms <= now_ms) {
            pace = f64::from(advised) / 1_000.0;
        }
        steps_due += f64::from(line.hz) / 1_000.0 * pace * line.clock;
        if !line.has_frames || now_ms as f64 >= frame_ms {
            frame_ms += 1_000.0 / 60.0;
            while steps_due >= 1.0 {
                steps_due -= 1.0;
                if made - applied < u64::from(line.hz) {
                    (made, held) = (made + 1, held + 1);
                }
                if held == line.burst {
                    up.extend(std::iter::repeat_n(delayed(), std::mem::take(&mut held)));
                }
            }
        }
        let due_ms = u64::div_ceil(ticks * 1_000, line.tick_hz.into());
        while up.pop_front_if(|at_ms| *at_ms <= now_ms).is_some() {
            arrived += 1;
            let offered = pacing.offer(now_ms, due_ms, input(1, arrived, "drive"));
            assert!(matches!(offered, Offered::Waits { .. }), "{offered:?}");
        }
        if now_ms == due_ms {
            ticks += 1;
            let mut waits = Vec::new();
            while let Some(Due::Input { input, waited_ms }) = pacing.next(now_ms, due_ms) {
                applied += 1;
                assert_eq!(input.n, applied, "each once, and in order");
                waits.extend(waited_ms);
            }
            assert!(waits.len() <= per_tick, "nobody is faster");
            played.push((now_ms, waits));
            down.extend(pacing.advice(now_ms).map(|(_, pace)| (delayed(), pace)));
        }
    }
    Played(played, per_tick)
}

/// Asserts that at least the fraction `even_min` of the ticks after the first second get exactly the expected number of inputs. Also
/// asserts that the mean wait after the first ten seconds is at most `wait_max_ms`.
#[track_caller]
fn check(line: Line, even_min: f64, wait_max_ms: f64) {
    for seed in 0..12 {
        let played = play(&line, seed);
        let (even, wait_ms) = (played.even_share(1_000), played.mean_wait_ms(10_000..60_000));
        assert!(
            even >= even_min && wait_ms <= wait_max_ms,
            "{line:?}, seed {seed}: {even} of the ticks are even, and inputs wait {wait_ms} ms"
        );
    }
}

#[test]
fn on_a_clean_line_every_tick_has_its_steps_and_an_input_waits_less_than_one() {
    let has_frames = false;
    check(Line { has_frames, ..CLEAN }, 0.998, 21.0);
    check(CLEAN, 0.998, 33.3);
    let (hz, tick_hz) = (60, 60);
    check(Line { hz, tick_hz, ..CLEAN }, 0.995, 25.0);
    // Without a pace, an input would wait half a tick for the next sync.
    check(
        Line {
            hz,
            tick_hz: 20,
            ..CLEAN
        },
        0.99,
        25.0 + 16.7,
    );
}

#[test]
fn a_long_step_waits_no_longer_than_one_of_30_hz() {
    for hz in [20, 10] {
        let line = Line {
            hz,
            tick_hz: hz,
            ..CLEAN
        };
        let has_frames = false;
        check(
            Line {
                has_frames,
                ..line.clone()
            },
            0.995,
            21.0,
        );
        check(line, 0.995, 35.0);
    }
}

#[test]
fn jitter_and_bursts_are_hidden_by_a_wait_that_fits_them() {
    check(Line { jitter_ms: 40, ..CLEAN }, 0.995, 60.0);
    check(
        Line {
            jitter_ms: 120,
            ..CLEAN
        },
        0.99,
        110.0,
    );
    let (jitter_ms, burst) = (40, 5);
    check(
        Line {
            jitter_ms,
            burst,
            ..CLEAN
        },
        0.99,
        130.0,
    );
    let delay_ms = 300;
    check(
        Line {
            delay_ms,
            jitter_ms,
            ..CLEAN
        },
        0.99,
        60.0,
    );
}

#[test]
fn a_clock_that_is_fast_or_slow_is_followed() {
    for clock in [1.02, 0.98, 1.04] {
        let jitter_ms = 40;
        check(
            Line {
                jitter_ms,
                clock,
                ..CLEAN
            },
            0.99,
            60.0,
        );
    }
}

#[test]
fn the_backlog_of_a_stall_is_worked_off_evenly_and_leaves_no_delay() {
    for seed in 0..12 {
        let stalls = Vec::from_iter(Some(20_000..22_000));
        let played = play(&Line { stalls, ..CLEAN }, seed);
        assert!(played.even_share(22_100) >= 0.995, "{}", played.even_share(22_100));
        assert!(played.mean_wait_ms(22_000..23_000) > 300.0);
        let wait_ms = played.mean_wait_ms(30_000..40_000);
        assert!(wait_ms < 40.0, "{wait_ms}");
    }
}

#[test]
fn one_hiccup_adds_no_lasting_delay_and_one_that_recurs_is_covered() {
    let stalls = Vec::from_iter(Some(20_000..20_150));
    let wait_ms = play(&Line { stalls, ..CLEAN }, 1).mean_wait_ms(24_000..27_000);
    assert!(wait_ms < 40.0, "{wait_ms}");
    let stalls = (1..30).map(|at| at * 2_000..at * 2_000 + 150).collect();
    let even = play(&Line { stalls, ..CLEAN }, 1).even_share(6_000);
    assert!(even >= 0.995, "{even}");
}

#[test]
fn other_inputs_take_no_step_and_keep_their_place() {
    let mut pacing = pacing(30, 30);
    assert!(matches!(pacing.offer(0, 34, input(1, 1, "honk")), Offered::Passes(_)));
    for (n, name) in (2..).zip(["drive", "honk", "honk", "drive", "honk"]) {
        assert!(matches!(pacing.offer(0, 34, input(1, n, name)), Offered::Waits { .. }));
    }
    assert!(pacing.leave_later(1, 1, 9));
    assert_eq!(tick(&mut pacing, 34), [(1, 2), (1, 3), (1, 4)]);
    assert_eq!(tick(&mut pacing, 67), [(1, 5), (1, 6), (1, u64::MAX)]);
}

#[test]
fn seats_take_turns_to_begin() {
    let mut pacing = pacing(40, 20);
    for (seat, n) in (1..=4).flat_map(|n| [(1, n), (2, n)]) {
        pacing.offer(0, 50, input(seat, n, "drive"));
    }
    assert_eq!(tick(&mut pacing, 50), [(2, 1), (1, 1), (2, 2), (1, 2)]);
    assert_eq!(tick(&mut pacing, 100), [(1, 3), (2, 3), (1, 4), (2, 4)]);
}

#[test]
fn a_flood_is_bounded_and_told_once() {
    let mut pacing = pacing(30, 30);
    let mut count = |seat, numbers: &mut dyn Iterator<Item = u64>| {
        let offers: Vec<_> = numbers.map(|n| pacing.offer(0, 34, input(seat, n, "drive"))).collect();
        let waiting = offers.iter().filter(|offer| !matches!(offer, Offered::Dropped));
        let overruns = offers.iter().filter(|offer| matches!(offer, Offered::Overruns));
        (waiting.count(), overruns.count())
    };
    assert_eq!(count(1, &mut std::iter::repeat_n(0, 1_000)), (29, 0));
    assert_eq!(count(2, &mut (1..10_000)), (BYTES_MAX / 80, 1));
}

//! Tests the capacity search on simulated nodes, whose trial results are noisy and sometimes lucky or unlucky.

use rand::{RngExt, SeedableRng};
use rand_xoshiro::Xoshiro256PlusPlus;

use super::*;

const MOST: u32 = 1_000_000;
const TRIALS_MAX: usize = 120;

type Log = Vec<(u32, Length, Outcome)>;

fn search(first: u32, most: u32, mut node: impl FnMut(u32, Length) -> Outcome) -> (Found, Log) {
    let (mut search, mut log) = (Search::new(first, most), Log::new());
    loop {
        match search.next() {
            Next::Done(found) => return (found, log),
            Next::Try { players, length } => {
                assert!((1..=most).contains(&players) && log.len() < TRIALS_MAX, "{log:?}");
                let outcome = node(players, length);
                log.push((players, length, outcome));
                search.hear(outcome);
            }
        }
    }
}

fn up_to(capacity: f64, players: u32) -> Outcome {
    match f64::from(players) / capacity {
        fullness if fullness <= 1.0 => Outcome::Held { fullness },
        _ => Outcome::Failed,
    }
}

/// Runs `check` with a generator and a capacity from 30 to 100,000 for each seed, or for `ROOKERY_SEED`.
fn seeds(check: impl Fn(&mut Xoshiro256PlusPlus, f64) -> Result<(), String>) {
    let one = std::env::var("ROOKERY_SEED").ok().map(|seed| seed.parse().unwrap());
    for seed in one.map_or(0..2_000, |seed: u64| seed..seed + 1) {
        let mut random = Xoshiro256PlusPlus::seed_from_u64(seed);
        let capacity = 10_f64.powf(random.random_range(1.5..5.0));
        check(&mut random, capacity).unwrap_or_else(|fault| panic!("seed {seed}, capacity {capacity}: {fault}"));
    }
}

fn within_a_fifth(capacity: f64, (found, log): (Found, Log)) -> Result<(), String> {
    let share = f64::from(found.players) / capacity;
    let is_near = (0.8..=1.0).contains(&share) && found.failed.is_some_and(|failed| failed > found.players);
    is_near.then_some(()).ok_or_else(|| format!("{found:?} after {log:?}"))
}

#[test]
fn a_noisy_node_holds_what_is_found_and_not_a_fifth_more() {
    seeds(|random, capacity| {
        // A node whose ticks are late before its processors are full gives no warning.
        let warning = if random.random_bool(0.5) { 1.0 } else { 0.1 };
        let first = random.random_range(1..500);
        let found = search(first, MOST, |players, _| {
            match up_to(capacity * random.random_range(1.0..1.08), players) {
                Outcome::Held { fullness } => Outcome::Held {
                    fullness: fullness * warning,
                },
                failed => failed,
            }
        });
        let share = f64::from(found.0.players) / capacity;
        let is_near = (0.83..=1.03).contains(&share);
        is_near.then_some(()).ok_or_else(|| format!("{found:?}"))
    });
}

#[test]
fn no_single_trial_misleads_it() {
    seeds(|random, capacity| {
        let (wrong, mut count) = (random.random_range(0..20), 0);
        let found = search(20, MOST, |players, _| {
            count += 1;
            match up_to(capacity, players) {
                Outcome::Held { .. } if count == wrong => Outcome::Failed,
                Outcome::Failed if count == wrong => Outcome::Held { fullness: 0.3 },
                outcome => outcome,
            }
        });
        within_a_fifth(capacity, found)
    });
}

#[test]
fn a_lucky_step_and_a_lucky_confirmation_are_not_enough() {
    seeds(|_, capacity| {
        let mut is_lucky = true;
        let found = search(20, MOST, |players, length| match length {
            Length::Step => up_to(1.5 * capacity, players),
            Length::Confirmation if std::mem::take(&mut is_lucky) => Outcome::Held { fullness: 1.0 },
            Length::Confirmation | Length::LongStep => up_to(capacity, players),
        });
        within_a_fifth(capacity, found)
    });
}

#[test]
fn whatever_happens_it_ends_and_names_only_what_held_twice_at_length() {
    seeds(|random, capacity| {
        let most = capacity as u32;
        let (found, log) = search(20, most, |players, _| match random.random_range(0..10) {
            0 => Outcome::Refused {
                admitted: random.random_range(0..=players),
            },
            1..4 => Outcome::Failed,
            _ => Outcome::Held {
                fullness: random.random_range(0.0..1.0),
            },
        });
        let of_it = |(players, length, _): &&_| *players == found.players && *length == Length::Confirmation;
        let last = log.iter().rev().take_while(of_it);
        let holds = last.filter(|(.., outcome)| matches!(outcome, Outcome::Held { .. }));
        let has_failed = |failed| {
            let mut trials = log.iter();
            trials.any(|(players, _, outcome)| *players == failed && !matches!(outcome, Outcome::Held { .. }))
        };
        let is_right =
            (found.players == 0 || holds.count() >= 2) && found.failed.map_or(found.players == most, has_failed);
        is_right.then_some(()).ok_or_else(|| format!("{found:?} after {log:?}"))
    });
}

#[test]
fn a_hard_limit_is_found_exactly_and_tried_once() {
    let (found, log) = search(20, MOST, |players, _| match players {
        ..=100 => Outcome::Held { fullness: 0.0 },
        _ => Outcome::Refused { admitted: 100 },
    });
    let tried: Vec<u32> = log.iter().map(|(players, ..)| *players).collect();
    assert_eq!(tried, [20, 40, 80, 160, 100, 100, 100]);
    assert_eq!((found.players, found.failed), (100, Some(160)));
}

#[test]
fn it_climbs_slowly_near_a_full_node() {
    let (_, log) = search(20, MOST, |players, _| up_to(700.0, players));
    assert_eq!(log.iter().map(|(players, ..)| *players).max(), Some(736));
}

#[test]
fn it_says_when_nothing_holds_and_when_nothing_runs_out() {
    let (none, _) = search(20, MOST, |_, _| Outcome::Failed);
    assert_eq!((none.players, none.failed), (0, Some(1)));
    let (all, _) = search(20, 50, |players, _| up_to(1e6, players));
    assert_eq!((all.players, all.failed), (50, None));
}

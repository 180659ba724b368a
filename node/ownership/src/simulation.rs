//! Simulates clusters: nodes, matches, clients and the database, with everything between them lost, delayed, repeated
//! and reordered, while nodes stop and start and clocks jump.
//!
//! Each seed is one run. `ROOKERY_SEEDS=n` runs n seeds. A failing run prints its seed, and `ROOKERY_SEED=n` runs that seed with a trace of
//! its events.

mod client;
mod driving;
mod faults;
mod node;
mod scenarios;
mod store;
mod world;

use rookery_features::scaled;

use self::world::{Counts, World};
use crate::breaks::{self, Break};
use crate::testing::invariants::Broken;

const SEEDS: u64 = 2_000;

/// The number of seeds within which the simulation must detect a deliberately planted bug.
const SEEDS_PER_BREAK: u64 = 2_000;

fn seeds() -> Vec<u64> {
    match std::env::var("ROOKERY_SEED") {
        Ok(seed) => vec![seed.parse().unwrap()],
        Err(_) => {
            let count = std::env::var("ROOKERY_SEEDS").map_or(scaled(SEEDS, 5 * SEEDS), |count| count.parse().unwrap());
            (0..count).collect()
        }
    }
}

/// Runs a simulation, and prints its seed if it panics.
fn run(seed: u64) -> Result<Counts, Broken> {
    let result = std::panic::catch_unwind(|| World::new(seed).run());
    result.unwrap_or_else(|panic| {
        eprintln!("this was ROOKERY_SEED={seed}");
        std::panic::resume_unwind(panic)
    })
}

#[test]
fn whatever_fails_no_invariant_breaks() {
    let mut all = Counts::default();
    let seeds = seeds();
    let count = seeds.len() as u64;
    for seed in seeds {
        let counts = run(seed).unwrap_or_else(|broken| panic!("{broken:?} with ROOKERY_SEED={seed}"));
        all.cleared += counts.cleared;
        all.taken_over += counts.taken_over;
        all.claimed += counts.claimed;
        all.lost += counts.lost;
        all.moved += counts.moved;
        all.claimed_early += counts.claimed_early;
    }
    println!("{all:?}");
    let is_hard =
        all.taken_over.min(all.claimed).min(all.lost).min(all.moved) > count / 100 && all.claimed_early > count / 200;
    assert!(is_hard || count < SEEDS, "the seeds are too easy: {all:?}");
}

/// Plants the bug `what`, and returns the first invariant that a seed then violates.
fn first_broken(what: Break) -> Option<Broken> {
    breaks::with(what, || (0..SEEDS_PER_BREAK).find_map(|seed| run(seed).err()))
}

#[test]
fn a_backup_that_takes_old_appends_is_found() {
    assert_eq!(first_broken(Break::NoEpochCheck), Some(Broken::OneOwnerIsHeard));
}

#[test]
fn an_owner_that_releases_early_is_found() {
    assert_eq!(first_broken(Break::ClearEarly), Some(Broken::ClearedIsKept));
}

#[test]
fn taking_over_on_suspicion_is_found() {
    assert_eq!(first_broken(Break::TakeOverOnSuspicion), Some(Broken::OneOwnerIsHeard));
}

#[test]
fn a_verdict_without_the_database_as_witness_is_found() {
    assert_eq!(
        first_broken(Break::VerdictWithoutWitness),
        Some(Broken::NoHealthyMatchIsWrittenOff)
    );
}

#[test]
fn a_copy_that_is_thrown_away_while_it_waits_is_found() {
    assert_eq!(
        first_broken(Break::RetakeWhileRebuilding),
        Some(Broken::NoHealthyMatchIsWrittenOff)
    );
}

#[test]
fn a_pair_that_is_given_up_by_a_minority_is_found() {
    assert_eq!(
        first_broken(Break::GiveUpWithoutMajority),
        Some(Broken::GivenUpHoldsNoLease)
    );
}

#[test]
fn a_lease_that_is_held_for_too_long_is_found() {
    assert_eq!(first_broken(Break::HoldTooLong), Some(Broken::OneOwnerIsHeard));
}

#[test]
fn a_lease_that_counts_from_the_answer_is_found() {
    assert_eq!(first_broken(Break::CountFromAnswer), Some(Broken::GivenUpHoldsNoLease));
}

//! A model checker: visits every state that three nodes with one match can reach with a bounded number of faults, and checks the invariants
//! in each. It runs the real state machines.
//!
//! Only the timing of leases is assumed here: that a third node takes a match over after the owner's own clock has ended its lease. The
//! simulation checks that, with clocks.

mod hashed;
mod state;
mod steps;

use std::collections::{HashSet, VecDeque};

use self::hashed::Mix;
use self::state::{Action, Bounds, State};
use self::steps::Steps;
use crate::breaks::{self, Break};
use crate::testing::invariants::Broken;

/// The default search's bounds: two events and two faults of any kind (725,263 states). `of_kind` is in [`state::Fault`] order.
const SHALLOW: Bounds = Bounds {
    events: 2,
    faults: 2,
    of_kind: [2, 2, 2, 2, 1],
};

/// The bounds of the deep search, with three faults: of any kind with one event (7,186,447 states), and of most kinds with two (12,980,329
/// states). That takes some five minutes, so they are searched only with `ROOKERY_SEARCH=deep`.
const DEEP: [Bounds; 2] = [
    Bounds {
        events: 1,
        faults: 3,
        of_kind: [2, 2, 2, 2, 1],
    },
    Bounds {
        events: 2,
        faults: 3,
        of_kind: [2, 2, 1, 1, 0],
    },
];

/// A violated invariant, and the sequence of actions that leads to it.
#[derive(Debug)]
struct Found {
    broken: Broken,
    #[expect(dead_code, reason = "it is printed")]
    actions: Vec<Action>,
}

/// Visits all reachable states breadth-first. Returns their number, or the first violation of an invariant.
fn search(bounds: Bounds) -> Result<usize, Box<Found>> {
    let first = State::new(bounds);
    let mut seen = HashSet::<u64, Mix>::from_iter([first.fingerprint()]);
    // How each state came about: the state before, and what happened then.
    let mut steps: Vec<(usize, Action)> = Vec::new();
    let mut open = VecDeque::from([(0, first)]);
    let mut known = Steps::default();
    let mut actions = Vec::new();
    while let Some((step, state)) = open.pop_front() {
        state.actions(&mut actions);
        for action in actions.drain(..) {
            match state.after(&action, &mut known) {
                Ok(Some(next)) if seen.insert(next.fingerprint()) => {
                    steps.push((step, action));
                    open.push_back((steps.len(), next));
                }
                Ok(_) => {}
                Err(broken) => {
                    let before = |step: &usize| step.checked_sub(1).map(|last| steps[last].0);
                    let way = std::iter::successors(Some(step), before).filter(|step| *step > 0);
                    let mut actions: Vec<Action> = way.map(|step| steps[step - 1].1.clone()).collect();
                    actions.reverse();
                    actions.push(action);
                    return Err(Box::new(Found { broken, actions }));
                }
            }
        }
    }
    Ok(seen.len())
}

fn check(bounds: Bounds) {
    let states = search(bounds).unwrap_or_else(|found| panic!("{found:#?}"));
    println!("{states} states with {bounds:?}");
}

#[test]
fn no_state_breaks_an_invariant() {
    check(SHALLOW);
    if std::env::var("ROOKERY_SEARCH").is_ok_and(|how| how == "deep") {
        DEEP.into_iter().for_each(check);
    }
}

/// The invariant that breaks with a planted fault.
fn broken_by(what: Break) -> Option<Broken> {
    let found = breaks::with(what, || search(SHALLOW)).err()?;
    Some(found.broken)
}

#[test]
fn a_backup_that_takes_old_appends_is_found() {
    assert_eq!(broken_by(Break::NoEpochCheck), Some(Broken::OneOwnerIsHeard));
}

#[test]
fn an_owner_that_releases_early_is_found() {
    assert_eq!(broken_by(Break::ClearEarly), Some(Broken::ClearedIsKept));
}

/// The search finds a backup that acknowledges after its lease has expired. The row names it as an owner without a backup, so a third node
/// may claim the match while the previous owner still gets acknowledgements.
#[test]
fn a_backup_that_acknowledges_without_its_lease_is_found() {
    assert_eq!(broken_by(Break::AcknowledgeWithoutLease), Some(Broken::OneOwnerIsHeard));
}

#[test]
fn a_backup_that_takes_records_during_an_exchange_is_found() {
    assert_eq!(broken_by(Break::AppendWhileExchanging), Some(Broken::ClearedIsKept));
}

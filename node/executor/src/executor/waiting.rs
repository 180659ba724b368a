//! Decides which inputs wait for their match's next tick: paced inputs and, in a match without pacing, quiet inputs (those that send
//! nothing).
//!
//! Most inputs of a game with synced state only change that state, which players see at the next tick. Calling the guest for each input on
//! arrival, with cold caches, costs several times as much as making the same calls in a row before the tick. But an input that sends
//! something must not wait. So a module's inputs are sorted into kinds, and a kind waits once it has proved *quiet*.
//!
//! Pure. Invariant: a kind that had an effect before its tick, even once, never waits again.

#![deny(clippy::disallowed_methods)]

use std::time::Duration;

use rookery_protocol::peer::UpBody;
use rookery_state::steps::StepRule;

/// After each run of this many inputs of one kind, the worker decides whether that kind may wait for the tick.
pub(super) const TRIAL_INPUTS: u32 = 1_000;

/// The highest average cost at which a kind of input may wait for the tick. Costlier inputs would delay the tick.
const COST_MAX: Duration = Duration::from_micros(100);

/// How many leading bytes of a JSON input are examined to determine its kind.
const NAME_BYTES_MAX: usize = 48;

const KINDS: usize = 61;

/// Which inputs of a match wait for its tick.
#[derive(Debug, Clone)]
pub(super) enum Waiting {
    Paced(StepRule),
    Quiet(Kinds),
}

impl Waiting {
    pub(super) fn covers(&self, body: &UpBody) -> bool {
        match (self, body) {
            (Self::Paced(rule), UpBody::Input { data, .. } | UpBody::FrameInput { data, .. }) => rule.is_step(data),
            (Self::Paced(_), _) => false,
            (Self::Quiet(kinds), _) => kind_of(body).is_some_and(|kind| kinds.has(kind)),
        }
    }
}

/// Classifies an input that a frame of synced state acknowledges. `None` for any other message, since that gets its own reply.
pub(super) fn kind_of(body: &UpBody) -> Option<Kind> {
    match body {
        UpBody::FrameInput { n: 1.., data, .. } => Some(Kind::of(data)),
        _ => None,
    }
}

/// A bit set of input kinds.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(super) struct Kinds(u64);

/// A class of similar inputs. For a JSON object it is a hash of the letters in the first member, usually `type`; otherwise a hash of the
/// length. A collision only costs the optimization of waiting for the tick.
#[derive(Debug, Clone, Copy)]
pub(super) struct Kind(usize);

/// Tracks which kinds of input are quiet (they send nothing, so they may wait for the tick), for one module version on one thread.
#[derive(Debug, Default)]
pub(super) struct QuietKinds {
    quiet: Kinds,
    loud: Kinds,
    /// For each kind of input, the count and total cost of its inputs in the current trial run.
    runs: Vec<(u32, Duration)>,
}

impl Kind {
    fn of(input: &[u8]) -> Self {
        let Some(members) = input.strip_prefix(b"{\"") else {
            return Self(input.len() % KINDS);
        };
        let first = members.iter().take(NAME_BYTES_MAX).take_while(|byte| **byte != b',');
        let letters = first.filter(|byte| byte.is_ascii_alphabetic());
        Self(letters.fold(0, |hash: usize, byte| hash.wrapping_mul(33) ^ usize::from(*byte)) % KINDS)
    }
}

impl Kinds {
    fn has(self, kind: Kind) -> bool {
        self.0 >> kind.0 & 1 == 1
    }

    fn set(&mut self, kind: Kind, is_in: bool) {
        self.0 = self.0 & !(1 << kind.0) | u64::from(is_in) << kind.0;
    }
}

impl QuietKinds {
    /// The kinds of input that may wait for the next tick, or `None` if there are none.
    pub(super) fn waiting(&self) -> Option<Kinds> {
        Some(Kinds(self.quiet.0 & !self.loud.0)).filter(|kinds| kinds.0 != 0)
    }

    /// Stops every kind of input from waiting for the tick until it passes another trial run. Called when a long guest call was left to
    /// finish on its own thread, because such a call's cost is not counted here.
    pub(super) fn doubt(&mut self) {
        self.quiet = Kinds::default();
    }

    /// Records an input that the match has processed, with its cost and whether it was quiet (sent nothing).
    pub(super) fn count(&mut self, kind: Kind, was_quiet: bool, cost: Duration) {
        if !was_quiet {
            return self.loud.set(kind, true);
        }
        self.runs.resize(KINDS, Default::default());
        let run = &mut self.runs[kind.0];
        *run = (run.0 + 1, run.1 + cost);
        if run.0 == TRIAL_INPUTS {
            self.quiet.set(kind, std::mem::take(run).1 <= COST_MAX * TRIAL_INPUTS);
        }
    }
}

#[cfg(test)]
mod tests {
    use rand_xoshiro::Xoshiro256PlusPlus;
    use rand_xoshiro::rand_core::{Rng, SeedableRng};

    use super::*;

    #[test]
    fn a_kind_waits_after_its_trial_unless_it_is_costly_or_was_ever_loud() {
        for seed in 0..20 {
            let (mut random, mut kinds) = (Xoshiro256PlusPlus::seed_from_u64(seed), QuietKinds::default());
            let (mut counted, mut was_loud) = ([0; 3], [false; 3]);
            for _ in 0..10 * TRIAL_INPUTS {
                let (at, x) = (random.next_u32() as usize % 3, random.next_u32());
                let name = ["move", "fire", "search"][at];
                let kind = Kind::of(format!(r#"{{"type":"{name}","x":{x}}}"#).as_bytes());
                let is_due = counted[at] >= TRIAL_INPUTS && !was_loud[at] && name != "search";
                assert_eq!(kinds.waiting().is_some_and(|all| all.has(kind)), is_due, "seed {seed}");
                let is_loud = name == "fire" && x % 2_000 == 0;
                kinds.count(kind, !is_loud, COST_MAX * if name == "search" { 2 } else { 1 });
                (counted[at], was_loud[at]) = (counted[at] + 1, was_loud[at] || is_loud);
            }
        }
    }
}

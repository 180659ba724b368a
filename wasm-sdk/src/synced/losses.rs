//! Warns of a field whose changes [`Synced::step`](super::Synced::step) keeps rounding away. They cannot be kept, since a client that
//! predicts the row does not have them. One loss means nothing: it takes a run of them in one direction.

use std::cell::RefCell;
use std::f64::consts::TAU;

use super::shape::Form;
use super::stepping::{Spot, mixed};

const RUN: i32 = 30;

/// A run ends after so many steps, of any rows, without a loss. So the odd place at which a row is put for each round makes none.
const GAP: u64 = 500;

/// A smaller part of a step is the noise of arithmetic.
const NOISE: f64 = 1e-4;

const ARRIVALS: usize = 256;

thread_local! {
    // A step has no context. On a node this is memory of the match, so it is undone and replayed with the rest.
    static LOSSES: RefCell<Losses> = const { RefCell::new(Losses::NONE) };
}

/// Which change is lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum When {
    Within,
    Between,
}

#[derive(Debug)]
struct Run {
    field: u64,
    when: When,
    /// Below 0 for losses downwards.
    length: i32,
    at_step: u64,
    /// It was told, or is no fault.
    is_over: bool,
}

/// What the steps of one match have lost.
#[derive(Debug)]
pub(super) struct Losses {
    steps: u64,
    /// At most two for each field.
    runs: Vec<Run>,
    /// Hashes of fields with the exact values that have lately moved them.
    arrivals: Vec<u64>,
    untold: Vec<String>,
}

/// Counts a step, and calls `round`.
pub(super) fn of_next_step(round: impl FnOnce(&mut Losses)) {
    LOSSES.with_borrow_mut(|losses| {
        losses.steps += 1;
        round(losses);
    });
}

/// Returns a line for the log, if there is one.
pub(super) fn take_line() -> Option<String> {
    LOSSES.with_borrow_mut(|losses| losses.untold.pop())
}

/// Begins anew, for tests in which one match follows another.
pub(super) fn forget() {
    if LOSSES.with_borrow(|losses| losses.steps > 0) {
        LOSSES.set(Losses::NONE);
    }
}

impl Losses {
    const NONE: Losses = Losses {
        steps: 0,
        runs: Vec::new(),
        arrivals: Vec::new(),
        untold: Vec::new(),
    };

    /// Notes the exact value with which a step has moved a field.
    pub(super) fn arrive(&mut self, spot: &Spot<'_>, value: f64) {
        self.arrivals.resize(ARRIVALS, 0);
        let (places, hash) = arrival(spot, value);
        places.into_iter().for_each(|at| self.arrivals[at] = hash);
    }

    /// Notes that `wanted` became `rounded`.
    pub(super) fn lose(&mut self, spot: &Spot<'_>, when: When, wanted: f64, rounded: f64) {
        let steps = match spot.form {
            Form::Fixed(scale) => wanted * scale,
            Form::Angle(bits) => wanted * (f64::from(1u32 << bits) / TAU),
            Form::Plain | Form::Bytes => return,
        };
        // In steps, so that whole turns of an angle do not count.
        let lost = steps - (steps + 0.5).floor();
        if !lost.is_finite() || lost.abs() < NOISE {
            return;
        }
        let field = spot.field;
        let found = self.runs.iter().position(|run| (run.field, run.when) == (field, when));
        let position = found.unwrap_or_else(|| {
            self.runs.push(Run {
                field,
                when,
                length: 0,
                at_step: 0,
                is_over: false,
            });
            self.runs.len() - 1
        });
        let run = &mut self.runs[position];
        // `ship.angle = aim` looks like `v *= 0.95` that is stuck, but loses nothing. Only the first moves and then rests by one value.
        let (places, hash) = arrival(spot, wanted);
        run.is_over |= when == When::Within && places.iter().any(|at| self.arrivals.get(*at) == Some(&hash));
        if run.is_over {
            return;
        }
        let sign = if lost > 0.0 { 1 } else { -1 };
        let goes_on = run.length.signum() == sign && self.steps - run.at_step <= GAP;
        run.length = if goes_on { run.length + sign } else { sign };
        run.at_step = self.steps;
        run.is_over = run.length.abs() == RUN;
        if run.is_over {
            let name = spot.path();
            let (what, remedy) = match when {
                When::Within => (
                    format!("the step function's changes of {name}"),
                    "round it in the step function",
                ),
                When::Between => (
                    format!("what is done to {name} between steps"),
                    "change it in one place only",
                ),
            };
            self.untold.push(format!(
                "step keeps rounding away {what}: {wanted} became {rounded}. Give the field a finer type, or {remedy}"
            ));
        }
    }
}

/// An arrival has two places, since another field of the same step may take one of them.
fn arrival(spot: &Spot<'_>, value: f64) -> ([usize; 2], u64) {
    let hash = mixed(spot.field, value.to_bits());
    ([56, 48].map(|shift| (hash >> shift) as usize % ARRIVALS), hash)
}

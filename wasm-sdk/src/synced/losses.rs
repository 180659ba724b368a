//! Warns about a field whose changes [`Synced::step`](super::Synced::step) keeps rounding away. Such changes cannot be kept, since a client
//! that predicts the row does not have them. A single loss is harmless, so only a run of losses in one direction causes a warning.

use std::cell::RefCell;
use std::f64::consts::TAU;

use super::shape::Form;
use super::stepping::{Spot, mixed};

const RUN: i32 = 30;

/// A run of rounding losses is reset after this many steps, on any rows, without a loss. So placing a row at an off-grid position once a
/// round causes no warning.
const GAP: u64 = 500;

/// Rounding losses below this fraction of a grid step are ignored as floating-point noise.
const NOISE: f64 = 1e-4;

const ARRIVALS: usize = 256;

thread_local! {
    // A step has no context. On a node this is memory of the match, so it is undone and replayed with the rest.
    static LOSSES: RefCell<Losses> = const { RefCell::new(Losses::NONE) };
}

/// When the change that was rounded away was made: within the step function, or between steps.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum When {
    Within,
    Between,
}

#[derive(Debug)]
struct Run {
    field: u64,
    when: When,
    /// The number of consecutive rounding losses in one direction. Negative for downward losses.
    length: i32,
    at_step: u64,
    /// Whether the field needs no more tracking: its warning was issued, or its losses turned out to be harmless.
    is_over: bool,
}

/// Tracks the changes that `Synced::step` has rounded away in one match.
#[derive(Debug)]
pub(super) struct Losses {
    steps: u64,
    /// The current runs of rounding losses. Each field has at most two: within steps, and between steps.
    runs: Vec<Run>,
    /// A small cache of hashes of a field and the exact value that recently moved it. It spots repeats of a value, which lose nothing.
    arrivals: Vec<u64>,
    untold: Vec<String>,
}

/// Counts one `Synced::step`, and calls `round` with the match's loss tracker.
pub(super) fn of_next_step(round: impl FnOnce(&mut Losses)) {
    LOSSES.with_borrow_mut(|losses| {
        losses.steps += 1;
        round(losses);
    });
}

/// Takes a pending warning about rounding losses, if there is one.
pub(super) fn take_line() -> Option<String> {
    LOSSES.with_borrow_mut(|losses| losses.untold.pop())
}

/// Resets the loss tracker, for tests that run several matches in a row.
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

    /// Records the exact value, before rounding, to which a step has moved a field.
    pub(super) fn arrive(&mut self, spot: &Spot<'_>, value: f64) {
        self.arrivals.resize(ARRIVALS, 0);
        let (places, hash) = arrival(spot, value);
        places.into_iter().for_each(|at| self.arrivals[at] = hash);
    }

    /// Records that a field's value `wanted` was rounded to `rounded`, and queues a warning after a run of such losses.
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

/// Returns the hash and two cache positions for a field's value. There are two since another field in the step may overwrite one.
fn arrival(spot: &Spot<'_>, value: f64) -> ([usize; 2], u64) {
    let hash = mixed(spot.field, value.to_bits());
    ([56, 48].map(|shift| (hash >> shift) as usize % ARRIVALS), hash)
}

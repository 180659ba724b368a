//! Analyzes object literals, so that the object can be created with its first fields already in place, and each of them is then set by a
//! plain store. No script can observe the object in between.

use std::collections::BTreeMap;

use crate::bytecode::{Op, Step};
use crate::description::Atom;
use crate::flow::Flow;

/// How many steps after the creation of an object literal are searched for its fields.
const STEPS_MAX: usize = 400;

/// The fields of a function's object literals. Both maps are keyed by the index of a step.
#[derive(Default)]
pub(crate) struct Literals {
    /// For each step that creates an object literal, the fields that the object is created with.
    pub(crate) names: BTreeMap<usize, Vec<Atom>>,
    /// For each step that defines a field of a literal, that field's index in the literal's `names`.
    pub(crate) places: BTreeMap<usize, u32>,
}

impl Literals {
    pub(crate) fn of(steps: &[Step], flow: &Flow) -> Self {
        let mut literals = Self::default();
        let reached = || (0..steps.len()).filter_map(|index| Some((index, steps[index].op, flow.depths[index]?)));
        let all: Vec<_> = reached().collect();
        for (position, (made, _, below)) in all.iter().enumerate().filter(|(_, step)| step.1 == Op::Object) {
            let mut names = Vec::new();
            for (index, op, depth) in all[position + 1..].iter().take(STEPS_MAX) {
                match op {
                    Op::DefineField(name) if *depth == below + 2 && !names.contains(name) => {
                        literals.places.insert(*index, names.len() as u32);
                        names.push(*name);
                    }
                    _ if depth.saturating_sub(reach(*op)) > *below => {}
                    _ => break,
                }
            }
            literals.names.insert(*made, names);
        }
        literals
    }

    /// The size in bytes of all lists of field names, including their terminators.
    pub(crate) fn bytes(&self) -> u32 {
        self.names.values().map(|names| 4 * (names.len() as u32 + 1)).sum()
    }
}

/// How many values of the stack an operation may look at or pass on.
fn reach(op: Op) -> u16 {
    match op {
        Op::DefineField(_) | Op::CheckObjectAndKey => 2,
        Op::Method(_) | Op::CheckKey | Op::CheckObject | Op::Jump(_) | Op::Throw => 1,
        _ => op.effect().0,
    }
}

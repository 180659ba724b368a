//! Control-flow analysis of a function's bytecode. Its results depend only on the jumps, so they hold whether compiled code or the
//! interpreter has reached an instruction.

use std::collections::{BTreeMap, BTreeSet};

use crate::bytecode::{Check, Op, Step, Variable};
use crate::description::Function;

pub(crate) struct Flow {
    /// The depth of the stack before each step; none if it is never reached.
    pub(crate) depths: Vec<Option<u16>>,
    /// The bytecode offsets that a jump leads to, or that a `finally` block returns to.
    pub(crate) targets: BTreeSet<u32>,
    /// For each step, whether a backward jump can make it run again.
    pub(crate) repeats: Vec<bool>,
    /// For each local, whether some step may find it uninitialized. The others need no checks.
    pub(crate) is_checked: Vec<bool>,
}

#[derive(Clone, PartialEq)]
struct State {
    /// For each value on the stack, whether it is the marker that a `try` or a loop pushes.
    marks: Vec<bool>,
    /// The locals that may be uninitialized.
    unset: BTreeSet<u16>,
}

impl Flow {
    /// Analyzes a function's control flow. Returns `None` if the function must not be compiled.
    pub(crate) fn of(function: &Function, steps: &[Step]) -> Option<Self> {
        let index_of = |at: u32| Some(steps.partition_point(|step| step.at < at)).filter(|it| *it < steps.len());
        let mut flow = Self {
            depths: vec![None; steps.len()],
            targets: steps.iter().filter_map(|step| step.op.target()).collect(),
            repeats: vec![false; steps.len()],
            is_checked: function.captured.clone(),
        };
        let after_finally = steps.iter().filter(|step| matches!(step.op, Op::Finally(_)));
        flow.targets.extend(after_finally.map(|step| step.next));
        let (marks, unset) = (Vec::new(), BTreeSet::new());
        let mut states = BTreeMap::from([(0, State { marks, unset })]);
        let mut waiting = BTreeSet::from([0]);
        while let Some(first) = waiting.pop_first() {
            let mut state = states[&first].clone();
            let mut reach = |at: u32, state: &State| {
                let index = index_of(at)?;
                let known = states.entry(index).or_insert_with(|| {
                    waiting.insert(index);
                    state.clone()
                });
                if !state.unset.is_subset(&known.unset) {
                    known.unset.extend(&state.unset);
                    waiting.insert(index);
                }
                (known.marks.len() == state.marks.len()).then_some(())
            };
            for (index, step) in steps.iter().enumerate().skip(first) {
                flow.depths[index] = Some(state.marks.len() as u16);
                flow.note(step.op, &mut state)?;
                if let Some(target) = step.op.target() {
                    let mut there = state.clone();
                    match step.op {
                        Op::Catch(_) => *there.marks.last_mut()? = false,
                        Op::Finally(_) => there.marks.push(false),
                        _ => {}
                    }
                    reach(target, &there)?;
                }
                if !step.op.goes_on() {
                    break;
                }
                if steps.get(index + 1)?.at == step.next && flow.targets.contains(&step.next) {
                    reach(step.next, &state)?;
                    break;
                }
            }
        }
        // From the end, so that this takes one pass however the loops nest.
        let mut lowest = u32::MAX;
        for (index, step) in steps.iter().enumerate().rev() {
            let back_to = if step.op == Op::EndFinally {
                Some(0)
            } else {
                step.op.target()
            };
            lowest = lowest.min(back_to.unwrap_or(u32::MAX));
            flow.repeats[index] = lowest <= step.at;
        }
        Some(flow)
    }

    fn note(&mut self, op: Op, state: &mut State) -> Option<()> {
        let (pops, pushes) = op.effect();
        let popped = state.marks.split_off(state.marks.len().checked_sub(pops.into())?);
        match op {
            Op::Shuffle(_, order) => state.marks.extend(order.iter().map(|from| popped[usize::from(*from)])),
            Op::Catch(_) => state.marks.push(true),
            Op::BeginLoop => state.marks.extend([false, false, true]),
            Op::LeaveTry => {
                state.marks.pop();
                state.marks.truncate(state.marks.iter().rposition(|is_mark| *is_mark)?);
                state.marks.push(false);
            }
            Op::Dynamic | Op::Refer(Variable::Local(_)) => return None,
            _ => state.marks.extend(std::iter::repeat_n(false, pushes.into())),
        }
        if let Op::Read(Variable::Local(local), check) | Op::Write(Variable::Local(local), check) = op {
            // A read without a check may pass the value on, as that of `this` does.
            let is_seen = check != Check::Nothing || matches!(op, Op::Read(..));
            *self.is_checked.get_mut(usize::from(local))? |=
                check == Check::Uninitialized || (is_seen && state.unset.contains(&local));
        }
        match op {
            Op::Uninitialize(local) => state.unset.insert(local),
            Op::Write(Variable::Local(local), _) => state.unset.remove(&local),
            _ => false,
        };
        Some(())
    }
}

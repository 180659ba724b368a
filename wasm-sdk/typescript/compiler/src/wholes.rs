//! Guesses which arithmetic works on small integers, from how a function indexes and counts. A wrong guess only costs a helper call.

use std::collections::BTreeSet;

use crate::bytecode::{Arithmetic, Op, Step, Variable};
use crate::flow::Flow;
use crate::layout::{tag, tag_of};

/// The number of propagation passes. Each pass carries a guess through one more variable.
const ROUNDS: usize = 3;

/// Guesses which steps work on small integers, and sets [`Step::is_whole`] for them.
pub(crate) fn guess(steps: &mut [Step], flow: &Flow) {
    let operands = operands(steps, flow);
    let is_int = |op: Op| matches!(op, Op::Push(bits) if tag_of(bits) == tag::INT);
    let keeps_whole = |op: Op| {
        use Arithmetic::{Add, Multiply, Remainder, Subtract};
        matches!(op, Op::Arithmetic(Add | Subtract | Multiply | Remainder))
    };
    let mut variables: BTreeSet<Variable> = BTreeSet::new();
    let mut is_whole = vec![false; steps.len()];
    for _ in 0..ROUNDS {
        // What is used as a whole number is made of some.
        for (index, step) in steps.iter().enumerate().rev() {
            let [first, last] = operands[index];
            let wanted = match step.op {
                Op::Element | Op::Count(_) => [None, last],
                Op::SetElement => [first, None],
                Op::Write(variable, _) if variables.contains(&variable) => [None, last],
                op if keeps_whole(op) && is_whole[index] => [first, last],
                Op::Read(variable, _) if is_whole[index] => {
                    variables.insert(variable);
                    [None, None]
                }
                _ => [None, None],
            };
            wanted.into_iter().flatten().for_each(|made| is_whole[made] = true);
        }
        // And what is made of whole numbers is one.
        for (index, step) in steps.iter().enumerate() {
            let any = operands[index].iter().flatten().any(|made| is_whole[*made]);
            let fits = |made: &Option<usize>| made.is_some_and(|made| is_whole[made] || is_int(steps[made].op));
            let all = operands[index].iter().all(fits);
            match step.op {
                Op::Length | Op::Bitwise(_) | Op::Count(_) => is_whole[index] = true,
                Op::Read(variable, _) => is_whole[index] |= variables.contains(&variable),
                Op::Write(variable, _) if operands[index][1].is_some_and(|made| is_whole[made]) => {
                    variables.insert(variable);
                }
                Op::Compare(_) => is_whole[index] |= any,
                op if keeps_whole(op) => is_whole[index] |= any && all,
                _ => {}
            }
        }
    }
    for (step, is_whole) in steps.iter_mut().zip(is_whole) {
        step.is_whole = is_whole;
    }
}

/// For each step, the indices of the steps that produced the two topmost stack values. `None` where a jump target lies in between.
fn operands(steps: &[Step], flow: &Flow) -> Vec<[Option<usize>; 2]> {
    let mut stack: Vec<Option<usize>> = Vec::new();
    let mut of_step = |(index, step): (usize, &Step)| {
        if flow.targets.contains(&step.at) {
            stack.clear();
        }
        let top = |below: usize| stack.iter().rev().nth(below).copied().flatten();
        let operands = [top(1), top(0)];
        let (pops, pushes) = step.op.effect();
        let mut popped: Vec<_> = (0..pops).map(|_| stack.pop().flatten()).collect();
        popped.reverse();
        match step.op {
            Op::Shuffle(_, order) => stack.extend(order.iter().map(|from| popped[usize::from(*from)])),
            _ => stack.extend(std::iter::repeat_n(Some(index), pushes.into())),
        }
        operands
    };
    steps.iter().enumerate().map(&mut of_step).collect()
}

//! Finds array destructuring patterns that only assign locals, such as `[key, value]`. If the values are at hand, no array is created.

use crate::bytecode::{DROP, DUP, Op, Step, Variable};
use crate::flow::Flow;

pub(crate) struct Pattern {
    /// The local that each element is assigned to. `None` for an element that is skipped.
    pub(crate) locals: Vec<Option<u16>>,
    /// The index of the pattern's last step.
    pub(crate) last: usize,
}

impl Pattern {
    pub(crate) fn at(steps: &[Step], flow: &Flow, first: usize) -> Option<Self> {
        let op = |index: usize| steps.get(index).map(|step| step.op);
        let (mut locals, mut last) = (Vec::new(), first + 1);
        (op(first)? == Op::BeginLoop).then_some(())?;
        while op(last)? != Op::EndLoop {
            (op(last)? == Op::StepLoop(0) && op(last + 1)? == DROP).then_some(())?;
            locals.push(match op(last + 2)? {
                Op::Write(Variable::Local(local), _) if !flow.is_checked[usize::from(local)] => Some(local),
                other if other == DROP => None,
                _ => return None,
            });
            last += 3;
        }
        Some(Self { locals, last })
    }

    /// Recognizes the statement `[a, b] = [c, d]`, where the step at `index` creates the array on the right.
    pub(crate) fn after_literal(steps: &[Step], flow: &Flow, index: usize) -> Option<Self> {
        let Self { locals, last } = Self::at(steps, flow, index + 2)?;
        let rest = steps.get(index + 1..=last + 1)?;
        let is_unused = rest[0].op == DUP && steps[last + 1].op == DROP;
        let is_straight = !rest.iter().any(|step| flow.targets.contains(&step.at));
        let fits = steps[index].op == Op::Array(locals.len() as u16);
        (is_unused && is_straight && fits).then_some(Self { locals, last: last + 1 })
    }

    /// Recognizes the pattern in `for (const [key, value] of …)`, where the step at `index` begins the loop's next iteration.
    pub(crate) fn of_loop(steps: &[Step], flow: &Flow, index: usize) -> Option<Self> {
        let (Op::StepLoop(0), Op::Branch(false, round)) = (steps[index].op, steps.get(index + 1)?.op) else {
            return None;
        };
        Self::at(steps, flow, steps.partition_point(|step| step.at < round)).filter(|it| it.locals.len() <= 2)
    }
}

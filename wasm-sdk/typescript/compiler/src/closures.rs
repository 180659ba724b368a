//! Finds the variables that are only ever assigned one function, as in `const away = (point) => …`. The result is a guess, which each call
//! through such a variable checks with a guard.

use std::collections::BTreeMap;

use crate::bytecode::{DUP, Op, Step, Variable};
use crate::description::Function;
use crate::layout::{tag, value};

/// For each function, maps the variables that are only ever assigned one function to the address of that function's bytecode.
pub(crate) fn of(functions: &[Function], steps: &[Vec<Step>]) -> Vec<BTreeMap<Variable, u32>> {
    let mut parents: BTreeMap<u64, usize> = BTreeMap::new();
    for (index, function) in functions.iter().enumerate() {
        parents.extend(function.constants.iter().map(|inner| (*inner, index)));
    }
    let declared = |mut index: usize, mut variable: Variable| loop {
        match variable {
            Variable::Local(local) => return (local >= functions[index].arguments).then_some((index, local)),
            Variable::Outer(outer) => {
                let parent = *parents.get(&value(tag::BYTECODE, functions[index].at))?;
                (index, variable) = (parent, functions[index].source(outer, &functions[parent])?);
            }
        }
    };
    let mut given: BTreeMap<(usize, u16), Option<u32>> = BTreeMap::new();
    for (index, steps) in steps.iter().enumerate() {
        let (mut made, mut last_target) = (None, 0);
        for step in steps {
            if let Op::Write(variable, _) = step.op
                && let Some(local) = declared(index, variable)
            {
                // The two sides of `? :` meet here.
                let made = made.filter(|_| step.at != last_target);
                given.entry(local).and_modify(|it| *it = None).or_insert(made);
            }
            last_target = step.op.target().unwrap_or(last_target);
            made = match step.op {
                Op::Closure(function) => Some(function),
                op => made.filter(|_| matches!(op, Op::Name(_)) || op == DUP),
            };
        }
    }
    let guess = |index: usize, step: &Step| match step.op {
        Op::Read(variable, _) => Some((variable, (*given.get(&declared(index, variable)?)?)?)),
        _ => None,
    };
    let guesses = |index: usize| steps[index].iter().filter_map(|step| guess(index, step)).collect();
    (0..steps.len()).map(guesses).collect()
}

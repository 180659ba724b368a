//! Resolves module-level variables at compile time. A module is evaluated once, so each of its variables has a fixed address, and a
//! variable that no function writes to is a constant.

use std::collections::{BTreeMap, BTreeSet};

use crate::bytecode::{Op, Step, Variable};
use crate::description::Description;
use crate::image::read;
use crate::layout::{UNINITIALIZED, tag, tag_of};

/// How a function reaches a variable that is declared outside it: through its closure, at a fixed address, or as a constant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Binding {
    /// The variable is reached through the closure at run time, because each closure has its own.
    Closure,
    At(u32),
    Constant(u64),
}

/// Returns the bindings of each function's outer variables. `steps` has the decoded bytecode of `description`'s functions, in order.
pub(crate) fn of(memory: &[u8], description: &Description, steps: &[Vec<Step>]) -> Vec<Vec<Binding>> {
    let functions = &description.functions;
    let index_of: BTreeMap<u32, usize> = functions.iter().map(|function| function.at).zip(0..).collect();
    let mut addresses: Vec<Option<Vec<u32>>> = vec![None; functions.len()];
    let mut written: BTreeSet<u32> = BTreeSet::new();
    let modules = description.modules.iter();
    let mut waiting: Vec<_> = modules
        .map(|module| (module.function, module.variables.clone(), module.has_run))
        .collect();
    while let Some((at, own, is_over)) = waiting.pop() {
        let Some(&index) = index_of.get(&at) else { continue };
        for step in &steps[index] {
            match step.op {
                Op::Write(Variable::Outer(outer), _) if !is_over => written.extend(own.get(usize::from(outer))),
                Op::Refer(Variable::Outer(outer)) => written.extend(own.get(usize::from(outer))),
                Op::Dynamic => written.extend(&own),
                _ => {}
            }
        }
        let inner = functions[index]
            .constants
            .iter()
            .filter(|it| tag_of(**it) == tag::BYTECODE);
        for inner in inner.filter_map(|it| index_of.get(&(*it as u32))) {
            let address = |outer: &Option<u16>| outer.and_then(|outer| own.get(usize::from(outer)).copied());
            let inherited = functions[*inner].inherited.iter().map(|it| address(it).unwrap_or(0));
            waiting.push((functions[*inner].at, inherited.collect(), false));
        }
        addresses[index] = Some(own);
    }
    let binding = |at: u32| match read::<8>(memory, at) {
        _ if at == 0 => Binding::Closure,
        value if value == UNINITIALIZED || written.contains(&at) => Binding::At(at),
        value => Binding::Constant(value),
    };
    let all = functions.iter().zip(addresses);
    all.map(|(function, own)| own.unwrap_or_else(|| vec![0; function.inherited.len()]))
        .map(|own| own.into_iter().map(binding).collect())
        .collect()
}

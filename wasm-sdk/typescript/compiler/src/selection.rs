//! Selects which of a script's functions are compiled. Each node translates the result to machine code, which takes time in proportion to
//! the size of the bytecode.

use std::collections::BTreeSet;

use crate::bytecode::{Op, Step};
use crate::description::{Description, Function};
use crate::layout::{tag, value};

/// The largest function to compile, in bytecode bytes. Larger ones are mostly tables built once. Offsets must also fit in 16 bits.
const CODE_BYTES_MAX: u32 = 16_000;

/// The most values that the frame of a compiled function may hold: its locals plus its operand stack.
const VALUES_MAX: usize = 1_000;

/// The limit on the total bytecode of all compiled functions. `FUNCTIONS_MAX` limits their number.
const ALL_BYTES_MAX: u32 = 400_000;
const FUNCTIONS_MAX: usize = 20_000;

/// The SDK files that run in each step of Rapier physics, and so are compiled. Only a script that uses Rapier has them.
const OF_RAPIER: &[&[u8]] = &[
    b"rapier-api",
    b"rapier-controllers",
    b"rapier-events",
    b"rapier-steps",
    b"rapier-worlds",
];

const SDK: &[u8] = b"rookery:";

/// The SDK files that run in most calls of a match, and so are always compiled.
const BUSY: &[&[u8]] = &[b"runner", b"context", b"codec", b"synced", b"arguments", b"tape"];

/// The SDK files that are compiled only if a schema uses them. A file counts as used if a closure that it created is alive.
const BUSY_IF_USED: &[&[u8]] = &[b"inputs", b"fitting", b"stepping"];

/// The names of the SDK methods that are compiled only if the script calls a method of that name: `Math.random`.
const BUSY_IF_CALLED: &[&str] = &["random"];

/// The files of the SDK that are compiled along with `stepping`.
const WITH_STEPPING: &[&[u8]] = &[b"losses", b"used-rows"];

/// Returns the indices of the functions to compile. If not all fit the limits, those with loops are preferred, and then the small ones.
pub(crate) fn choose(description: &Description, steps: &[Vec<Step>], top_levels: &[u32]) -> Vec<usize> {
    let (functions, called) = (&description.functions, called_methods(description, steps));
    let mut chosen: Vec<usize> = (0..functions.len()).collect();
    let busy = busy_files(functions, top_levels);
    chosen
        .retain(|index| is_worth_it(&functions[*index], &busy, &called) && !top_levels.contains(&functions[*index].at));
    let goes_back = |step: &Step| step.op.target().is_some_and(|target| target <= step.at);
    chosen.sort_by_cached_key(|index| (!steps[*index].iter().any(goes_back), functions[*index].code_len));
    chosen.truncate(FUNCTIONS_MAX);
    let mut bytes = 0;
    chosen.retain(|index| {
        bytes += functions[*index].code_len;
        bytes <= ALL_BYTES_MAX
    });
    // Neighbours in the source are busy together, and their caches share pages.
    chosen.sort_unstable();
    chosen
}

/// Returns the name of the SDK file that defines the function, without its extension. `None` for a function outside the SDK.
fn file_of_sdk(function: &Function) -> Option<&[u8]> {
    function.file.strip_prefix(SDK)?.split(|byte| *byte == b'.').next()
}

fn busy_files<'a>(functions: &'a [Function], top_levels: &[u32]) -> BTreeSet<&'a [u8]> {
    let outer = functions.iter().filter(|function| !top_levels.contains(&function.at));
    let inner: BTreeSet<u64> = outer.flat_map(|function| function.constants.iter().copied()).collect();
    let is_closure = |function: &&Function| function.has_objects && inner.contains(&value(tag::BYTECODE, function.at));
    let used = functions.iter().filter(is_closure).filter_map(file_of_sdk);
    let mut busy: BTreeSet<&[u8]> = used.filter(|file| BUSY_IF_USED.contains(file)).collect();
    if busy.contains(&b"stepping"[..]) {
        busy.extend(WITH_STEPPING);
    }
    busy.extend(BUSY.iter().chain(OF_RAPIER));
    busy
}

/// Returns the bytecode addresses of the methods in `BUSY_IF_CALLED` that the script's own code calls.
fn called_methods(description: &Description, steps: &[Vec<Step>]) -> BTreeSet<u32> {
    let own = description
        .functions
        .iter()
        .zip(steps)
        .filter(|(function, _)| file_of_sdk(function).is_none());
    let is_called = |name: &u32| own.clone().flat_map(|it| it.1).any(|step| step.op == Op::Method(*name));
    let names = BUSY_IF_CALLED
        .iter()
        .map(|name| description.names[*name])
        .filter(is_called);
    names
        .flat_map(|name| description.methods.range((name, 1)..=(name, u32::MAX)))
        .map(|method| method.1)
        .collect()
}

fn is_worth_it(function: &Function, busy: &BTreeSet<&[u8]>, called: &BTreeSet<u32>) -> bool {
    function.is_plain
        && function.code_len <= CODE_BYTES_MAX
        && function.captured.len() + usize::from(function.stack) <= VALUES_MAX
        && file_of_sdk(function).is_none_or(|file| busy.contains(file) || called.contains(&function.at))
}

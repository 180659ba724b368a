//! Which functions are compiled. Each node translates the result to machine code, which takes time in proportion to the bytecode.

use std::collections::BTreeSet;

use crate::bytecode::{Op, Step};
use crate::description::{Description, Function};
use crate::layout::{tag, value};

/// Larger functions are mostly tables that are built once. Places in the bytecode must also fit 16 bits.
const CODE_BYTES_MAX: u32 = 16_000;

/// The locals and the stack of one frame.
const VALUES_MAX: usize = 1_000;

/// The bytecode of all compiled functions, and their number.
const ALL_BYTES_MAX: u32 = 400_000;
const FUNCTIONS_MAX: usize = 20_000;

/// The files of the SDK that run in each step of Rapier. Only a script with Rapier has them.
const OF_RAPIER: &[&[u8]] = &[
    b"rapier-api",
    b"rapier-controllers",
    b"rapier-events",
    b"rapier-steps",
    b"rapier-worlds",
];

const SDK: &[u8] = b"rookery:";

/// The files of the SDK that run in most calls of a match.
const BUSY: &[&[u8]] = &[b"runner", b"context", b"codec", b"synced", b"arguments", b"tape"];

/// The files of the SDK that are compiled only if a schema uses them, which shows in the closures that they have made.
const BUSY_IF_USED: &[&[u8]] = &[b"inputs", b"fitting", b"stepping"];

/// The methods of the SDK that are compiled if the script calls one of their name: `Math.random`.
const BUSY_IF_CALLED: &[&str] = &["random"];

/// The files of the SDK that are compiled along with `stepping`.
const WITH_STEPPING: &[&[u8]] = &[b"losses", b"used-rows"];

/// The numbers of the functions to compile. Beyond the limit those with loops come first, and then the small ones.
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

/// The name of a function's file without its ending, if it is one of the SDK.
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

/// The addresses of their functions.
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

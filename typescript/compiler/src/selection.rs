//! Which functions are compiled. Each node translates the result to machine code, which takes time in proportion to the bytecode.

use crate::bytecode::Step;
use crate::description::Function;

/// Larger functions are mostly tables that are built once. Places in the bytecode must also fit 16 bits.
const CODE_BYTES_MAX: u32 = 16_000;

/// The locals and the stack of one frame.
const VALUES_MAX: usize = 1_000;

/// The bytecode of all compiled functions, and their number.
const ALL_BYTES_MAX: u32 = 400_000;
const FUNCTIONS_MAX: usize = 20_000;

const SDK: &[u8] = b"rookery:";

/// The files of the SDK that run in most calls of a match.
const BUSY: &[&str] = &[
    "runner",
    "context",
    "codec",
    "synced",
    "arguments",
    "inputs",
    "fitting",
    "stepping",
];

/// The numbers of the functions to compile. Beyond the limit those with loops come first, and then the small ones.
pub(crate) fn choose(functions: &[Function], steps: &[Vec<Step>], top_levels: &[u32]) -> Vec<usize> {
    let mut chosen: Vec<usize> = (0..functions.len()).collect();
    chosen.retain(|index| is_worth_it(&functions[*index]) && !top_levels.contains(&functions[*index].at));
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

fn is_worth_it(function: &Function) -> bool {
    let is_busy = |file: &[u8]| {
        let stem = file.split(|byte| *byte == b'.').next().unwrap_or_default();
        BUSY.iter().any(|busy| busy.as_bytes() == stem)
    };
    function.is_plain
        && function.code_len <= CODE_BYTES_MAX
        && function.captured.len() + usize::from(function.stack) <= VALUES_MAX
        && function.file.strip_prefix(SDK).is_none_or(is_busy)
}

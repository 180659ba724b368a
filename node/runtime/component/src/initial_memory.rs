//! Turns an interpreter's initial memory into the core modules that provide it to each instance.
//!
//! wasmtime maps the data of the module that defines a memory from one image, whose pages all instances share. That image is dense: a node
//! pays for the zeros between its first and last byte. So the small amount of data that lies after a package's large, empty memory goes
//! into a second module, which copies it into each instance.

use std::ops::Range;

use wasm_encoder::{ConstExpr, Encode, ExportKind, ExportSection, ImportSection, MemorySection, Module, SectionId};

use crate::interpreter::MEMORY;
use crate::sections::plain_memory;

/// A node builds a shared memory image of up to this size however much of it is zeros, and a larger one only if most of it is data.
pub const SPARSE_IMAGE_BYTES_MAX: usize = 40 << 20;

/// The shortest run of zeros at which the shared memory image may end.
const GAP_BYTES_MIN: usize = 4 << 20;

/// The assumed number of matches per module version on a node. A byte copied into each instance costs this many shared image bytes.
const MATCHES: usize = 32;

pub(crate) struct InitialMemory {
    /// The core module that defines and exports the memory, with the data that all instances share.
    pub(crate) mapped: Vec<u8>,
    /// The core module that imports the memory as [`MEMORY`] and copies the remaining data into each instance, if any data remains.
    pub(crate) copied: Option<Vec<u8>>,
}

impl InitialMemory {
    /// Builds the core modules that initialize an instance with `memory`. Leaves out all-zero blocks and what lies below `from`.
    pub(crate) fn of(memory: &[u8], from: usize) -> Self {
        let runs = runs_of_data(memory, from.min(memory.len()));
        let (mapped, copied) = runs.split_at(runs_in_image(&runs));
        let (mut defining, mut importing) = (Module::new(), Module::new());
        defining.section(MemorySection::new().memory(plain_memory(memory.len() as u64 >> 16)));
        defining.section(ExportSection::new().export(MEMORY.1, ExportKind::Memory, 0));
        importing.section(ImportSection::new().import(MEMORY.0, MEMORY.1, plain_memory(1)));
        Self {
            mapped: with_data(defining, memory, mapped),
            copied: (!copied.is_empty()).then(|| with_data(importing, memory, copied)),
        }
    }
}

fn runs_of_data(memory: &[u8], from: usize) -> Vec<Range<usize>> {
    static ZEROS: [u8; 1 << 10] = [0; _];
    let mut runs: Vec<Range<usize>> = Vec::new();
    for (at, block) in (from..).step_by(ZEROS.len()).zip(memory[from..].chunks(ZEROS.len())) {
        match runs.last_mut() {
            _ if ZEROS.starts_with(block) => {}
            Some(run) if run.end == at => run.end += block.len(),
            Some(_) | None => runs.push(at..at + block.len()),
        }
    }
    runs
}

/// How many of the leading runs of data go into the shared memory image, chosen so that a node needs the least memory.
fn runs_in_image(runs: &[Range<usize>]) -> usize {
    let all: usize = runs.iter().map(Range::len).sum();
    let (mut data, mut best) = (0, (usize::MAX, 0));
    for (count, run) in (1..).zip(runs) {
        data += run.len();
        let is_mapped = |end: usize| end < SPARSE_IMAGE_BYTES_MAX.max(2 * data);
        let is_apart = |next: &Range<usize>| next.start - run.end >= GAP_BYTES_MIN || !is_mapped(next.end);
        if is_mapped(run.end) && runs.get(count).is_none_or(is_apart) {
            best = best.min((run.end + MATCHES * (all - data), count));
        }
    }
    best.1
}

/// Appends the data section to a module by hand, since `DataSection` would copy its megabytes twice.
fn with_data(module: Module, memory: &[u8], runs: &[Range<usize>]) -> Vec<u8> {
    const ACTIVE: u8 = 0;
    let head = |run: &Range<usize>| {
        let mut head = vec![ACTIVE];
        ConstExpr::i32_const(run.start as i32).encode(&mut head);
        run.len().encode(&mut head);
        head
    };
    let (mut module, mut count) = (module.finish(), Vec::new());
    runs.len().encode(&mut count);
    let len = count.len() + runs.iter().map(|run| head(run).len() + run.len()).sum::<usize>();
    module.push(SectionId::Data as u8);
    len.encode(&mut module);
    module.reserve(len);
    module.extend(count);
    for run in runs {
        module.extend(head(run));
        module.extend_from_slice(&memory[run.clone()]);
    }
    module
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_image_ends_where_copying_the_rest_is_cheaper_or_a_node_would_not_map_it() {
        for (kib, expected) in [
            (&[(0, 2_000), (5_000, 5_001)][..], 2),
            (&[(0, 2_000), (20_000, 20_100), (150_000, 150_001)], 1),
            (&[(0, 2_000), (20_000, 23_000), (150_000, 150_001)], 2),
            (&[(0, 2_000), (36_000, 39_000), (41_000, 45_000)], 2),
            (&[(0, 30_000), (36_000, 50_000)], 2),
            (&[], 0),
        ] {
            let runs: Vec<_> = kib.iter().map(|(start, end)| start << 10..end << 10).collect();
            assert_eq!(runs_in_image(&runs), expected, "{kib:?}");
        }
    }
}

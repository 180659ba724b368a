//! Reads the engine's memory, and appends what compiled code needs: the field names of object literals, the inline caches, and the
//! functions' entry points. The caches are contiguous, because a match copies each page that it writes to.

use std::collections::BTreeMap;

use crate::description::{Atom, Description};
use crate::layout::{Cache, bytecode};

const PAGE_BYTES: usize = 1 << 16;

/// Terminates a function's list of entry points.
const NO_ENTRY: u16 = u16::MAX;

/// Reads a little-endian integer of `N` bytes. Returns 0 if it is out of the memory's bounds.
pub(crate) fn read<const N: usize>(memory: &[u8], at: u32) -> u64 {
    let bytes = memory.get(at as usize..at as usize + N).unwrap_or_default();
    bytes
        .iter()
        .rev()
        .fold(0, |number, byte| number << 8 | u64::from(*byte))
}

pub(crate) struct Additions {
    names_at: u32,
    names: Vec<Atom>,
    begin: u32,
    end: u32,
    globals: BTreeMap<Atom, u32>,
}

impl Additions {
    pub(crate) fn after(memory: &[u8], names_bytes: u32) -> Self {
        let names_at = memory.len() as u32;
        Self {
            names_at,
            names: Vec::new(),
            begin: names_at + names_bytes,
            end: names_at + names_bytes,
            globals: BTreeMap::new(),
        }
    }

    /// Appends a zero-terminated list of `names`, and returns its address.
    pub(crate) fn names(&mut self, names: &[Atom]) -> u32 {
        let at = self.names_at + 4 * self.names.len() as u32;
        self.names.extend(names.iter().chain(&[0]));
        at
    }

    /// Allocates an inline cache, and returns its address.
    pub(crate) fn cache(&mut self, kind: Cache) -> u32 {
        self.end += kind.bytes();
        self.end - kind.bytes()
    }

    /// Returns the address that the next inline cache will get, as a mark for `rewind`.
    pub(crate) fn mark(&self) -> u32 {
        self.end
    }

    /// Discards the inline caches that were allocated since `mark`.
    pub(crate) fn rewind(&mut self, mark: u32) {
        self.end = mark;
        self.globals.retain(|_, at| *at < mark);
    }

    /// Returns the address of a global's inline cache, which is allocated on first use and shared by all functions.
    pub(crate) fn global(&mut self, name: Atom) -> u32 {
        if !self.globals.contains_key(&name) {
            let at = self.cache(Cache::Global);
            self.globals.insert(name, at);
        }
        self.globals[&name]
    }

    /// Appends the additions to `memory`, and marks `functions` as compiled, numbered in their order. Each is given as the address of its
    /// bytecode's header and the offsets of its entry points.
    pub(crate) fn write(self, memory: &mut Vec<u8>, description: &Description, functions: &[(u32, &[u16])]) {
        let put =
            |memory: &mut [u8], at: u32, bytes: &[u8]| memory[at as usize..][..bytes.len()].copy_from_slice(bytes);
        memory.extend(self.names.into_iter().flat_map(u32::to_le_bytes));
        memory.resize(self.end as usize, 0);
        put(memory, description.bounds_of_caches_at, &self.begin.to_le_bytes());
        put(memory, description.bounds_of_caches_at + 4, &self.end.to_le_bytes());
        for (number, (at, entries)) in (1_u16..).zip(functions) {
            let list_at = memory.len() as u32;
            put(memory, at + bytecode::COMPILED, &number.to_le_bytes());
            put(memory, at + bytecode::ENTRIES, &list_at.to_le_bytes());
            let list = [&[entries.len() as u16], *entries, &[NO_ENTRY]].concat();
            memory.extend(list.into_iter().flat_map(u16::to_le_bytes));
        }
        memory.resize(memory.len().next_multiple_of(PAGE_BYTES), 0);
    }
}

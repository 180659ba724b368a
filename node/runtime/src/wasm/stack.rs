//! Reads the script's call stack from a guest that is an interpreter. Its WebAssembly frames say nothing about the author's code, and an
//! aborted call cannot be queried. So the host reads the interpreter's own frames from its memory, and has a fresh instance resolve them to
//! source locations.
//!
//! A component with shared code (`shared_code.rs`) gets the signal [`TOPIC`] on a fresh instance, with a JSON array of places (code
//! positions). An interpreter that knows it logs a line with three numbers: the address of the pointer to its innermost frame, and the
//! offsets within a frame of the pointer to the caller's frame and of the place. Then it logs a line for each place: file, line of the
//! function, line, column and the function's name, separated by tabs. A place is any number but 0 that means the same in all instances.
//!
//! Invariant: nothing here changes a match. Everything read from the guest is untrusted, and is only shown to its author.

use std::fmt;

use wasmtime::component::WasmList;

use super::trap::short_name;

pub(super) const TOPIC: &str = "rookery.stack";

/// The most code positions that one signal asks the interpreter to resolve. Each answer uses one of the call's limited log lines.
pub(super) const ASKED_MAX: usize = 64;

/// The most frames that are read, so that the walk ends even if the frames form a cycle.
pub(super) const DEPTH_MAX: usize = 128;

/// The prefix of the SDK's own file names.
const SDK: &str = "rookery:";

/// Where an interpreter keeps its linked list of stack frames in memory, and the layout of a frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Chain {
    innermost_at: u32,
    caller_offset: u32,
    place_offset: u32,
}

impl Chain {
    pub(super) fn parse(line: &str) -> Option<Chain> {
        let mut numbers = line.split(' ').map(|number| number.parse().ok());
        Some(Chain {
            innermost_at: numbers.next()??,
            caller_offset: numbers.next()??,
            place_offset: numbers.next()??,
        })
    }

    /// Walks the interpreter's stack in `memory`, and returns each frame's code position, innermost first.
    pub(super) fn walk(&self, memory: &[u8]) -> Vec<u32> {
        let read = |at: u32, offset: u32| {
            let bytes = memory.get(at as usize + offset as usize..)?.first_chunk()?;
            Some(u32::from_le_bytes(*bytes)).filter(|word| *word != 0)
        };
        let frames = std::iter::successors(read(self.innermost_at, 0), |frame| read(*frame, self.caller_offset));
        let frames = frames.take(DEPTH_MAX);
        frames.filter_map(|frame| read(frame, self.place_offset)).collect()
    }
}

/// What the host needs to read the frames of one instance.
pub(super) struct Stack {
    pub(super) chain: Chain,
    pub(super) memory: Option<WasmList<u8>>,
    /// The size of the guest's memory when the view in `memory` was taken.
    pub(super) memory_bytes: u64,
}

impl Stack {
    pub(super) fn new(chain: Chain) -> Stack {
        Stack {
            chain,
            memory: None,
            memory_bytes: 0,
        }
    }
}

/// A location in the author's source files.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Place {
    pub(super) function: String,
    pub(super) file: String,
    pub(super) function_line: u32,
    line: u32,
    column: u32,
}

impl Place {
    /// Parses a source location from an interpreter's log line. `None` if the position is unknown to the interpreter or inside the SDK.
    pub(super) fn parse(line: &str) -> Option<Place> {
        let mut fields = line.splitn(5, '\t');
        Some(Place {
            file: short_name(fields.next().filter(|file| !file.starts_with(SDK))?),
            function_line: fields.next()?.parse().ok()?,
            line: fields.next()?.parse().ok()?,
            column: fields.next()?.parse().ok()?,
            function: short_name(fields.next()?),
        })
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({}:{}:{})", self.function, self.file, self.line, self.column)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_in_a_circle_or_outside_of_the_memory_end() {
        let chain = Chain::parse("4 0 4").unwrap();
        let memory = |words: &[u32]| -> Vec<u8> { words.iter().flat_map(|word| word.to_le_bytes()).collect() };
        assert_eq!(chain.walk(&memory(&[0, 8, 16, 7, 24, 0, 0, 9])), [7, 9]);
        assert_eq!(chain.walk(&memory(&[0, 8, u32::MAX, 7])), [7]);
        assert_eq!(chain.walk(&memory(&[0, 8, 8, 7])), [7; DEPTH_MAX]);
        assert!(chain.walk(&[]).is_empty());
    }
}

//! Writes a WebAssembly function, turning its symbolic jumps into structured blocks and loops.
//!
//! No value of the script is in a register at an entry point, so one scheme fits any graph of jumps: a block ends before each entry point,
//! and a loop spans from the target of a backward jump to the last such jump. A jump into the middle of a loop goes through a branch table
//! at the loop's top, with the entry point's number in [`ENTRY`].
//!
//! There is no loop around the whole function: Cranelift would hoist the addresses of all helpers out of it, and every call would pay for
//! that.

use std::collections::{BTreeMap, BTreeSet};

use wasm_encoder::{BlockType, BranchHint, Function};

use crate::body::ENTRY;
use crate::code::{Build, Code, Expr};

/// How many entry points in mid-loop get a direct test before the loop's branch table. `for … of` and destructuring enter loops there.
const TESTED_MAX: usize = 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Label {
    /// The position before this entry point, and before the loop that starts there, if any.
    Before(u32),
    /// The position before the loop that starts at this entry point. A jump here has set [`ENTRY`] to its target inside the loop.
    Enter(u32),
    Loop(u32),
    /// The position just after the branch table of the loop that starts at this entry point.
    Head(u32),
    /// The position after a bypass (a speculative fast path), where the general code begins.
    General,
    Slow,
    Return,
}

pub(crate) struct Writer {
    pub(crate) function: Function,
    pub(crate) hints: Vec<BranchHint>,
    /// Maps the first entry point of each loop to its last. Loops are either nested or disjoint.
    loops: BTreeMap<u32, u32>,
    /// For each loop, the entry points in its middle that are jumped to from outside the loop.
    entered: BTreeMap<u32, BTreeSet<u32>>,
    /// The blocks that enclose the next instruction, outermost first. `heights` has the nesting depth of each label among them.
    open: Vec<Option<Label>>,
    heights: BTreeMap<Label, usize>,
}

impl Writer {
    /// Creates a writer, and derives the function's loops from `jumps`. Each jump is a pair of entry point numbers: the last one before the
    /// jump, and the target.
    pub(crate) fn new(function: Function, jumps: &[(u32, u32)]) -> Self {
        let mut loops: BTreeMap<u32, u32> = BTreeMap::new();
        for (from, to) in jumps.iter().filter(|(from, to)| to <= from) {
            loops.insert(*to, *from);
        }
        for head in loops.keys().rev().copied().collect::<Vec<_>>() {
            let last = loops.range(head..=loops[&head]).map(|inner| *inner.1).max();
            loops.insert(head, last.expect("the loop itself is in the range"));
        }
        let mut entered: BTreeMap<u32, BTreeSet<u32>> = BTreeMap::new();
        for (from, to) in jumps.iter().filter(|(from, to)| to > from) {
            for (head, _) in loops.range(from + 1..*to).filter(|(_, last)| *last >= to) {
                entered.entry(*head).or_default().insert(*to);
            }
        }
        Self {
            function,
            hints: Vec::new(),
            loops,
            entered,
            open: Vec::new(),
            heights: BTreeMap::new(),
        }
    }

    pub(crate) fn code(&mut self, code: &Code) {
        match code {
            Code::Block(_) | Code::Loop(_) | Code::If(_) => self.open.push(None),
            Code::End => {
                if let Some(Some(label)) = self.open.pop() {
                    self.heights.remove(&label);
                }
            }
            _ => {}
        }
        self.function.instruction(code);
    }

    pub(crate) fn expr(&mut self, expr: Expr) {
        expr.0.iter().for_each(|code| self.code(code));
    }

    /// Adds a branch hint: whether the condition of the next instruction, `if` or `br_if`, is usually true. The unlikely path is moved out
    /// of line in the machine code.
    pub(crate) fn hint(&mut self, is_likely: bool) {
        self.hints.push(BranchHint {
            branch_func_offset: self.function.byte_len() as u32,
            branch_hint_value: is_likely.into(),
        });
    }

    pub(crate) fn open(&mut self, label: Label) {
        self.heights.insert(label, self.open.len());
        self.open.push(Some(label));
        self.function.instruction(&match label {
            Label::Loop(_) => Code::Loop(BlockType::Empty),
            _ => Code::Block(BlockType::Empty),
        });
    }

    pub(crate) fn depth(&self, label: Label) -> u32 {
        (self.open.len() - 1 - self.heights[&label]) as u32
    }

    /// Returns the label to branch to in order to reach the entry point from here. First sets [`ENTRY`] if that label needs it.
    pub(crate) fn way_to(&mut self, entry: u32) -> Label {
        let label = self.label_of(entry);
        match label {
            Label::Loop(_) => self.set_entry(0),
            Label::Enter(_) => self.set_entry(entry),
            _ => {}
        }
        label
    }

    fn label_of(&self, entry: u32) -> Label {
        let direct = [Label::Head(entry), Label::Before(entry), Label::Loop(entry)];
        let around = self.loops.range(..entry).rev().map(|(head, _)| Label::Enter(*head));
        let mut labels = direct.into_iter().chain(around);
        let label = labels.find(|label| self.heights.contains_key(label));
        label.expect("a block is open for each later entry, and a loop for each target behind")
    }

    fn set_entry(&mut self, entry: u32) {
        self.expr(entry.then(Code::LocalSet(ENTRY.0)));
    }

    /// Opens the blocks of entry points `first` to `last`, and emits a jump to the one numbered in [`ENTRY`], or to `first` if that is 0.
    pub(crate) fn open_entries(&mut self, first: u32, last: u32) {
        let is_loop = self.heights.contains_key(&Label::Loop(first));
        let (mut labels, mut next) = (Vec::new(), first);
        if is_loop {
            labels.push(Label::Head(first));
            next += 1;
        }
        while next <= last {
            labels.push(Label::Before(next));
            labels.extend(self.loops.contains_key(&next).then_some(Label::Enter(next)));
            next = self.loops.get(&next).unwrap_or(&next) + 1;
        }
        labels.iter().rev().for_each(|label| self.open(*label));
        if first == last {
            return;
        }
        self.expr(ENTRY.zero().then(Code::BrIf(0)));
        let tested = self.entered.get(&first).filter(|_| is_loop).cloned();
        for entry in tested.into_iter().flatten().take(TESTED_MAX) {
            self.expr(ENTRY.equals(entry).then(Code::BrIf(self.depth(self.label_of(entry)))));
        }
        let table = (first..=last).map(|entry| self.depth(self.label_of(entry))).collect();
        self.expr(ENTRY.with(Code::I32Sub, first).then(Code::BrTable(table, 0)));
    }

    /// Closes the loops that end here, before an entry point or at the end of the function.
    pub(crate) fn close_loops(&mut self) {
        while let Some(Some(Label::Loop(_))) = self.open.last() {
            self.code(&Code::End);
        }
    }

    /// Begins the code of an entry point: closes its block, and opens the loop that starts there, if any.
    pub(crate) fn entry(&mut self, entry: u32) {
        self.close_loops();
        self.code(&Code::End);
        if let Some(last) = self.loops.get(&entry).copied() {
            self.set_entry(0);
            self.code(&Code::End);
            self.open(Label::Loop(entry));
            self.open_entries(entry, last);
            self.code(&Code::End);
        }
    }
}

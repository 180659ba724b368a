//! Writes a function, with blocks and loops for its jumps by name.
//!
//! No value of the script is in a register at an entry, so any graph of jumps has one shape: a block ends before each entry, and a loop reaches
//! from the target of a jump backward to the last such jump. The way into the middle of a loop leads through a table at its top, with the
//! entry's number in [`ENTRY`].
//!
//! There is no loop around the whole function: Cranelift would move the addresses of all helpers out of it, and so into every call.

use std::collections::{BTreeMap, BTreeSet};

use wasm_encoder::{BlockType, BranchHint, Function};

use crate::body::ENTRY;
use crate::code::{Build, Code, Expr};

/// Loops are entered in the middle by `for … of` and by destructuring. So many of these ways are tested for before the table.
const TESTED_MAX: usize = 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Label {
    /// Before this entry, and before its loop if it has one.
    Before(u32),
    /// Before the loop that begins with this entry, with [`ENTRY`] set.
    Enter(u32),
    Loop(u32),
    /// After the table of that loop.
    Head(u32),
    /// After a bypass.
    General,
    Slow,
    Return,
}

pub(crate) struct Writer {
    pub(crate) function: Function,
    pub(crate) hints: Vec<BranchHint>,
    /// The last entry of each loop, by its first. Loops are nested or apart.
    loops: BTreeMap<u32, u32>,
    /// The entries to which a jump leads from outside of a loop around them, by that loop.
    entered: BTreeMap<u32, BTreeSet<u32>>,
    /// The blocks around the next instruction, and how deep each label lies.
    open: Vec<Option<Label>>,
    heights: BTreeMap<Label, usize>,
}

impl Writer {
    /// Each jump has the entry that it follows, and its target.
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

    /// Says whether the next instruction, `if` or `br_if`, mostly finds its condition true. The other way is put aside in the machine code.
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

    /// The label by which an entry is reached from here. [`ENTRY`] is set if that needs it.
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

    /// Opens the blocks of the entries from `first` to `last`, and goes to the one in [`ENTRY`], or for 0 to the first.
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

    /// Ends the loops before an entry, or before the end of all.
    pub(crate) fn close_loops(&mut self) {
        while let Some(Some(Label::Loop(_))) = self.open.last() {
            self.code(&Code::End);
        }
    }

    /// The code of this entry follows.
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

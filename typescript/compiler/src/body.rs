//! The body of one compiled function, with its jumps by name.
//!
//! No value of the script is in a register at an entry, so any graph of jumps has one shape: a loop around a block for each entry. A jump
//! forward leaves blocks, and one backward goes through the table at the top, as the interpreter's return does.

use std::collections::BTreeMap;

use wasm_encoder::{BlockType, Function, ValType};

use crate::code::{Build, Code, Expr, Register, call};
use crate::helpers::Helper;
use crate::layout::frame;

pub(crate) const CALLEE: Register = Register(0);
pub(crate) const THIS: Register = Register(1);
pub(crate) const NEW_TARGET: Register = Register(2);
pub(crate) const ARGUMENTS: Register = Register(3);
pub(crate) const FRAME: Register = Register(4);
/// The closure's references to outer variables.
pub(crate) const REFERENCES: Register = Register(5);
const ENTRY: Register = Register(6);
pub(crate) const RESULT: Register = Register(7);

const PARAMETERS: usize = 4;
const FIXED: [ValType; 4] = [ValType::I32, ValType::I32, ValType::I32, ValType::I64];

/// The interpreter's answer when the function has ended.
const RETURNED: i32 = -1;

#[derive(Debug, Clone, Copy)]
pub(crate) enum Exit {
    /// To the interpreter, which goes on from the last checkpoint.
    Slow,
    /// With [`RESULT`].
    Return,
    /// To the entry at this place in the bytecode.
    Forward(u32),
    Dispatch,
}

enum Item {
    Code(Code),
    Leave(Exit),
    LeaveIf(Exit),
    /// It is written to the frame only if a guard needs it.
    Checkpoint {
        bits: u64,
        is_needed: bool,
    },
    Entry,
}

pub(crate) struct Mark(usize, Vec<(ValType, bool)>);

#[derive(Default)]
pub(crate) struct Body {
    items: Vec<Item>,
    /// The number of each entry, by its place in the bytecode.
    entries: BTreeMap<u32, u32>,
    checkpoint: usize,
    /// The type of each register, and whether it is taken.
    registers: Vec<(ValType, bool)>,
}

impl Body {
    pub(crate) fn emit(&mut self, expr: Expr) {
        self.items.extend(expr.0.into_iter().map(Item::Code));
    }

    pub(crate) fn set(&mut self, register: Register, expr: impl Build) {
        self.emit(expr.then(Code::LocalSet(register.0)));
    }

    /// A register that is free until the next entry.
    pub(crate) fn register(&mut self, kind: ValType) -> Register {
        let free = self.registers.iter().position(|register| *register == (kind, false));
        let index = free.unwrap_or_else(|| {
            self.registers.push((kind, false));
            self.registers.len() - 1
        });
        self.registers[index].1 = true;
        Register((PARAMETERS + FIXED.len() + index) as u32)
    }

    pub(crate) fn bind(&mut self, kind: ValType, expr: impl Build) -> Register {
        let register = self.register(kind);
        self.set(register, expr);
        register
    }

    pub(crate) fn mark(&self) -> Mark {
        Mark(self.items.len(), self.registers.clone())
    }

    /// Takes back all since the mark, after which there must be no checkpoint.
    pub(crate) fn rewind(&mut self, mark: Mark) {
        self.items.truncate(mark.0);
        self.registers = mark.1;
    }

    pub(crate) fn taken(&self) -> usize {
        self.registers.iter().filter(|register| register.1).count()
    }

    pub(crate) fn registers(&self) -> u32 {
        self.registers.len() as u32
    }

    pub(crate) fn when(&mut self, condition: Expr, then: impl FnOnce(&mut Self)) {
        self.emit(condition.then(Code::If(BlockType::Empty)));
        then(self);
        self.items.push(Item::Code(Code::End));
    }

    /// Does `hit` unless one of the conditions holds, which are tried in their order. Otherwise it does `miss`.
    pub(crate) fn unless(&mut self, misses: Vec<Expr>, hit: impl FnOnce(&mut Self), miss: impl FnOnce(&mut Self)) {
        self.emit(Expr(vec![Code::Block(BlockType::Empty); 2]));
        for condition in misses {
            self.emit(condition.then(Code::BrIf(0)));
        }
        hit(self);
        self.emit(Expr(vec![Code::Br(1), Code::End]));
        miss(self);
        self.items.push(Item::Code(Code::End));
    }

    pub(crate) fn leave(&mut self, exit: Exit) {
        self.note(exit);
        self.items.push(Item::Leave(exit));
    }

    pub(crate) fn leave_if(&mut self, condition: impl Build, exit: Exit) {
        self.note(exit);
        self.emit(condition.expr());
        self.items.push(Item::LeaveIf(exit));
    }

    /// Hands over to the interpreter if this holds.
    pub(crate) fn guard(&mut self, fails: impl Build) {
        self.leave_if(fails, Exit::Slow);
    }

    fn note(&mut self, exit: Exit) {
        if let (Exit::Slow, Item::Checkpoint { is_needed, .. }) = (exit, &mut self.items[self.checkpoint]) {
            *is_needed = true;
        }
    }

    /// Jumps to an entry that exists already.
    pub(crate) fn go_back(&mut self, at: u32) {
        self.set(ENTRY, self.entries[&at]);
        self.leave(Exit::Dispatch);
    }

    pub(crate) fn entry(&mut self, at: u32) {
        self.entries.insert(at, self.entries.len() as u32);
        self.items.push(Item::Entry);
        self.registers.iter_mut().for_each(|register| register.1 = false);
    }

    /// The frame is now as the interpreter would have it at this place.
    pub(crate) fn checkpoint(&mut self, at: u32, depth: usize) {
        let bits = u64::from(at) | (depth as u64) << 16 | (self.entries.len() as u64 - 1) << 32;
        self.checkpoint = self.items.len();
        self.items.push(Item::Checkpoint { bits, is_needed: false });
    }

    /// What has been emitted since the last call, which must have no jumps by name.
    pub(crate) fn aside(&mut self, emit: impl FnOnce(&mut Self)) -> Vec<Code> {
        let begin = self.items.len();
        emit(self);
        let code = |item| {
            if let Item::Code(code) = item {
                code
            } else {
                unreachable!("a jump by name")
            }
        };
        self.items.drain(begin..).map(code).collect()
    }

    /// The function, and the places of its entries.
    pub(crate) fn finish(self, prologue: Vec<Code>, epilogue: Vec<Code>) -> (Function, Vec<u16>) {
        let registers = self.registers.iter().map(|register| register.0);
        let mut function = Function::new_with_locals_types(FIXED.into_iter().chain(registers));
        let mut write = |all: &[Code]| {
            for code in all {
                function.instruction(code);
            }
        };
        let count = self.entries.len() as u32;
        write(&prologue);
        write(&[Code::Block(BlockType::Empty), Code::Loop(BlockType::Empty)]);
        write(&vec![Code::Block(BlockType::Empty); count as usize + 1]);
        write(&ENTRY.zero().then(Code::BrIf(0)).0);
        write(&ENTRY.then(Code::BrTable((0..count).collect(), 0)).0);
        let (mut passed, mut nesting) = (0, 0);
        for item in &self.items {
            let depth = |exit: &Exit| match exit {
                Exit::Forward(at) => self.entries[at] - passed + nesting,
                Exit::Slow => count - passed + nesting,
                Exit::Dispatch => count + 1 - passed + nesting,
                Exit::Return => count + 2 - passed + nesting,
            };
            match item {
                Item::Code(code) => {
                    nesting += u32::from(matches!(code, Code::Block(_) | Code::If(_)));
                    nesting -= u32::from(matches!(code, Code::End));
                    write(std::slice::from_ref(code));
                }
                Item::Leave(exit) => write(&[Code::Br(depth(exit))]),
                Item::LeaveIf(exit) => write(&[Code::BrIf(depth(exit))]),
                Item::Checkpoint { is_needed: false, .. } => {}
                Item::Checkpoint { bits, .. } => write(&FRAME.store64(frame::CHECKPOINT, *bits).0),
                Item::Entry => {
                    passed += 1;
                    write(&[Code::End]);
                }
            }
        }
        write(&[Code::Unreachable, Code::End]);
        let resumed = call(Helper::Resume, [FRAME.expr()]).then(Code::LocalTee(ENTRY.0));
        write(&resumed.differs(RETURNED).then(Code::BrIf(0)).0);
        write(&FRAME.load64(frame::RESULT).then(Code::LocalSet(RESULT.0)).0);
        write(&[Code::End, Code::End]);
        write(&epilogue);
        write(&RESULT.then(Code::End).0);
        (function, self.entries.keys().map(|at| *at as u16).collect())
    }
}

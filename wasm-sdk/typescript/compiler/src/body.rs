//! Builds the body of one compiled function, with symbolic jumps. `jumps.rs` turns them into WebAssembly blocks and loops.

use std::collections::BTreeMap;

use wasm_encoder::{BlockType, BranchHint, Function, ValType};

use crate::code::{Build, Code, Expr, Register, call};
use crate::helpers::{Helper, STACK_POINTER};
use crate::jumps::{Label, Writer};
use crate::layout::{UNINITIALIZED, frame, object};

pub(crate) const CALLEE: Register = Register(0);
pub(crate) const THIS: Register = Register(1);
pub(crate) const NEW_TARGET: Register = Register(2);
pub(crate) const ARGUMENTS: Register = Register(3);
pub(crate) const FRAME: Register = Register(4);
/// The register with the address of the closure's references to outer variables.
pub(crate) const REFERENCES: Register = Register(5);
pub(crate) const ENTRY: Register = Register(6);
pub(crate) const RESULT: Register = Register(7);

const PARAMETERS: usize = 4;
const FIXED: [ValType; 4] = [ValType::I32, ValType::I32, ValType::I32, ValType::I64];

/// What the `Resume` helper returns if the interpreter has run the function to its end.
const RETURNED: i32 = -1;

/// Passed as `new.target` to resume a compiled function after a fallback to the interpreter. The frame already exists then, and `this`
/// holds the number of the entry point at which to continue.
const RESUMED: u64 = UNINITIALIZED;

pub(crate) struct Translated {
    pub(crate) function: Function,
    pub(crate) hints: Vec<BranchHint>,
    /// The bytecode offsets of the entry points, at which the interpreter returns control to compiled code.
    pub(crate) entries: Vec<u16>,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Exit {
    /// Falls back to the interpreter, which continues from the last checkpoint.
    Slow,
    /// Leaves a bypass (a speculative fast path) for the general compiled code that follows it.
    General,
    /// Returns from the function with the value in [`RESULT`].
    Return,
    /// Jumps to the entry point at this bytecode offset.
    To(u32),
}

pub(crate) enum Item {
    Code(Code),
    /// A branch hint: whether the condition of the next instruction is usually true.
    Hint(bool),
    Leave(Exit),
    LeaveIf(Exit),
    /// A point from which the interpreter continues if a guard fails. It is written to the frame only if some guard needs it.
    Checkpoint {
        bits: u64,
        is_needed: bool,
    },
    Entry,
    Bypass,
    Gap(Vec<Item>),
}

/// A placeholder in the body, to be filled with code later. That code must contain no `Exit`.
#[derive(Clone, Copy)]
pub(crate) struct Gap(usize);

pub(crate) struct Mark {
    items: usize,
    checkpoint: Option<usize>,
    registers: Vec<(ValType, bool)>,
}

#[derive(Default)]
pub(crate) struct Body {
    items: Vec<Item>,
    /// Maps the bytecode offset of each entry point to its number.
    entries: BTreeMap<u32, u32>,
    /// The index in `items` of the checkpoint from which the interpreter would continue. `None` in a bypass (a speculative fast path) that
    /// has had no side effect yet.
    checkpoint: Option<usize>,
    /// The type of each register, and whether it is in use.
    registers: Vec<(ValType, bool)>,
}

impl Body {
    pub(crate) fn emit(&mut self, expr: Expr) {
        self.code(expr.0);
    }

    pub(crate) fn code(&mut self, code: impl IntoIterator<Item = Code>) {
        self.items.extend(code.into_iter().map(Item::Code));
    }

    pub(crate) fn gap(&mut self) -> Gap {
        self.items.push(Item::Gap(Vec::new()));
        Gap(self.items.len() - 1)
    }

    pub(crate) fn fill(&mut self, gap: Gap, emit: impl FnOnce(&mut Self)) {
        let added = self.aside(emit);
        if let Item::Gap(items) = &mut self.items[gap.0] {
            items.extend(added);
        }
    }

    pub(crate) fn set(&mut self, register: Register, expr: impl Build) {
        self.emit(expr.then(Code::LocalSet(register.0)));
    }

    /// Allocates a register of this type. It stays reserved until the next entry point.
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
        Mark {
            items: self.items.len(),
            checkpoint: self.checkpoint,
            registers: self.registers.clone(),
        }
    }

    /// Discards everything that was emitted since `mark`. No checkpoint may have been emitted since then.
    pub(crate) fn rewind(&mut self, mark: Mark) {
        self.items.truncate(mark.items);
        (self.checkpoint, self.registers) = (mark.checkpoint, mark.registers);
    }

    /// Begins a bypass: a speculative fast path in front of the general code. Until the next checkpoint, a failed guard jumps to the end of
    /// the bypass instead of to the interpreter.
    pub(crate) fn begin_bypass(&mut self) {
        self.items.push(Item::Bypass);
        self.checkpoint = None;
    }

    /// Ends a bypass (a speculative fast path), and restores the checkpoint and register allocation of `mark`, taken before it.
    pub(crate) fn end_bypass(&mut self, mark: &Mark) {
        self.code([Code::End]);
        self.checkpoint = mark.checkpoint;
        self.registers.iter_mut().for_each(|register| register.1 = false);
        self.registers[..mark.registers.len()].copy_from_slice(&mark.registers);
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

    /// Emits an `if` like [`Self::when`], with a branch hint that the condition is rarely true.
    pub(crate) fn seldom(&mut self, condition: Expr, then: impl FnOnce(&mut Self)) {
        self.emit(condition);
        self.items.push(Item::Hint(false));
        self.when(Expr(Vec::new()), then);
    }

    /// Emits code that runs `then` if the condition is false: the opposite of [`Self::when`]. Cranelift branches on a comparison of floats
    /// directly, but not on its negation.
    pub(crate) fn when_not(&mut self, condition: Expr, then: impl FnOnce(&mut Self)) {
        self.when(condition, |body| {
            body.items.push(Item::Code(Code::Else));
            then(body);
        });
    }

    /// Emits code that runs `miss` if any of `misses` is true, and `hit` otherwise. They are tested in order, and hinted as unlikely.
    pub(crate) fn unless(&mut self, misses: Vec<Expr>, hit: impl FnOnce(&mut Self), miss: impl FnOnce(&mut Self)) {
        self.emit(Expr(vec![Code::Block(BlockType::Empty); 2]));
        for condition in misses {
            self.emit(condition);
            self.items.extend([Item::Hint(false), Item::Code(Code::BrIf(0))]);
        }
        hit(self);
        self.emit(Expr(vec![Code::Br(1), Code::End]));
        miss(self);
        self.items.push(Item::Code(Code::End));
    }

    pub(crate) fn leave(&mut self, exit: Exit) {
        let exit = self.route(exit);
        self.items.push(Item::Leave(exit));
    }

    pub(crate) fn leave_if(&mut self, condition: impl Build, exit: Exit) {
        let exit = self.route(exit);
        self.emit(condition.expr());
        self.items.push(Item::LeaveIf(exit));
    }

    /// Emits a guard that falls back to the interpreter if `fails` is true.
    pub(crate) fn guard(&mut self, fails: impl Build) {
        self.leave_if(fails, Exit::Slow);
    }

    /// Emits a guard that falls back to the interpreter if `float` is NaN.
    pub(crate) fn guard_number(&mut self, float: Register) {
        // Of all comparisons, only one for order is a single branch on x86.
        self.emit(float.with(Code::F64Ge, float));
        self.items.push(Item::Hint(true));
        self.when_not(Expr(Vec::new()), |body| body.leave(Exit::Slow));
    }

    /// Resolves an exit at the current position. An exit to the interpreter marks the current checkpoint as needed. If there is no
    /// checkpoint, it leads to the general code instead.
    fn route(&mut self, exit: Exit) -> Exit {
        match (exit, self.checkpoint.map(|index| &mut self.items[index])) {
            (Exit::Slow, None) => return Exit::General,
            (Exit::Slow, Some(Item::Checkpoint { is_needed, .. })) => *is_needed = true,
            _ => {}
        }
        exit
    }

    pub(crate) fn entry(&mut self, at: u32) {
        self.entries.insert(at, self.entries.len() as u32);
        self.items.push(Item::Entry);
        self.registers.iter_mut().for_each(|register| register.1 = false);
    }

    /// Records a checkpoint: the frame now matches the interpreter's at bytecode offset `at`, with `depth` values on the stack.
    pub(crate) fn checkpoint(&mut self, at: u32, depth: usize) {
        let bits = u64::from(at) | (depth as u64) << 16 | (self.entries.len() as u64 - 1) << 32;
        self.checkpoint = Some(self.items.len());
        self.items.push(Item::Checkpoint { bits, is_needed: false });
    }

    /// Runs `emit` and returns the items that it emitted, without leaving them in the body.
    pub(crate) fn aside(&mut self, emit: impl FnOnce(&mut Self)) -> Vec<Item> {
        let begin = self.items.len();
        emit(self);
        self.items.split_off(begin)
    }

    /// Lists the jumps between entry points, as pairs of entry numbers `(from, to)`.
    fn jumps(&self) -> Vec<(u32, u32)> {
        let (mut jumps, mut passed) = (Vec::new(), 0);
        for item in &self.items {
            match item {
                Item::Entry => passed += 1,
                Item::Leave(Exit::To(at)) | Item::LeaveIf(Exit::To(at)) => jumps.push((passed - 1, self.entries[at])),
                _ => {}
            }
        }
        jumps
    }

    fn write(&self, writer: &mut Writer, items: &[Item]) {
        let mut entries = 0..;
        let depth = |writer: &mut Writer, exit: Exit| {
            let label = match exit {
                Exit::To(at) => writer.way_to(self.entries[&at]),
                Exit::Slow => Label::Slow,
                Exit::General => Label::General,
                Exit::Return => Label::Return,
            };
            writer.depth(label)
        };
        for item in items {
            match item {
                Item::Code(code) => writer.code(code),
                Item::Bypass => writer.open(Label::General),
                Item::Gap(items) => self.write(writer, items),
                Item::Hint(is_likely) => writer.hint(*is_likely),
                Item::Leave(exit) => {
                    let depth = depth(writer, *exit);
                    writer.code(&Code::Br(depth));
                }
                Item::LeaveIf(exit) => {
                    let depth = depth(writer, *exit);
                    if let Exit::Slow | Exit::General = exit {
                        writer.hint(false);
                    }
                    writer.code(&Code::BrIf(depth));
                }
                Item::Checkpoint { is_needed: false, .. } => {}
                Item::Checkpoint { bits, .. } => writer.expr(FRAME.store64(frame::CHECKPOINT, *bits)),
                Item::Entry => writer.entry(entries.next().expect("the range has no end")),
            }
        }
    }

    /// Assembles the WebAssembly function. `index` is its own index: after falling back to the interpreter, it tail-calls itself to resume.
    pub(crate) fn finish(mut self, index: u32, prologue: Vec<Item>, epilogue: Vec<Item>) -> Translated {
        let begin = self.aside(|body| {
            let resume = |body: &mut Self| {
                body.set(FRAME, Expr(vec![Code::GlobalGet(STACK_POINTER)]));
                body.set(ENTRY, THIS.payload());
            };
            let is_resumed = vec![NEW_TARGET.with(Code::I64Eq, RESUMED)];
            body.unless(is_resumed, |body| body.items.extend(prologue), resume);
            body.set(REFERENCES, CALLEE.payload().load32(object::REFERENCES));
        });
        let slow = self.aside(|body| {
            body.set(ENTRY, call(Helper::Resume, [FRAME.expr()]));
            body.when(ENTRY.differs(RETURNED), |body| {
                let callee = FRAME.load64(frame::FUNCTION).and_then(ENTRY.then(Code::I64ExtendI32U));
                body.emit(callee.and_then(RESUMED).and_then(0_u64).then(Code::ReturnCall(index)));
            });
            body.set(RESULT, FRAME.load64(frame::RESULT));
        });
        let registers = self.registers.iter().map(|register| register.0);
        let function = Function::new_with_locals_types(FIXED.into_iter().chain(registers));
        let mut writer = Writer::new(function, &self.jumps());
        self.write(&mut writer, &begin);
        writer.open(Label::Return);
        writer.open(Label::Slow);
        writer.open_entries(0, self.entries.len() as u32 - 1);
        self.write(&mut writer, &self.items);
        writer.close_loops();
        writer.expr(Expr(vec![Code::Unreachable, Code::End]));
        self.write(&mut writer, &slow);
        writer.code(&Code::End);
        self.write(&mut writer, &epilogue);
        writer.expr(RESULT.then(Code::End));
        Translated {
            function: writer.function,
            hints: writer.hints,
            entries: self.entries.keys().map(|at| *at as u16).collect(),
        }
    }
}

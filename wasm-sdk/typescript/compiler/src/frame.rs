//! Lays out a compiled function's frame on the engine's stack, and emits the prologue and epilogue that set it up and tear it down.
//!
//! The caller keeps `this` and the arguments alive, so the frame counts a reference only to those that the function can replace.

use wasm_encoder::ValType::I32;

use crate::body::{ARGUMENTS, Body, CALLEE, FRAME, Item, NEW_TARGET, THIS};
use crate::bytecode::{Op, Variable};
use crate::code::{Build, Code, Expr, at, call, select};
use crate::description::Description;
use crate::helpers::{Helper, STACK_POINTER};
use crate::layout::{COUNT_BEFORE, UNDEFINED, frame};
use crate::script::Unit;

/// Padding that makes a frame take more of the engine's stack than of the node's native stack (`wasm-sdk/typescript/engine/hooks.h`), which
/// holds saved and spilled registers.
const PADDING_BYTES: u32 = 384;
const PADDING_BYTES_PER_REGISTER: u32 = 8;

/// The most locals that the epilogue releases with inline code. With more, it calls a loop in the engine to release the variables.
const RELEASED_INLINE_MAX: usize = 5;

const REFERENCES_TESTED_MAX: u16 = 6;

pub(crate) struct Frame<'a> {
    unit: &'a Unit<'a>,
    /// For each local, whether it can change after the prologue.
    changes: Vec<bool>,
    /// The local to which the function's first two steps assign `this`, if any. The prologue makes that assignment instead of them.
    pub(crate) this: Option<u16>,
}

pub(crate) fn local_at(local: u16) -> u32 {
    frame::VALUES + 8 * u32::from(local)
}

/// Emits code that increments the reference count of the value at `pointer`, which must be reference-counted.
pub(crate) fn count_up(body: &mut Body, pointer: Expr) {
    let count = body.bind(I32, pointer.with(Code::I32Sub, COUNT_BEFORE));
    body.emit(count.store32(0, count.load32(0).plus(1)));
}

/// Emits code that decrements the count of a reference-counted value, and destroys the value at 0.
pub(crate) fn count_down(body: &mut Body, boxed: Expr) {
    let at = body.bind(I32, boxed.clone().payload().with(Code::I32Sub, COUNT_BEFORE));
    let count = body.bind(I32, at.load32(0).with(Code::I32Sub, 1));
    body.emit(at.store32(0, count));
    body.seldom(count.zero(), |body| body.emit(call(Helper::Destroy, [boxed])));
}

impl<'a> Frame<'a> {
    pub(crate) fn of(unit: &'a Unit<'a>) -> Self {
        let this = match unit.steps[..] {
            [first, second, _, ..] if first.op == Op::This && unit.function.is_strict => match second.op {
                Op::Write(Variable::Local(local), _) => Some(local),
                _ => None,
            },
            _ => None,
        };
        let mut changes = unit.function.captured.clone();
        for step in &unit.steps[if this.is_some() { 2 } else { 0 }..] {
            if let Op::Write(Variable::Local(local), _) | Op::Uninitialize(local) = step.op {
                changes[usize::from(local)] = true;
            }
        }
        let this = this.filter(|local| !changes[usize::from(*local)]);
        Self { unit, changes, this }
    }

    pub(crate) fn slot_at(&self, depth: usize) -> u32 {
        local_at((self.changes.len() + depth) as u16)
    }

    /// Returns an expression that is nonzero if a closure may refer to one of the frame's locals.
    pub(crate) fn may_have_closures(&self) -> Expr {
        let (function, first) = (self.unit.function, self.slot_at(self.unit.function.stack.into()));
        if function.references > REFERENCES_TESTED_MAX {
            return 1.expr();
        }
        (0..u32::from(function.references)).fold(0.expr(), |any, index| any.either(FRAME.load32(first + 4 * index)))
    }

    fn has(&self, wanted: impl Fn(Op) -> bool) -> bool {
        let skipped = if self.this.is_some() { 2 } else { 0 };
        self.unit.steps[skipped..].iter().any(|step| wanted(step.op))
    }

    fn bytes(&self, registers: u32) -> u32 {
        let function = self.unit.function;
        let own = self.slot_at(function.stack.into()) + 4 * u32::from(function.references);
        (own + PADDING_BYTES + PADDING_BYTES_PER_REGISTER * registers).next_multiple_of(16)
    }

    /// Builds the function's prologue and epilogue. Call it after the rest of the body has been emitted.
    pub(crate) fn around(&self, body: &mut Body, description: &Description) -> (Vec<Item>, Vec<Item>) {
        let bytes = self.bytes(body.registers());
        let prologue = body.aside(|body| {
            body.set(
                FRAME,
                Expr(vec![Code::GlobalGet(STACK_POINTER)]).with(Code::I32Sub, bytes),
            );
            body.seldom(FRAME.with(Code::I32LtS, description.stack_limit), |body| {
                body.emit(call(Helper::Overflow, []).then(Code::Return));
            });
            body.emit(FRAME.then(Code::GlobalSet(STACK_POINTER)));
            body.emit(FRAME.store32(frame::CALLER, 0.load32(description.current_frame_at)));
            self.fill_header(body);
            self.fill_locals(body);
            body.emit(0.store32(description.current_frame_at, FRAME));
        });
        let epilogue = body.aside(|body| {
            self.release_locals(body);
            body.emit(0.store32(description.current_frame_at, FRAME.load32(frame::CALLER)));
            body.emit(FRAME.plus(bytes).then(Code::GlobalSet(STACK_POINTER)));
        });
        (prologue, epilogue)
    }

    fn fill_header(&self, body: &mut Body) {
        let function = self.unit.function;
        body.emit(FRAME.store64(frame::FUNCTION, CALLEE));
        body.emit(FRAME.store32(frame::PC, function.code_at + 1));
        let by_new = NEW_TARGET.with(Code::I64Ne, UNDEFINED).with(Code::I32Shl, 8);
        body.emit(FRAME.with(
            Code::I32Store16(at(frame::MODE)),
            by_new.either(i32::from(function.is_strict)),
        ));
        if self.has(|op| op == Op::This) {
            body.emit(FRAME.store64(frame::THIS, THIS));
        }
        if self.has(|op| matches!(op, Op::NewTarget | Op::CheckConstructor | Op::Invocation)) {
            body.emit(FRAME.store64(frame::NEW_TARGET, NEW_TARGET));
        }
        if self.has(|op| op == Op::Invocation) {
            body.emit(FRAME.store64(frame::ARGUMENTS, ARGUMENTS));
        }
    }

    fn fill_locals(&self, body: &mut Body) {
        let function = self.unit.function;
        for (local, changes) in (0..).zip(&self.changes) {
            let is_argument = local < function.arguments;
            // What lies after the last argument is memory too.
            let argument = ARGUMENTS.payload().load64(8 * u32::from(local));
            let value = match is_argument {
                true => select(
                    ARGUMENTS.tag().with(Code::I32GtU, u32::from(local)),
                    argument,
                    UNDEFINED,
                ),
                false if self.this == Some(local) => THIS.expr(),
                false => UNDEFINED.expr(),
            };
            body.emit(FRAME.store64(local_at(local), value));
            if is_argument && *changes {
                let value = || FRAME.load64(local_at(local));
                body.when(value().counted(), |body| count_up(body, value().payload()));
            }
        }
        for reference in 0..u32::from(function.references) {
            body.emit(FRAME.store32(self.slot_at(function.stack.into()) + 4 * reference, 0));
        }
    }

    fn release_locals(&self, body: &mut Body) {
        let (function, count) = (self.unit.function, self.changes.len() as u16);
        if function.references > 0 {
            body.when(self.may_have_closures(), |body| {
                body.emit(call(Helper::CloseAll, [FRAME.expr()]))
            });
        }
        let is_owned = |local: &u16| match *local < function.arguments {
            true => self.changes[usize::from(*local)],
            false => self.this != Some(*local),
        };
        let mut owned: Vec<u16> = (0..count).filter(is_owned).collect();
        if owned.len() > RELEASED_INLINE_MAX {
            owned.retain(|local| *local < function.arguments);
            if let Some(this) = self.this {
                body.emit(FRAME.store64(local_at(this), UNDEFINED));
            }
            let bounds = [function.arguments, count].map(|local| FRAME.plus(local_at(local)));
            body.emit(call(Helper::ReleaseAll, bounds));
        }
        for local in owned {
            let value = || FRAME.load64(local_at(local));
            body.when(value().counted(), |body| count_down(body, value()));
        }
    }
}

//! Translates a function's bytecode step by step, and chooses its entry points: where jumps land and the interpreter can reenter it.

mod calls;
mod inlining;
mod loops;
mod math;
mod merging;
mod operators;
mod properties;
mod scans;
mod variables;

use wasm_encoder::ValType::I32;

use self::inlining::Callees;
use crate::body::{Body, Exit, RESULT, Translated};
use crate::bytecode::{Op, Step};
use crate::code::Build;
use crate::helpers::{self, Helper};
use crate::image::Additions;
use crate::layout::{tag, value};
use crate::patterns::Pattern;
use crate::script::{Script, Unit};
use crate::translator::{Origin, Translator};

/// After this many bytecode bytes without an entry point, the next statement gets one, so a failed guard leaves little to interpret.
const RUN_BYTES: u32 = 160;

/// With more registers than this in use, a new entry point is started, which frees them all. The time to generate machine code grows with
/// the number of registers.
const REGISTERS_MAX: usize = 160;

/// How compiled code continues after a step.
#[derive(Clone, Copy, PartialEq, Eq)]
enum After {
    Directly,
    /// Continues at a new entry point, unless the next step is left to the interpreter anyway.
    Entry,
    /// Control has left the compiled code here. Translation resumes at the next entry point.
    Gone,
}

/// Translates the script's function `number` to WebAssembly. Adds its inlined steps to `inlined_steps`, the script's running total.
pub(crate) fn translate(
    script: &Script,
    number: u32,
    additions: &mut Additions,
    inlined_steps: &mut usize,
) -> Translated {
    let unit = &script.units[number as usize];
    let mut it = Translator::new(script, unit, additions, *inlined_steps);
    let is_left = left_to_the_interpreter(unit);
    let first = if it.frame.this.is_some() { 2 } else { 0 };
    let (mut after, mut entered_at) = (After::Gone, 0);
    it.index = first;
    while let Some(step) = unit.steps.get(it.index) {
        let index = it.index;
        let begins = index == 0 || unit.steps[index - 1].at != step.at;
        if let Some(depth) = unit.flow.depths[index].filter(|_| begins) {
            let is_long = (depth == 0 && step.at - entered_at > RUN_BYTES) || it.body.taken() > REGISTERS_MAX;
            let is_wanted = !is_left[index] && (after != After::Directly || is_long);
            if is_wanted || index == first || unit.flow.targets.contains(&step.at) || it.joins.contains(&step.at) {
                if after != After::Gone {
                    it.flush();
                }
                it.enter(step.at, depth.into());
                (after, entered_at) = (After::Directly, step.at);
            }
        }
        if after != After::Gone {
            let compiled = if is_left[index] { None } else { it.translate(step.op) };
            after = compiled.unwrap_or_else(|| {
                it.body.leave(Exit::Slow);
                After::Gone
            });
        }
        it.note_write(step.op);
        it.index += 1;
    }
    *inlined_steps += it.inlined_steps;
    let (prologue, epilogue) = it.frame.around(&mut it.body, script.description);
    it.body.finish(helpers::unit(number), prologue, epilogue)
}

/// For each step, whether it has no fast path or leads straight to a `throw`.
fn left_to_the_interpreter(unit: &Unit) -> Vec<bool> {
    let (mut is_left, mut throws) = (vec![false; unit.steps.len()], false);
    for (index, step) in unit.steps.iter().enumerate().rev() {
        let falls_through = step.op.goes_on() && step.op.target().is_none() && !unit.flow.targets.contains(&step.next);
        throws = step.op == Op::Throw || (throws && falls_through);
        is_left[index] = throws || step.op.is_interpreted();
    }
    is_left
}

impl Translator<'_> {
    /// Translates the current step. Returns `None`, with nothing committed to the frame, if the step always needs the interpreter.
    fn translate(&mut self, op: Op) -> Option<After> {
        match op {
            Op::Catch(handler) => self.push_constant(value(tag::CATCH, handler)),
            Op::This => self.this()?,
            Op::NewTarget => self.new_target(),
            Op::CheckConstructor => self.check_constructor(),
            Op::Read(variable, check) => self.read(variable, check),
            Op::Write(variable, check) => self.write(variable, check),
            Op::Uninitialize(local) => self.uninitialize(local),
            Op::Close(local) => self.close(local),
            Op::Field(name) if self.expects_getter(name) => self.get(Helper::Get, name.expr(), Origin::Field(name)),
            Op::Element if self.ends_instruction() && self.has_symbol_key() => self.get_by_symbol(),
            Op::SetField(name) => self.set_field(name)?,
            Op::DefineField(name) => self.define_field(name)?,
            Op::SetElement => self.set_element()?,
            Op::SetPrivate => self.set_private()?,
            Op::Arithmetic(operator) if self.joins_text(operator) && self.ends_instruction() => self.join_text(),
            Op::Arithmetic(_) | Op::Bitwise(_) if self.expects_bigint() => self.bigint_operator(),
            Op::Object => self.new_object(),
            Op::Array(_)
                if let Some(pattern) = Pattern::after_literal(&self.unit.steps, &self.unit.flow, self.index) =>
            {
                self.unpack_literal(&pattern)
            }
            Op::Array(count) => self.new_array(count),
            Op::Closure(function) => {
                self.bypass(Self::inline_scan);
                self.new_closure(function);
            }
            Op::Call(kind, count) => {
                if self.math(kind, count).is_none() && self.inline(kind, count, Callees::Plain).is_none() {
                    self.bypass(|it| it.inline(kind, count, Callees::Any));
                    self.call(kind, count);
                    return Some(After::Entry);
                }
            }
            Op::BeginLoop => {
                self.bypass(Self::unpack_array);
                self.begin_loop();
            }
            Op::StepLoop(above) => self.step_loop(above.into()),
            Op::EndLoop => {
                // The interpreter closes any iterator but that of an array.
                self.end_loop();
                return Some(After::Entry);
            }
            Op::Branch(when, target) => self.branch(when, target),
            Op::Jump(target) => return Some(self.jump(target)),
            Op::Return => return Some(self.leave()),
            _ => self.compute(self.step())?,
        }
        Some(After::Directly)
    }

    /// Emits a bypass: a speculative fast translation of the next steps, which comes before their general translation and jumps over it. If
    /// a guard fails, the general code runs instead of the interpreter, so a guess that is always wrong costs little.
    fn bypass(&mut self, translate: impl FnOnce(&mut Self) -> Option<()>) {
        self.attempt_aside(|it| {
            translate(it)?;
            if let Some(op @ (Op::Branch(..) | Op::Return)) = it.next_in_line() {
                it.index += 1;
                if it.translate(op) == Some(After::Gone) {
                    return Some(());
                }
            }
            it.joins.insert(it.step().next);
            it.jump(it.step().next);
            Some(())
        });
    }

    /// Whether the current step is the last of its bytecode instruction. Only such a step may have a side effect.
    fn ends_instruction(&self) -> bool {
        self.unit.steps[self.index + 1].at != self.step().at
    }

    /// Translates a step that has no side effect and needs nothing from its function's frame. Returns `None` for any other step.
    fn compute(&mut self, step: Step) -> Option<()> {
        let op = step.op;
        match op {
            Op::Push(bits) => self.push_constant(bits),
            Op::Shuffle(count, order) => {
                let operands = self.pop_many(count.into());
                for operand in order.iter().map(|from| operands[usize::from(*from)]) {
                    self.push_from(operand.value, operand.origin);
                }
            }
            Op::Global(name) if name == self.script.description.math_object.name => self.math_object(),
            Op::Field(name) | Op::Method(name) if self.math_property(name, op) => {}
            Op::Global(name) => self.global(name),
            Op::Field(name) if !self.expects_getter(name) => self.field(name)?,
            Op::Method(name) => self.method(name),
            Op::Length => self.length(),
            Op::Element => self.element(),
            Op::Private => self.private()?,
            Op::CheckKey => self.check_key(),
            Op::CheckObject => self.check_object(0)?,
            Op::CheckObjectAndKey => self.check_object(1).map(|()| self.check_key())?,
            Op::Arithmetic(operator) if step.is_whole && !self.joins_text(operator) && self.may_be_whole() => {
                self.whole_arithmetic(operator)?
            }
            Op::Arithmetic(operator) if !self.joins_text(operator) => self.arithmetic(operator)?,
            Op::Bitwise(operator) => self.bitwise(operator)?,
            Op::Compare(order) => self.compare(order, step.is_whole)?,
            Op::Equal { is_strict } => self.equal(is_strict)?,
            Op::Test(test) => self.test(test),
            Op::InstanceOf => self.relation(Helper::InstanceOf),
            Op::Has => self.relation(Helper::Has),
            Op::TypeOf => self.type_of(),
            Op::Negate | Op::ToNumber => self.sign(op == Op::Negate)?,
            Op::Count(by) => self.count(by)?,
            Op::BeginLoop => self.begin_pattern()?,
            Op::StepLoop(above) => self.step_pattern(above.into())?,
            Op::EndLoop => self.end_loop(),
            _ => return None,
        }
        Some(())
    }

    fn jump(&mut self, target: u32) -> After {
        self.flush();
        if target <= self.step().at {
            self.body.emit(self.place());
        }
        self.body.leave(Exit::To(target));
        After::Gone
    }

    fn branch(&mut self, when: bool, target: u32) {
        let condition = self.pop().value;
        let truth = self.values.truth(&mut self.body, condition);
        let truth = self.body.bind(I32, truth).expr();
        self.flush();
        let place = (target <= self.step().at).then(|| self.place());
        let jump = |body: &mut Body| {
            place.into_iter().for_each(|place| body.emit(place));
            body.leave(Exit::To(target));
        };
        if when {
            self.body.when(truth, jump);
        } else {
            self.body.when_not(truth, jump);
        }
        self.complete(Vec::new());
    }

    fn leave(&mut self) -> After {
        let result = self.pop().value;
        self.pop_many(self.depth());
        let boxed = self.boxed(result);
        let spare = self.commit(&[result]);
        self.body.set(RESULT, boxed);
        self.release(spare);
        self.body.leave(Exit::Return);
        After::Gone
    }
}

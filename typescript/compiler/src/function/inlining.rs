//! Small functions without jumps, such as those of vectors, are translated in the place of a call whose callee is a constant.
//!
//! They get no frame. If a guard fails in one, the interpreter begins before the call and makes it. So their assignments to fields wait
//! until the last guard has passed.

use wasm_encoder::ValType::{I32, I64};

use crate::bindings::Binding;
use crate::bytecode::{CallKind, Check, Op, Variable};
use crate::code::{Build, Register};
use crate::description::Atom;
use crate::layout::{UNDEFINED, tag};
use crate::script::Unit;
use crate::translator::{Operand, Origin, Translator};
use crate::values::Value;

/// The steps of a callee with all that it calls.
const STEPS_MAX: usize = 96;

/// The steps that a function takes in, for each of its own.
const GROWTH_MAX: usize = 4;

/// An assignment that waits.
struct Assignment {
    name: Atom,
    place: Register,
    value: Value,
}

struct Inlined {
    steps_left: usize,
    assignments: Vec<Assignment>,
}

impl Translator<'_> {
    /// Whether it has translated this call.
    pub(super) fn inline(&mut self, kind: CallKind, count: u16) -> bool {
        let has_room = self.inlined_steps < STEPS_MAX + GROWTH_MAX * self.unit.steps.len();
        if !has_room || self.callee(kind, count).is_none() {
            return false;
        }
        let mut inlined = Inlined {
            steps_left: STEPS_MAX,
            assignments: Vec::new(),
        };
        if !self.attempt(|it| it.expand(kind, count, &mut inlined)) {
            return false;
        }
        self.inlined_steps += STEPS_MAX - inlined.steps_left;
        if inlined.assignments.is_empty() {
            return true;
        }
        let values: Vec<Value> = inlined.assignments.iter().map(|it| it.value).collect();
        let boxed: Vec<_> = values.iter().map(|value| self.boxed(*value)).collect();
        self.absorb_drop();
        let mut spare = self.commit(&values);
        for (Assignment { place, .. }, boxed) in inlined.assignments.into_iter().zip(boxed) {
            spare.push(Value::Boxed(self.body.bind(I64, place.load64(0))));
            self.body.emit(place.store64(0, boxed));
        }
        self.complete(spare);
        true
    }

    fn callee(&mut self, kind: CallKind, count: u16) -> Option<usize> {
        let (CallKind::Function, Value::Constant(callee)) = (kind, self.peek(count.into()).value) else {
            return None;
        };
        let number = self.script.unit_of(callee)? as usize;
        let unit = &self.script.units[number];
        (unit.flow.targets.is_empty() && unit.steps.len() <= STEPS_MAX && unit.function.references == 0)
            .then_some(number)
    }

    fn expand(&mut self, kind: CallKind, count: u16, inlined: &mut Inlined) -> Option<()> {
        let script = self.script;
        let unit = &script.units[self.callee(kind, count)?];
        inlined.steps_left = inlined.steps_left.checked_sub(unit.steps.len())?;
        let undefined = Operand {
            value: Value::Constant(UNDEFINED),
            origin: Origin::Unknown,
        };
        let mut locals = self.pop_many(count.into());
        self.pop();
        locals.truncate(unit.function.arguments.into());
        locals.resize(unit.function.captured.len(), undefined);
        let depth = self.depth();
        for step in &unit.steps {
            match step.op {
                Op::Return => return (self.depth() == depth + 1).then_some(()),
                Op::Read(Variable::Local(local), _)
                | Op::Write(Variable::Local(local), _)
                | Op::Uninitialize(local)
                    if unit.flow.is_checked[usize::from(local)] =>
                {
                    return None;
                }
                Op::Read(Variable::Local(local), _) => {
                    let Operand { value, origin } = locals[usize::from(local)];
                    self.push_from(value, origin);
                }
                Op::Write(Variable::Local(local), _) => locals[usize::from(local)] = self.pop(),
                Op::Uninitialize(_) => {}
                Op::Read(Variable::Outer(outer), check) => self.read_binding(unit, outer, check)?,
                Op::Call(kind, count) => {
                    if self.math(kind, count).is_none() {
                        self.expand(kind, count, inlined)?;
                    }
                }
                Op::SetField(name) => self.assign_later(name, inlined)?,
                op if self.misses_assignment(op, inlined) => return None,
                _ => self.compute(*step)?,
            }
        }
        None
    }

    fn read_binding(&mut self, unit: &Unit, outer: u16, check: Check) -> Option<()> {
        match unit.bindings[usize::from(outer)] {
            Binding::Closure => return None,
            Binding::Constant(bits) => self.push_constant(bits),
            Binding::At(at) => {
                let value = self.body.bind(I64, 0.load64(at));
                if check == Check::Initialized {
                    self.body.guard(value.tag().equals(tag::UNINITIALIZED));
                }
                self.push(Value::Boxed(value));
            }
        }
        Some(())
    }

    fn assign_later(&mut self, name: Atom, inlined: &mut Inlined) -> Option<()> {
        let (value, holder) = (self.pop().value, self.pop());
        let place = self.body.register(I32);
        self.existing_place(holder, name, place)?;
        self.note_field(holder.value, name, value);
        inlined.assignments.push(Assignment { name, place, value });
        Some(())
    }

    /// Whether the step may read what an assignment that waits would have changed.
    fn misses_assignment(&mut self, op: Op, inlined: &Inlined) -> bool {
        let waits = |name: Atom| inlined.assignments.iter().any(|it| it.name == name);
        match op {
            Op::Field(name) => {
                let holder = self.peek(0).value;
                waits(name) && !self.fields.contains_key(&(holder, name))
            }
            Op::Method(name) | Op::Global(name) => waits(name),
            Op::Length | Op::Element | Op::InstanceOf | Op::Has => !inlined.assignments.is_empty(),
            _ => false,
        }
    }
}

//! Translates reads and writes of locals, outer variables and globals.

use wasm_encoder::ValType::{I32, I64};

use crate::bindings::Binding;
use crate::body::{FRAME, REFERENCES};
use crate::bytecode::{Check, Op, Variable};
use crate::code::{Build, Code, Expr, call};
use crate::description::Atom;
use crate::frame::local_at;
use crate::helpers::Helper;
use crate::layout::{REFERENCE_VALUE, UNDEFINED, UNINITIALIZED, frame, tag};
use crate::translator::{Operand, Origin, Translator};
use crate::values::Value;

impl Translator<'_> {
    pub(super) fn this(&mut self) -> Option<()> {
        let this = Value::Boxed(self.body.bind(I64, FRAME.load64(frame::THIS)));
        self.push(this);
        // Outside of strict mode anything else is converted.
        if self.unit.function.is_strict {
            Some(())
        } else {
            self.check_object(0)
        }
    }

    pub(super) fn new_target(&mut self) {
        let target = self.body.bind(I64, FRAME.load64(frame::NEW_TARGET));
        self.push(Value::Boxed(target));
    }

    pub(super) fn check_constructor(&mut self) {
        self.body
            .guard(FRAME.load64(frame::NEW_TARGET).with(Code::I64Eq, UNDEFINED));
    }

    fn binding(&self, outer: u16) -> Binding {
        self.unit.bindings[usize::from(outer)]
    }

    /// Returns the variable's address, as a base expression and a constant offset.
    fn address(&mut self, variable: Variable) -> (Expr, u32) {
        match variable {
            Variable::Local(local) => (FRAME.expr(), local_at(local)),
            Variable::Outer(outer) => match self.binding(outer) {
                Binding::At(at) => (0.expr(), at),
                Binding::Closure | Binding::Constant(_) => {
                    let place = REFERENCES.load32(4 * u32::from(outer)).load32(REFERENCE_VALUE);
                    (self.body.bind(I32, place).expr(), 0)
                }
            },
        }
    }

    /// Returns the variable's value, after emitting the guard that `check` needs.
    fn held(&mut self, variable: Variable, check: Check) -> Value {
        let value = match (self.variables.get(&variable), variable) {
            (Some(value), _) => *value,
            (_, Variable::Outer(outer)) if let Binding::Constant(bits) = self.binding(outer) => Value::Constant(bits),
            _ => {
                let (base, offset) = self.address(variable);
                Value::Boxed(self.body.bind(I64, base.load64(offset)))
            }
        };
        self.variables.insert(variable, value);
        let may_be_unset = match value {
            Value::Constant(bits) => bits == UNINITIALIZED,
            Value::Boxed(_) => !self.values.is_object(value),
            Value::Int(_) | Value::Bool(_) | Value::Number(_) => false,
        };
        match check {
            Check::Initialized if may_be_unset && self.is_checked(variable) => {
                let boxed = self.boxed(value);
                self.body.guard(boxed.tag().equals(tag::UNINITIALIZED));
            }
            Check::Uninitialized => {
                let boxed = self.boxed(value);
                self.body.guard(boxed.tag().differs(tag::UNINITIALIZED));
            }
            Check::Initialized | Check::Nothing => {}
        }
        value
    }

    fn is_checked(&self, variable: Variable) -> bool {
        !matches!(variable, Variable::Local(local) if !self.unit.flow.is_checked[usize::from(local)])
    }

    pub(super) fn read(&mut self, variable: Variable, check: Check) {
        match self.held(variable, check) {
            Value::Constant(bits) => self.push_constant(bits),
            value if let Some(origin) = self.script.guess_closure(self.unit, variable) => self.push_from(value, origin),
            value if let Some(kind) = self.kinds.get(&variable) => self.push_from(value, *kind),
            value => self.push_from(value, Origin::Variable(variable)),
        }
    }

    pub(super) fn note_write(&mut self, op: Op) {
        if let Op::Write(Variable::Local(local), _) = op {
            self.written[usize::from(local)] = true;
        }
    }

    /// Whether the variable is certain not to have been assigned yet.
    pub(super) fn is_fresh(&self, variable: Variable) -> bool {
        let (Variable::Local(local), function) = (variable, self.unit.function) else {
            return false;
        };
        let is_shared = local < function.arguments || function.captured[usize::from(local)];
        !is_shared && !self.written[usize::from(local)] && !self.unit.flow.repeats[self.index]
    }

    pub(super) fn write(&mut self, variable: Variable, check: Check) {
        let Operand { value, origin } = self.pop();
        if matches!(origin, Origin::Text | Origin::BigInt) {
            self.kinds.insert(variable, origin);
        }
        let has_check = check != Check::Nothing && self.is_checked(variable);
        let old = (has_check || !self.is_fresh(variable)).then(|| self.held(variable, check));
        let (boxed, (base, offset)) = (self.boxed(value), self.address(variable));
        self.absorb_drop();
        let mut spare = self.commit(&[value]);
        self.body.emit(base.store64(offset, boxed));
        if let Variable::Outer(_) = variable {
            // An import or a module's namespace may be another name for it.
            self.variables.retain(|other, _| matches!(other, Variable::Local(_)));
            self.fields.clear();
        }
        self.variables.insert(variable, value);
        spare.extend(old);
        self.complete(spare);
    }

    /// Marks a local as uninitialized. If no step can observe that, this emits nothing, and the old value stays until the next assignment.
    pub(super) fn uninitialize(&mut self, local: u16) {
        if self.is_checked(Variable::Local(local)) {
            self.push(Value::Constant(UNINITIALIZED));
            self.write(Variable::Local(local), Check::Nothing);
        }
    }

    /// Emits code that detaches closures from a local at the end of a loop iteration. That is idempotent, so it needs no checkpoint.
    pub(super) fn close(&mut self, local: u16) {
        let variable = u32::from(local - self.unit.function.arguments);
        let close = call(Helper::Close, [FRAME.expr(), variable.expr()]);
        self.body.when(self.frame.may_have_closures(), |body| body.emit(close));
    }

    pub(super) fn global(&mut self, name: Atom) {
        let cache = self.additions.global(name);
        let misses = vec![0.load32(cache).differs(0.load32(self.script.description.epoch_at))];
        let helper = call(Helper::Global, [name.expr(), cache.expr()]);
        let value = self.look_up(misses, 0.load32(cache + 4).load64(0), helper);
        self.push_from(value, Origin::Global(name));
    }
}

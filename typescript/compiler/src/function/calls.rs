//! Calls, new objects, and loops over iterables: the effects that can throw.

use wasm_encoder::ValType::{I32, I64};

use crate::body::FRAME;
use crate::bytecode::{CallKind, Op, Variable};
use crate::code::{Build, Code, Expr, call};
use crate::description::Atom;
use crate::helpers::{self, DISPATCHER, Helper};
use crate::layout::{UNDEFINED, object, tag, value};
use crate::translator::{Origin, Translator};
use crate::values::Value;

/// How far the properties of a literal are looked for.
const LITERAL_STEPS_MAX: usize = 400;

impl Translator<'_> {
    fn slot(&self, depth: usize) -> Expr {
        FRAME.plus(self.frame.slot_at(depth))
    }

    /// Whether something else keeps the value alive during a call.
    fn outlives_calls(&self, value: Value) -> bool {
        let captured = &self.unit.function.captured;
        let holds = |(variable, held): (&Variable, &Value)| {
            *held == value && matches!(variable, Variable::Local(local) if !captured[usize::from(*local)])
        };
        matches!(value, Value::Constant(_)) || self.variables.iter().any(holds)
    }

    /// Stores values above the stack without references, and returns their address.
    fn lay_out(&mut self, values: &[Expr]) -> Expr {
        for (depth, value) in (self.depth()..).zip(values) {
            self.body.emit(FRAME.store64(self.frame.slot_at(depth), value.clone()));
        }
        self.slot(self.depth())
    }

    pub(super) fn call(&mut self, kind: CallKind, count: u16) {
        let before = if kind == CallKind::Function { 1 } else { 2 };
        let operands: Vec<Value> = self
            .pop_many(before + usize::from(count))
            .iter()
            .map(|it| it.value)
            .collect();
        let boxed: Vec<Expr> = operands.iter().map(|operand| self.boxed(*operand)).collect();
        let mut held = operands.clone();
        held.retain(|operand| !self.outlives_calls(*operand));
        let mut spare = self.commit(&held);
        let arguments = self.lay_out(&boxed[before..]).tagged(count.into());
        self.let_others_run();
        let invoke = |callee: usize, this: Expr| {
            let direct = match operands[callee] {
                Value::Constant(bits) => self.script.unit_of(bits).map(helpers::unit),
                _ => None,
            };
            let parameters = boxed[callee]
                .clone()
                .and_then(this)
                .and_then(UNDEFINED)
                .and_then(arguments.clone());
            parameters.then(Code::Call(direct.unwrap_or(DISPATCHER)))
        };
        let result = match kind {
            CallKind::Function => invoke(0, UNDEFINED.expr()),
            CallKind::Method => invoke(1, boxed[0].clone()),
            CallKind::Constructor => call(
                Helper::Construct,
                [boxed[0].clone(), boxed[1].clone(), arguments.clone()],
            ),
        };
        spare.extend(held);
        self.complete_with(result, Origin::Unknown, spare);
    }

    /// Reads a property as a call.
    pub(super) fn get(&mut self, name: Atom) {
        let holder = self.pop().value;
        let boxed = self.boxed(holder);
        let held: &[Value] = if self.outlives_calls(holder) { &[] } else { &[holder] };
        let mut spare = self.commit(held);
        spare.extend(held);
        self.let_others_run();
        self.complete_with(call(Helper::Get, [boxed, name.expr()]), Origin::Field(name), spare);
    }

    pub(super) fn new_object(&mut self) {
        let depth = self.depth() as u16;
        let after = self.unit.steps.iter().zip(&self.unit.flow.depths).skip(self.index + 1);
        let within = after
            .take(LITERAL_STEPS_MAX)
            .take_while(|(_, at)| at.is_none_or(|at| at > depth));
        let fields = within.filter(|(step, at)| matches!(step.op, Op::DefineField(_)) && **at == Some(depth + 2));
        let (size, spare) = (fields.count() as u32, self.commit(&[]));
        let object = self.complete_with(call(Helper::Object, [size.expr()]), Origin::Unknown, spare);
        self.values.note_object(object);
    }

    pub(super) fn new_array(&mut self, count: u16) {
        let elements: Vec<Value> = self.pop_many(count.into()).iter().map(|it| it.value).collect();
        let boxed: Vec<Expr> = elements.iter().map(|element| self.boxed(*element)).collect();
        let spare = self.commit(&elements);
        let made = call(Helper::Array, [self.lay_out(&boxed), u32::from(count).expr()]);
        let array = self.complete_with(made, Origin::Unknown, spare);
        self.values.note_object(array);
    }

    pub(super) fn new_closure(&mut self, function: u32) {
        let spare = self.commit(&[]);
        let closure = self.complete_with(
            call(Helper::Closure, [FRAME.expr(), function.expr()]),
            Origin::Unknown,
            spare,
        );
        self.values.note_object(closure);
    }

    /// A loop has three slots: an iterator, its `next` and a mark. An array has itself and a cursor (`typescript/engine/helpers.h`).
    pub(super) fn begin_loop(&mut self) {
        self.flush();
        let first = self.depth() - 1;
        self.forget_slots(first);
        self.push_slot();
        self.let_others_run();
        let mark = self.complete_with(call(Helper::BeginLoop, [self.slot(first)]), Origin::Unknown, Vec::new());
        self.values.note_uncounted(mark);
    }

    pub(super) fn step_loop(&mut self, above: usize) {
        self.flush();
        let (top, first) = (self.depth(), self.depth() - 3 - above);
        self.forget_slots(first);
        let array = self.body.bind(I32, FRAME.load32(self.frame.slot_at(first)));
        let cursor = self.body.bind(I64, FRAME.load64(self.frame.slot_at(first + 1)));
        let misses = vec![
            cursor.tag().differs(tag::UNINITIALIZED),
            cursor.payload().with(Code::I32GeU, array.load32(object::COUNT)),
        ];
        let place = array
            .load32(object::ELEMENTS)
            .plus(cursor.payload().with(Code::I32Shl, 3));
        let (done, cursor_at, top_at) = (
            self.body.register(I64),
            self.frame.slot_at(first + 1),
            self.frame.slot_at(top),
        );
        let (here, helper) = (self.place(), call(Helper::StepLoop, [self.slot(first), self.slot(top)]));
        self.forget_shared();
        let values = &self.values;
        self.body.unless(
            misses,
            |body| {
                let element = body.bind(I64, place.load64(0));
                values.retain(body, Value::Boxed(element));
                body.emit(FRAME.store64(top_at, element));
                body.emit(FRAME.store64(cursor_at, cursor.with(Code::I64Add, 1_u64)));
                body.set(done, value(tag::BOOL, 0));
            },
            |body| {
                body.emit(here);
                body.set(done, helper);
            },
        );
        self.push_slot();
        self.complete_with(done.expr(), Origin::Unknown, Vec::new());
        let done = self.body.bind(I32, done.payload());
        self.refine_top(Value::Bool(done));
    }

    pub(super) fn end_loop(&mut self) {
        let (mark, next, iterator) = (self.pop().value, self.pop().value, self.pop().value);
        self.values.note_uncounted(mark);
        let (next, iterator) = (self.boxed(next), self.boxed(iterator));
        self.body.when(iterator.tag().differs(tag::UNDEFINED), |body| {
            body.guard(call(Helper::MayLeave, [next]).zero());
        });
    }
}

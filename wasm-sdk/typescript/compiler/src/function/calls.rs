//! Translates calls and the creation of objects, which are the side effects that can throw.

use wasm_encoder::ValType::I64;

use crate::body::FRAME;
use crate::bytecode::{CallKind, Op, Variable};
use crate::code::{Build, Code, Expr, call};
use crate::helpers::{self, DISPATCHER, Helper};
use crate::layout::{Cache, UNDEFINED, bytecode, class, object, tag, tag_of};
use crate::script::Method;
use crate::translator::{Origin, Translator};
use crate::values::Value;

/// Returns the conditions to test for a wrong guess: if any is true, `callee` is not the function `guess`.
pub(super) fn is_not(callee: &Expr, guess: Method) -> Vec<Expr> {
    let (is_primitive, function) = (callee.clone().tag().differs(tag::OBJECT), callee.clone().payload());
    let class = function.clone().load16(object::CLASS);
    match guess {
        Method::BuiltIn => vec![is_primitive, class.differs(class::BUILT_IN)],
        Method::Unit(number) => {
            let compiled = function.load32(object::BYTECODE).load16(bytecode::COMPILED);
            vec![
                is_primitive,
                class.differs(class::FUNCTION),
                compiled.differs(number + 1),
            ]
        }
    }
}

impl Translator<'_> {
    pub(super) fn slot(&self, depth: usize) -> Expr {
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

    /// Stores values in the slots above the operand stack, without counting references to them, and returns their address.
    fn lay_out(&mut self, values: &[Expr]) -> Expr {
        for (depth, value) in (self.depth()..).zip(values) {
            self.body.emit(FRAME.store64(self.frame.slot_at(depth), value.clone()));
        }
        self.slot(self.depth())
    }

    pub(super) fn call(&mut self, kind: CallKind, count: u16) {
        let before = if kind == CallKind::Function { 1 } else { 2 };
        let origin = self.peek(count.into()).origin;
        let guess = match origin {
            Origin::Closure(number) => Some(Method::Unit(number)),
            Origin::Field(name) if kind == CallKind::Method => self.script.guess_method(name),
            _ => None,
        };
        let operands = self.pop_many(before + usize::from(count));
        let operands: Vec<Value> = operands.iter().map(|it| it.value).collect();
        let boxed: Vec<Expr> = operands.iter().map(|operand| self.boxed(*operand)).collect();
        let mut held = operands.clone();
        held.retain(|operand| !self.outlives_calls(*operand));
        let mut spare = self.commit(&held);
        let arguments = self.lay_out(&boxed[before..]).tagged(count.into());
        self.let_others_run();
        let (callee, this) = match kind {
            CallKind::Function | CallKind::Constructor => (0, UNDEFINED.expr()),
            CallKind::Method => (1, boxed[0].clone()),
        };
        let invoke = |function: u32| {
            let parameters = boxed[callee].clone().and_then(this.clone()).and_then(UNDEFINED);
            parameters.and_then(arguments.clone()).then(Code::Call(function))
        };
        let result = match (operands[callee], guess) {
            _ if kind == CallKind::Constructor => call(
                Helper::Construct,
                [boxed[0].clone(), boxed[1].clone(), arguments.clone()],
            ),
            (Value::Constant(bits), _) if let Some(number) = self.script.unit_of(bits) => invoke(helpers::unit(number)),
            (Value::Constant(_), _) => call(Helper::Call, [boxed[callee].clone(), this.clone(), arguments.clone()]),
            (_, None) => invoke(DISPATCHER),
            (_, Some(guess)) => {
                let direct = match guess {
                    Method::BuiltIn => call(
                        self.caller_of(origin, count),
                        [boxed[callee].clone(), this.clone(), arguments.clone()],
                    ),
                    Method::Unit(number) => invoke(helpers::unit(number)),
                };
                let result = self.body.register(I64);
                self.body.unless(
                    is_not(&boxed[callee], guess),
                    |body| body.set(result, direct),
                    |body| body.set(result, invoke(DISPATCHER)),
                );
                result.expr()
            }
        };
        spare.extend(held);
        self.complete_with(result, Origin::Unknown, spare);
    }

    /// Chooses the helper that calls a built-in function, by the callee's origin. `get`, `has` and one-argument `push` have their own.
    fn caller_of(&self, origin: Origin, count: u16) -> Helper {
        let common = [
            ("get", Helper::CallGet),
            ("has", Helper::CallHas),
            ("push", Helper::CallPush),
        ];
        let fits =
            |(name, _): &(&str, Helper)| count == 1 && origin == Origin::Field(self.script.description.names[*name]);
        common.into_iter().find(fits).map_or(Helper::Call, |it| it.1)
    }

    /// Translates a property read that may run JavaScript, such as a getter, and so is treated like a call.
    pub(super) fn get(&mut self, helper: Helper, key: Expr, origin: Origin) {
        let holder = self.pop().value;
        let boxed = self.boxed(holder);
        let held: &[Value] = if self.outlives_calls(holder) { &[] } else { &[holder] };
        let mut spare = self.commit(held);
        spare.extend(held);
        self.let_others_run();
        self.complete_with(call(helper, [boxed, key]), origin, spare);
    }

    pub(super) fn has_symbol_key(&mut self) -> bool {
        matches!(self.peek(0).value, Value::Constant(bits) if tag_of(bits) == tag::SYMBOL)
    }

    pub(super) fn get_by_symbol(&mut self) {
        let symbol = self.pop().value;
        let symbol = self.boxed(symbol);
        self.get(Helper::GetSymbol, symbol, Origin::Unknown);
    }

    pub(super) fn new_object(&mut self) {
        let names = self.additions.names(&self.unit.literals.names[&self.index]);
        let (cache, spare) = (self.additions.cache(Cache::Literal), self.commit(&[]));
        let made = call(Helper::Object, [names.expr(), cache.expr()]);
        let object = self.complete_with(made, Origin::Unknown, spare);
        self.values.note_object(object);
        self.literals.insert(object);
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
        let mut name = 0;
        if let Some(Op::Name(given)) = self.next_in_line() {
            (name, self.index) = (given, self.index + 1);
        }
        let spare = self.commit(&[]);
        let closure = self.complete_with(
            call(Helper::Closure, [FRAME.expr(), function.expr(), name.expr()]),
            Origin::Unknown,
            spare,
        );
        self.values.note_object(closure);
    }
}

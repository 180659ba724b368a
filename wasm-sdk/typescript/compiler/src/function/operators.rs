//! Translates JavaScript operators. Arithmetic has floating-point semantics, whatever the operands' tags.

use wasm_encoder::ValType::{F64, I32, I64};

use crate::bytecode::{Arithmetic, Bitwise, Op, Order, Test};
use crate::code::{Build, Code, Expr, call};
use crate::helpers::{Helper, UNKNOWN};
use crate::layout::{number, number_of, tag, tag_of};
use crate::translator::{Operand, Origin, Translator};
use crate::values::{Value, as_float};

fn is_int(value: Value) -> bool {
    matches!(value, Value::Int(_)) || has_tag(value, &[tag::INT])
}

fn has_tag(value: Value, tags: &[i32]) -> bool {
    matches!(value, Value::Constant(bits) if tags.contains(&tag_of(bits)))
}

/// Whether `value` is strictly equal only to values with the same bits, so that `===` can compare the bits.
fn is_unique(value: Value) -> bool {
    matches!(value, Value::Bool(_)) || has_tag(value, &[tag::OBJECT, tag::BOOL, tag::NULL, tag::UNDEFINED, tag::SYMBOL])
}

fn constant(value: Value) -> Option<f64> {
    if let Value::Constant(bits) = value {
        number_of(bits)
    } else {
        None
    }
}

/// Folds arithmetic on two constants. `None` if an operand is not a constant number, if the result is NaN, and for `%` and `**`.
fn folded(operator: Arithmetic, a: Value, b: Value) -> Option<f64> {
    let (a, b) = (constant(a)?, constant(b)?);
    let result = match operator {
        Arithmetic::Add => a + b,
        Arithmetic::Subtract => a - b,
        Arithmetic::Multiply => a * b,
        Arithmetic::Divide => a / b,
        Arithmetic::Remainder | Arithmetic::Power => return None,
    };
    (!result.is_nan()).then_some(result)
}

impl Translator<'_> {
    pub(super) fn float(&mut self, value: Value) -> Option<Expr> {
        self.values.float(&mut self.body, value)
    }

    fn pop_two(&mut self) -> (Value, Value) {
        let second = self.pop().value;
        (self.pop().value, second)
    }

    fn push_bool(&mut self, truth: Expr) {
        let truth = self.body.bind(I32, truth);
        self.push(Value::Bool(truth));
    }

    pub(super) fn push_derived(&mut self, operands: &[Value], result: Expr) {
        let result = self.values.derive(&mut self.body, operands, result);
        self.push(result);
    }

    pub(super) fn joins_text(&mut self, operator: Arithmetic) -> bool {
        operator == Arithmetic::Add && [0, 1].into_iter().any(|it| self.peek(it).origin == Origin::Text)
    }

    pub(super) fn join_text(&mut self) {
        let (a, b) = self.pop_two();
        let both = [self.boxed(a), self.boxed(b)];
        let spare = self.commit(&[a, b]);
        self.let_others_run();
        self.complete_with(call(Helper::Add, both), Origin::Text, spare);
    }

    /// Whether the current step has an operand that is likely to be a BigInt, and is the only step of its bytecode instruction.
    pub(super) fn expects_bigint(&mut self) -> bool {
        let is_whole = self.ends_instruction() && self.unit.steps[self.index - 1].at != self.step().at;
        let is_likely = |below| match self.peek(below).origin {
            Origin::Field(name) => self.script.bigint_fields.contains(&name),
            origin => origin == Origin::BigInt,
        };
        is_whole && [0, 1].into_iter().any(is_likely) && self.step().op != Op::Bitwise(Bitwise::UnsignedRight)
    }

    pub(super) fn bigint_operator(&mut self) {
        let (a, b) = self.pop_two();
        let opcode = self.script.opcode(self.unit, self.step());
        let arguments = [self.boxed(a), self.boxed(b), opcode.expr()];
        let spare = self.commit(&[a, b]);
        self.let_others_run();
        self.complete_with(call(Helper::Operator, arguments), Origin::BigInt, spare);
    }

    pub(super) fn arithmetic(&mut self, operator: Arithmetic) -> Option<()> {
        let (a, b) = self.pop_two();
        if let Some(result) = folded(operator, a, b) {
            self.push_constant(number(result));
            return Some(());
        }
        let (x, y) = (self.float(a)?, self.float(b)?);
        let result = match operator {
            Arithmetic::Add => x.with(Code::F64Add, y),
            Arithmetic::Subtract => x.with(Code::F64Sub, y),
            Arithmetic::Multiply => x.with(Code::F64Mul, y),
            Arithmetic::Divide => x.with(Code::F64Div, y),
            Arithmetic::Remainder => call(Helper::Remainder, [x, y]),
            Arithmetic::Power if constant(b) == Some(2.0) => x.clone().with(Code::F64Mul, x),
            Arithmetic::Power => {
                // NaN to the power of 0 is 1.
                self.values.settle(&mut self.body);
                call(Helper::Power, [x, y])
            }
        };
        self.push_derived(&[a, b], result);
        Some(())
    }

    /// Whether the two topmost operands may be integers, and have not already been converted to floats.
    pub(super) fn may_be_whole(&mut self) -> bool {
        [0, 1].into_iter().all(|below| {
            let value = self.peek(below).value;
            is_int(value) || (matches!(value, Value::Boxed(_)) && self.values.float_of(value).is_none())
        })
    }

    pub(super) fn whole_arithmetic(&mut self, operator: Arithmetic) -> Option<()> {
        let (code, sign) = match operator {
            Arithmetic::Add => (Code::I64Add, b'+'),
            Arithmetic::Subtract => (Code::I64Sub, b'-'),
            Arithmetic::Multiply => (Code::I64Mul, b'*'),
            Arithmetic::Remainder => (Code::I32RemU, b'%'),
            Arithmetic::Divide | Arithmetic::Power => return self.arithmetic(operator),
        };
        let operands = self.pop_two();
        let (a, b) = (self.boxed(operands.0), self.boxed(operands.1));
        let (x, y) = (a.clone().payload(), b.clone().payload());
        let mut misses = vec![a.clone().with(Code::I64Or, b.clone()).tag()];
        let result = if operator == Arithmetic::Remainder {
            misses.extend([x.clone().with(Code::I32LtS, 0), y.clone().with(Code::I32LeS, 0)]);
            x.with(code, y)
        } else {
            let wide = |int: &Expr| int.clone().then(Code::I64ExtendI32S);
            let exact = self.body.bind(I64, wide(&x).with(code, wide(&y)));
            misses.push(exact.with(Code::I64Ne, wide(&exact.payload())));
            // The product may be -0.
            misses.extend(
                (operator == Arithmetic::Multiply)
                    .then(|| exact.payload().zero().both(x.either(y).with(Code::I32LtS, 0))),
            );
            exact.payload()
        };
        let helper = call(Helper::Whole, [a, b, u32::from(sign).expr()]);
        let result = self.look_up(misses, result.tagged(tag::INT), helper);
        for number in [operands.0, operands.1, result] {
            self.values.note_uncounted(number);
        }
        self.push(result);
        Some(())
    }

    /// Compares two likely integers with the instruction `code`. For other numbers, a helper returns -1, 0 or 1, which is compared with 0.
    fn compare_whole(&mut self, operands: (Value, Value), code: Code) -> Expr {
        let (a, b) = (self.boxed(operands.0), self.boxed(operands.1));
        let (x, y) = (
            self.body.bind(I32, a.clone().payload()),
            self.body.bind(I32, b.clone().payload()),
        );
        self.body.seldom(a.clone().with(Code::I64Or, b.clone()).tag(), |body| {
            body.set(x, call(Helper::Compare, [a, b]));
            body.guard(x.equals(UNKNOWN));
            body.set(y, 0);
        });
        x.with(code, y)
    }

    pub(super) fn sign(&mut self, negates: bool) -> Option<()> {
        let mut value = self.pop().value;
        if let (false, Value::Boxed(boxed)) = (negates, value) {
            let misses = vec![boxed.tag().equals(tag::STRING)];
            value = self.look_up(misses, boxed.expr(), call(Helper::Number, [boxed.expr()]));
        }
        let float = self.float(value)?;
        self.push_derived(&[value], if negates { float.then(Code::F64Neg) } else { float });
        Some(())
    }

    /// Translates `++` and `--`, with a fast path for small integers, which are the usual case.
    pub(super) fn count(&mut self, by: i32) -> Option<()> {
        let value = self.pop().value;
        let Value::Boxed(boxed) = value else {
            // `true++` would leave the old value a boolean.
            let float = self.float(value).filter(|_| value.is_number())?;
            self.push_derived(&[value], float.with(Code::F64Add, f64::from(by)));
            return Some(());
        };
        let last = if by > 0 { i32::MAX } else { i32::MIN };
        let (misses, hit) = (
            vec![boxed.tag(), boxed.payload().equals(last)],
            boxed.payload().plus(by),
        );
        let counted = self.look_up(
            misses,
            hit.tagged(tag::INT),
            call(Helper::Count, [boxed.expr(), by.expr()]),
        );
        for number in [value, counted] {
            self.values.note_uncounted(number);
        }
        self.push(counted);
        Some(())
    }

    pub(super) fn bitwise(&mut self, operator: Bitwise) -> Option<()> {
        let (a, b) = self.pop_two();
        let (a, b) = (self.values.int(&mut self.body, a)?, self.values.int(&mut self.body, b)?);
        let code = match operator {
            Bitwise::And => Code::I32And,
            Bitwise::Or => Code::I32Or,
            Bitwise::Xor => Code::I32Xor,
            Bitwise::Left => Code::I32Shl,
            Bitwise::Right => Code::I32ShrS,
            Bitwise::UnsignedRight => Code::I32ShrU,
        };
        let result = match operator {
            Bitwise::UnsignedRight => Value::Number(self.body.bind(F64, a.with(code, b).then(Code::F64ConvertI32U))),
            _ => Value::Int(self.body.bind(I32, a.with(code, b))),
        };
        self.push(result);
        Some(())
    }

    pub(super) fn compare(&mut self, order: Order, is_whole: bool) -> Option<()> {
        let codes = match order {
            Order::Less => (Code::I32LtS, Code::F64Lt),
            Order::AtMost => (Code::I32LeS, Code::F64Le),
            Order::Greater => (Code::I32GtS, Code::F64Gt),
            Order::AtLeast => (Code::I32GeS, Code::F64Ge),
        };
        let is_whole = is_whole && self.may_be_whole();
        let (a, b) = self.pop_two();
        let truth = if is_whole && !(is_int(a) && is_int(b)) {
            self.compare_whole((a, b), codes.0)
        } else if let Some(least) = self.values.lower_bounds.get(&a).copied() {
            // Cranelift computes a number where it is first needed, so a distance that is plainly too large needs no root.
            let (limit, exact) = (self.float(b)?, self.as_numbers(a, b, codes)?);
            let truth = self
                .body
                .bind(I32, i32::from(matches!(order, Order::Greater | Order::AtLeast)));
            self.body
                .when(least.with(Code::F64Le, limit), |body| body.set(truth, exact));
            truth.expr()
        } else {
            self.as_numbers(a, b, codes)?
        };
        self.push_bool(truth);
        Some(())
    }

    /// Compares two values that must be numbers: with `codes.0` if both are known integers, or else with the float instruction `codes.1`.
    fn as_numbers(&mut self, a: Value, b: Value, codes: (Code, Code)) -> Option<Expr> {
        if is_int(a) && is_int(b) {
            return Some(
                self.values
                    .int(&mut self.body, a)?
                    .with(codes.0, self.values.int(&mut self.body, b)?),
            );
        }
        let truth = self.float(a)?.with(codes.1, self.float(b)?);
        self.values.settle(&mut self.body);
        Some(truth)
    }

    pub(super) fn equal(&mut self, is_strict: bool) -> Option<()> {
        let (mut known, mut other) = (self.pop(), self.pop());
        if matches!(known.value, Value::Boxed(_)) {
            std::mem::swap(&mut known, &mut other);
        }
        let truth = match is_strict {
            _ if known.value.is_number() && (other.value.is_number() || !is_strict) => {
                self.as_numbers(known.value, other.value, (Code::I32Eq, Code::F64Eq))?
            }
            true => self.strictly_equal(known, other)?,
            false => self.loosely_equal(known.value, other.value),
        };
        self.push_bool(truth);
        Some(())
    }

    fn strictly_equal(&mut self, known: Operand, other: Operand) -> Option<Expr> {
        if known.value.is_number() {
            let (number, boxed) = (self.float(known.value)?, self.boxed(other.value));
            self.values.settle(&mut self.body);
            return Some(number.with(Code::F64Eq, as_float(boxed)));
        }
        let (a, b) = (self.boxed(known.value), self.boxed(other.value));
        let same = a.clone().with(Code::I64Eq, b.clone());
        if is_unique(known.value) || self.values.is_object(known.value) || self.values.is_object(other.value) {
            return Some(same);
        }
        let needs_helper = match known.value {
            Value::Constant(bits) if tag_of(bits) == tag::STRING => {
                // The engine has one string for each name.
                if self.values.is_name(other.value) && self.script.description.texts.contains(&(bits as u32)) {
                    return Some(same);
                }
                b.clone().tag_within(tag::STRING, tag::ROPE).both(same.clone().zero())
            }
            _ => {
                let is_simple = |boxed: &Expr| boxed.clone().tag_within(tag::OBJECT, tag::UNDEFINED);
                is_simple(&a).both(is_simple(&b)).zero()
            }
        };
        let truth = self.body.bind(I32, same);
        self.body.when(needs_helper, |body| {
            body.set(truth, call(Helper::StrictlyEqual, [a, b]))
        });
        Some(truth.expr())
    }

    fn loosely_equal(&mut self, known: Value, other: Value) -> Expr {
        let (a, b) = (self.boxed(known), self.boxed(other));
        if has_tag(known, &[tag::NULL, tag::UNDEFINED]) {
            return b.tag_within(tag::NULL, tag::UNDEFINED);
        }
        let truth = self.body.bind(I32, a.clone().with(Code::I64Eq, b.clone()));
        let is_alike = a.clone().tag().equals(b.clone().tag());
        let is_simple = is_alike.both(a.clone().tag_within(tag::OBJECT, tag::UNDEFINED));
        self.body.when(is_simple.zero(), |body| {
            body.set(truth, call(Helper::LooselyEqual, [a, b]));
            body.guard(truth.equals(UNKNOWN));
        });
        truth.expr()
    }

    pub(super) fn test(&mut self, test: Test) {
        let value = self.pop().value;
        let truth = match test {
            Test::False => self.values.truth(&mut self.body, value).zero(),
            Test::Undefined => self.boxed(value).tag().equals(tag::UNDEFINED),
            Test::Null => self.boxed(value).tag().equals(tag::NULL),
            Test::Nullish => self.boxed(value).tag_within(tag::NULL, tag::UNDEFINED),
            Test::Function => call(Helper::IsFunction, [self.boxed(value)]),
        };
        self.push_bool(truth);
    }

    /// Translates `instanceof` or `in` as a call of `helper`.
    pub(super) fn relation(&mut self, helper: Helper) {
        let (a, b) = self.pop_two();
        let both = [self.boxed(a), self.boxed(b)];
        let truth = self.body.bind(I32, call(helper, both));
        self.body.guard(truth.equals(UNKNOWN));
        self.push(Value::Bool(truth));
    }

    pub(super) fn type_of(&mut self) {
        let value = self.pop().value;
        let boxed = self.boxed(value);
        let name = Value::Boxed(self.body.bind(I64, call(Helper::TypeOf, [boxed])));
        self.values.note_name(name);
        self.push_from(name, Origin::Text);
    }
}

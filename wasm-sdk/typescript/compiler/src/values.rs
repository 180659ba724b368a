//! Tracks the values that compiled code holds in registers between two entry points: their cheapest representation, and what guards have
//! proved about them.
//!
//! Arithmetic needs no guard for each operand. An operand that is not a number reads as NaN and makes the result NaN, so one guard covers a
//! whole expression.

use std::collections::{BTreeMap, BTreeSet};

use wasm_encoder::ValType::{F64, I32, I64};

use crate::body::Body;
use crate::code::{Build, Code, Expr, Register, call, select};
use crate::frame::{count_down, count_up};
use crate::helpers::Helper;
use crate::layout::{FLOAT_ADDEND, is_counted, number_of, tag, tag_of};

/// A float below this magnitude converts to a 64-bit integer without losing the low bits of its integer part.
const EXACT_BELOW: f64 = (1_u64 << 63) as f64;

/// A JavaScript value as compiled code holds it: a constant or a register. It does not own a reference.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Value {
    Constant(u64),
    Int(Register),
    Bool(Register),
    /// A float in a register. It is certain to be a number, and not NaN, only after the guards of [`Values::settle`].
    Number(Register),
    Boxed(Register),
}

impl Value {
    pub(crate) fn is_number(self) -> bool {
        match self {
            Self::Constant(bits) => number_of(bits).is_some(),
            Self::Int(_) | Self::Number(_) => true,
            Self::Bool(_) | Self::Boxed(_) => false,
        }
    }
}

#[derive(Clone, Default)]
pub(crate) struct Values {
    /// The floats whose NaN guard has not been emitted yet.
    unsettled: Vec<Register>,
    /// Maps the register of a boxed value to the register with its float. `boxed` is the reverse map.
    unboxed: BTreeMap<Register, Register>,
    boxed: BTreeMap<Register, Register>,
    objects: BTreeSet<Value>,
    /// The boxed values that are known not to be reference-counted.
    uncounted: BTreeSet<Value>,
    /// The values that are known to be interned strings (atoms).
    names: BTreeSet<Value>,
    /// Maps a number that is costly to compute to a register with a lower bound for it.
    pub(crate) lower_bounds: BTreeMap<Value, Register>,
}

/// Keeps only the entries of `one` that `other` has too, with the same value.
pub(crate) fn keep_common<K: Ord, V: PartialEq>(one: &mut BTreeMap<K, V>, other: &BTreeMap<K, V>) {
    one.retain(|key, value| other.get(key) == Some(value));
}

/// The float of a boxed number; NaN for anything else.
pub(crate) fn as_float(boxed: Expr) -> Expr {
    let float = boxed
        .clone()
        .with(Code::I64Add, FLOAT_ADDEND)
        .then(Code::F64ReinterpretI64);
    select(boxed.clone().tag(), float, boxed.payload().then(Code::F64ConvertI32S))
}

/// Converts a constant to the 32-bit integer that a bitwise operator would use. `None` if it is not a number, or is too large.
pub(crate) fn int_of(bits: u64) -> Option<i32> {
    Some(number_of(bits).filter(|number| number.abs() < EXACT_BELOW)? as i64 as i32)
}

impl Values {
    /// Keeps only the facts that also hold in `other`, the state of another branch. Neither may have pending NaN guards.
    pub(crate) fn keep_common(&mut self, other: &Self) {
        keep_common(&mut self.unboxed, &other.unboxed);
        keep_common(&mut self.boxed, &other.boxed);
        self.objects = &self.objects & &other.objects;
        self.uncounted = &self.uncounted & &other.uncounted;
    }

    pub(crate) fn note_object(&mut self, value: Value) {
        self.objects.insert(value);
    }

    pub(crate) fn note_uncounted(&mut self, value: Value) {
        self.uncounted.insert(value);
    }

    pub(crate) fn note_name(&mut self, value: Value) {
        self.names.insert(value);
    }

    pub(crate) fn is_name(&self, value: Value) -> bool {
        self.names.contains(&value)
    }

    pub(crate) fn is_object(&self, value: Value) -> bool {
        matches!(value, Value::Constant(bits) if tag_of(bits) == tag::OBJECT) || self.objects.contains(&value)
    }

    /// Whether `value` may be reference-counted. Valid only after [`Self::settle`].
    pub(crate) fn may_be_counted(&self, value: Value) -> bool {
        match value {
            Value::Constant(bits) => is_counted(bits),
            Value::Boxed(register) => !self.uncounted.contains(&value) && !self.unboxed.contains_key(&register),
            Value::Int(_) | Value::Bool(_) | Value::Number(_) => false,
        }
    }

    /// Emits the pending NaN guards of all arithmetic so far. Call it before a float is used for anything but more arithmetic.
    pub(crate) fn settle(&mut self, body: &mut Body) {
        for float in self.unsettled.drain(..) {
            body.guard_number(float);
        }
    }

    /// Puts an arithmetic result into a register. It must be NaN whenever one of `operands` is, because its NaN guard replaces theirs.
    pub(crate) fn derive(&mut self, body: &mut Body, operands: &[Value], result: Expr) -> Value {
        self.cover(operands);
        let result = body.bind(F64, result);
        self.unsettled.push(result);
        Value::Number(result)
    }

    /// Drops the pending NaN guards of `operands`. The caller must then guard that they are numbers.
    pub(crate) fn cover(&mut self, operands: &[Value]) {
        let floats: Vec<_> = operands.iter().filter_map(|operand| self.float_of(*operand)).collect();
        self.unsettled.retain(|float| !floats.contains(float));
    }

    pub(crate) fn float_of(&self, value: Value) -> Option<Register> {
        match value {
            Value::Number(float) => Some(float),
            Value::Boxed(boxed) => self.unboxed.get(&boxed).copied(),
            Value::Constant(_) | Value::Int(_) | Value::Bool(_) => None,
        }
    }

    /// Converts a value to a float. `None` if it is certainly not a number.
    pub(crate) fn float(&mut self, body: &mut Body, value: Value) -> Option<Expr> {
        Some(match value {
            Value::Constant(bits) => number_of(bits)?.expr(),
            Value::Int(int) | Value::Bool(int) => int.then(Code::F64ConvertI32S),
            Value::Number(float) => float.expr(),
            Value::Boxed(_) if self.is_object(value) => return None,
            Value::Boxed(boxed) => {
                let unbox = || {
                    let float = body.bind(F64, as_float(boxed.expr()));
                    self.unsettled.push(float);
                    float
                };
                self.unboxed.entry(boxed).or_insert_with(unbox).expr()
            }
        })
    }

    /// Converts a value to the 32-bit integer that a bitwise operator uses.
    pub(crate) fn int(&mut self, body: &mut Body, value: Value) -> Option<Expr> {
        let truncate = |body: &mut Body, float: Register, int: Register| {
            body.guard(float.then(Code::F64Abs).with(Code::F64Lt, EXACT_BELOW).zero());
            body.set(int, float.then(Code::I64TruncSatF64S).payload());
        };
        Some(match value {
            Value::Constant(bits) => int_of(bits)?.expr(),
            Value::Int(int) | Value::Bool(int) => int.expr(),
            Value::Number(float) => {
                let int = body.register(I32);
                truncate(body, float, int);
                self.unsettled.retain(|other| *other != float);
                int.expr()
            }
            Value::Boxed(boxed) => {
                // The payloads of booleans, null and undefined are right too.
                let int = body.bind(I32, boxed.payload());
                body.seldom(boxed.tag().with(Code::I32GtU, tag::UNDEFINED), |body| {
                    let float = body.bind(
                        F64,
                        boxed.with(Code::I64Add, FLOAT_ADDEND).then(Code::F64ReinterpretI64),
                    );
                    truncate(body, float, int);
                });
                self.uncounted.insert(value);
                int.expr()
            }
        })
    }

    /// Boxes a value in the engine's 64-bit form. A float that is a 32-bit integer gets the `INT` tag, which the engine's fast paths need.
    pub(crate) fn boxed(&mut self, body: &mut Body, value: Value) -> Expr {
        match value {
            Value::Constant(bits) => bits.expr(),
            Value::Int(int) => int.tagged(tag::INT),
            Value::Bool(bool) => bool.tagged(tag::BOOL),
            Value::Boxed(boxed) => boxed.expr(),
            Value::Number(float) => {
                self.settle(body);
                let make = || {
                    let (int, bits) = (
                        body.bind(I32, float.then(Code::I32TruncSatF64S)),
                        Code::I64ReinterpretF64,
                    );
                    let again = int.then(Code::F64ConvertI32S).then(bits.clone());
                    let is_whole = again.with(Code::I64Eq, float.then(bits.clone()));
                    let as_float = float.then(bits).with(Code::I64Sub, FLOAT_ADDEND);
                    body.bind(I64, select(is_whole, int.tagged(tag::INT), as_float))
                };
                self.boxed.entry(float).or_insert_with(make).expr()
            }
        }
    }

    /// Guards that `value` is an object, and returns its address. `None` if it is certainly not an object.
    pub(crate) fn object(&mut self, body: &mut Body, value: Value) -> Option<Expr> {
        match value {
            Value::Constant(bits) if tag_of(bits) == tag::OBJECT => Some((bits as u32).expr()),
            Value::Boxed(boxed) => {
                if self.objects.insert(value) {
                    body.guard(boxed.tag().differs(tag::OBJECT));
                }
                Some(boxed.payload())
            }
            _ => None,
        }
    }

    /// Returns an expression that is nonzero if the value is truthy.
    pub(crate) fn truth(&mut self, body: &mut Body, value: Value) -> Expr {
        match value {
            Value::Int(int) | Value::Bool(int) => int.expr(),
            Value::Number(float) => {
                self.settle(body);
                float.with(Code::F64Ne, 0.0)
            }
            Value::Constant(bits) if (tag::OBJECT..=tag::UNDEFINED).contains(&tag_of(bits)) => (bits as u32).expr(),
            Value::Constant(bits) => body.bind(I32, call(Helper::IsTrue, [bits.expr()])).expr(),
            Value::Boxed(boxed) => {
                let truth = body.bind(I32, boxed.payload());
                body.seldom(boxed.tag_within(tag::OBJECT, tag::UNDEFINED).zero(), |body| {
                    body.set(truth, call(Helper::IsTrue, [boxed.expr()]));
                });
                truth.expr()
            }
        }
    }

    /// Emits the code of `act` so that it runs only if `value` is reference-counted. `act` gets the boxed value.
    fn if_counted(&self, body: &mut Body, value: Value, act: impl FnOnce(&mut Body, Expr)) {
        match value {
            _ if !self.may_be_counted(value) => {}
            Value::Constant(bits) => act(body, bits.expr()),
            Value::Boxed(boxed) if self.is_object(value) => act(body, boxed.expr()),
            Value::Boxed(boxed) => body.when(boxed.counted(), |body| act(body, boxed.expr())),
            Value::Int(_) | Value::Bool(_) | Value::Number(_) => {}
        }
    }

    pub(crate) fn retain(&self, body: &mut Body, value: Value) {
        self.if_counted(body, value, |body, boxed| count_up(body, boxed.payload()));
    }

    /// Emits code that drops a reference to `value`. With `is_inline` it is faster than calling the helper, but three times as large.
    pub(crate) fn release(&self, body: &mut Body, value: Value, is_inline: bool) {
        self.if_counted(body, value, |body, boxed| {
            if is_inline {
                count_down(body, boxed);
            } else {
                body.emit(call(Helper::Release, [boxed]));
            }
        });
    }
}

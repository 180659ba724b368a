//! Translates uses of `Math`. Its functions are computed inline or called directly, with results bit-identical to those of
//! `wasm-sdk/typescript/engine/math.cc`.

use wasm_encoder::ValType::{F64, I32, I64};

use crate::bytecode::{CallKind, Op};
use crate::code::{Build, Code, Expr, call, select};
use crate::description::{Atom, Original};
use crate::helpers::Helper;
use crate::layout::{UNINITIALIZED, float};
use crate::translator::{Origin, Translator};
use crate::values::{Value, int_of};

/// Stands for the global object in the translator's map of known field values. It cannot collide, as no script can read its fields.
const GLOBALS: u64 = UNINITIALIZED;

impl Translator<'_> {
    fn push_original(&mut self, holder: u64, original: &Original, origin: Origin) {
        let value = Value::Constant(original.value);
        if self.fields.insert((Value::Constant(holder), original.name), value) != Some(value) {
            self.body
                .guard(0.load32(original.place_at).load64(0).with(Code::I64Ne, original.value));
        }
        self.push_from(value, origin);
    }

    pub(super) fn math_object(&mut self) {
        let math = &self.script.description.math_object;
        self.push_original(GLOBALS, math, Origin::Global(math.name));
    }

    /// Tries to translate the current step as a read of `Math.PI` or of a `Math` method. Returns whether it did.
    pub(super) fn math_property(&mut self, name: Atom, op: Op) -> bool {
        let description = self.script.description;
        let math = description.math_object.value;
        match op {
            _ if self.constant(0) != Some(math) => return false,
            // Nothing can change it.
            Op::Field(_) if name == description.names["PI"] => {
                self.pop();
                self.push_constant(float(std::f64::consts::PI));
            }
            Op::Method(_) if let Some(function) = description.math.values().find(|it| it.name == name) => {
                self.push_original(math, function, Origin::Math(name));
            }
            _ => return false,
        }
        true
    }

    /// Translates a `Math` call without a JavaScript call. Returns `None` and emits nothing if the current call does not look like one.
    pub(super) fn math(&mut self, kind: CallKind, count: u16) -> Option<()> {
        let (description, count) = (self.script.description, usize::from(count));
        let callee = self.peek(count);
        let (name, original) = description.math.iter().find(|(_, original)| {
            callee.value == Value::Constant(original.value) || callee.origin == Origin::Math(original.name)
        })?;
        let wanted = match name.as_str() {
            "min" | "max" => count.max(2),
            "atan2" | "pow" | "hypot" | "imul" => 2,
            _ => 1,
        };
        let operands: Vec<Value> = (0..count).rev().map(|below| self.peek(below).value).collect();
        let may_be_number =
            |it: &Value| it.is_number() || (matches!(it, Value::Boxed(_)) && !self.values.is_object(*it));
        if kind == CallKind::Constructor || count != wanted || !operands.iter().all(may_be_number) {
            return None;
        }
        if name == "imul"
            && operands
                .iter()
                .any(|it| matches!(it, Value::Constant(bits) if int_of(*bits).is_none()))
        {
            return None;
        }
        self.pop_many(count + 1 + usize::from(kind == CallKind::Method));
        if callee.value != Value::Constant(original.value) {
            let boxed = self.boxed(callee.value);
            self.body.guard(boxed.with(Code::I64Ne, original.value));
        }
        self.math_of(name, original.value as u32, &operands)
            .expect("the operands may be numbers");
        Some(())
    }

    fn math_of(&mut self, name: &str, function: u32, operands: &[Value]) -> Option<()> {
        if name == "imul" {
            let a = self.values.int(&mut self.body, operands[0])?;
            let product = a.with(Code::I32Mul, self.values.int(&mut self.body, operands[1])?);
            let product = self.body.bind(I32, product);
            self.push(Value::Int(product));
            return Some(());
        }
        let floats: Option<Vec<Expr>> = operands.iter().map(|operand| self.float(*operand)).collect();
        let mut floats = floats?.into_iter();
        let first = floats.next()?;
        let result = match name {
            "abs" => first.then(Code::F64Abs),
            "ceil" => first.then(Code::F64Ceil),
            "floor" => first.then(Code::F64Floor),
            "fround" => first.then(Code::F32DemoteF64).then(Code::F64PromoteF32),
            "round" => {
                let above = self.body.bind(F64, first.clone().then(Code::F64Ceil));
                let is_too_far = above.with(Code::F64Sub, 0.5).with(Code::F64Gt, first);
                above.with(Code::F64Sub, is_too_far.then(Code::F64ConvertI32S))
            }
            "hypot" => {
                self.values.cover(operands);
                self.hypot(first, floats.next()?);
                return Some(());
            }
            "sin" => call(Helper::Sin, [first]),
            "cos" => call(Helper::Cos, [first]),
            "atan2" => call(Helper::Atan2, [first, floats.next()?]),
            "sqrt" => first.then(Code::F64Sqrt),
            "trunc" => first.then(Code::F64Trunc),
            "min" => floats.fold(first, |least, next| least.with(Code::F64Min, next)),
            "max" => floats.fold(first, |most, next| most.with(Code::F64Max, next)),
            _ => {
                self.values.settle(&mut self.body);
                call(
                    Helper::Math,
                    [function.expr(), first, floats.next().unwrap_or(0.0.expr())],
                )
            }
        };
        self.push_derived(operands, result);
        Some(())
    }

    /// Emits `Math.hypot(a, b)` as V8 computes it: both operands are divided by the larger, so one square is 1 and the correction is 0.
    fn hypot(&mut self, a: Expr, b: Expr) {
        // Their bits have the same order and need no branch. Those of NaN lie above infinity.
        let [a, b] = [a, b].map(|it| {
            self.body
                .bind(I64, it.then(Code::I64ReinterpretF64).with(Code::I64And, u64::MAX >> 1))
        });
        let [larger, smaller] =
            [Code::I64GtU, Code::I64LtU].map(|order| self.body.bind(I64, select(a.with(order, b), a, b)));
        self.body.guard(larger.with(Code::I64GeU, f64::INFINITY.to_bits()));
        let divisor = select(larger.then(Code::I64Eqz), 1_f64.to_bits(), larger).then(Code::F64ReinterpretI64);
        let part = self
            .body
            .bind(F64, smaller.then(Code::F64ReinterpretI64).with(Code::F64Div, divisor));
        let larger = self.body.bind(F64, larger.then(Code::F64ReinterpretI64));
        let root = part
            .with(Code::F64Mul, part)
            .with(Code::F64Add, 1.0)
            .then(Code::F64Sqrt);
        let result = Value::Number(self.body.bind(F64, root.with(Code::F64Mul, larger)));
        self.values.lower_bounds.insert(result, larger);
        self.push(result);
    }
}

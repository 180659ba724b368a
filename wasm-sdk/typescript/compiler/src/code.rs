//! Builds WebAssembly expressions by method chaining, so that they are written in reading order.

use wasm_encoder::{Instruction, MemArg};

use crate::helpers::Helper;
use crate::layout::tag;

pub(crate) type Code = Instruction<'static>;

/// A local of the WebAssembly function.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Register(pub(crate) u32);

#[derive(Debug, Clone)]
#[must_use]
pub(crate) struct Expr(pub(crate) Vec<Code>);

impl From<Register> for Expr {
    fn from(register: Register) -> Self {
        Self(vec![Code::LocalGet(register.0)])
    }
}

impl From<i32> for Expr {
    fn from(number: i32) -> Self {
        Self(vec![Code::I32Const(number)])
    }
}

impl From<u32> for Expr {
    fn from(number: u32) -> Self {
        (number as i32).into()
    }
}

impl From<u64> for Expr {
    fn from(bits: u64) -> Self {
        Self(vec![Code::I64Const(bits as i64)])
    }
}

impl From<f64> for Expr {
    fn from(number: f64) -> Self {
        Self(vec![Code::F64Const(number.into())])
    }
}

pub(crate) fn at(offset: u32) -> MemArg {
    MemArg {
        offset: offset.into(),
        align: 0,
        target: wasm_encoder::MemArgTarget::Memory(0),
        ordering: None,
    }
}

pub(crate) fn call<const N: usize>(helper: Helper, arguments: [Expr; N]) -> Expr {
    Expr(arguments.into_iter().flat_map(|argument| argument.0).collect()).then(Code::Call(helper as u32))
}

/// Builds a `select`, which gives `yes` if the condition is true and `no` otherwise. Both are always evaluated.
pub(crate) fn select(condition: Expr, yes: impl Build, no: impl Build) -> Expr {
    yes.and_then(no).and_then(condition).then(Code::Select)
}

/// Operators for anything that converts to an `Expr`. They work on 32-bit integers, unless their names say otherwise.
pub(crate) trait Build: Into<Expr> {
    fn expr(self) -> Expr {
        self.into()
    }

    fn then(self, code: Code) -> Expr {
        let mut expr = self.into();
        expr.0.push(code);
        expr
    }

    fn and_then(self, other: impl Build) -> Expr {
        let mut expr = self.into();
        expr.0.extend(other.into().0);
        expr
    }

    fn with(self, code: Code, other: impl Build) -> Expr {
        self.and_then(other).then(code)
    }

    fn plus(self, other: impl Build) -> Expr {
        self.with(Code::I32Add, other)
    }

    fn both(self, other: impl Build) -> Expr {
        self.with(Code::I32And, other)
    }

    fn either(self, other: impl Build) -> Expr {
        self.with(Code::I32Or, other)
    }

    fn equals(self, other: impl Build) -> Expr {
        self.with(Code::I32Eq, other)
    }

    fn differs(self, other: impl Build) -> Expr {
        self.with(Code::I32Ne, other)
    }

    fn zero(self) -> Expr {
        self.then(Code::I32Eqz)
    }

    fn load16(self, offset: u32) -> Expr {
        self.then(Code::I32Load16U(at(offset)))
    }

    fn load32(self, offset: u32) -> Expr {
        self.then(Code::I32Load(at(offset)))
    }

    fn load64(self, offset: u32) -> Expr {
        self.then(Code::I64Load(at(offset)))
    }

    fn store32(self, offset: u32, number: impl Build) -> Expr {
        self.with(Code::I32Store(at(offset)), number)
    }

    fn store64(self, offset: u32, value: impl Build) -> Expr {
        self.with(Code::I64Store(at(offset)), value)
    }

    /// The tag of a 64-bit JavaScript value: its upper 32 bits.
    fn tag(self) -> Expr {
        self.with(Code::I64ShrU, 32_u64).payload()
    }

    /// The payload of a 64-bit JavaScript value: its lower 32 bits.
    fn payload(self) -> Expr {
        self.then(Code::I32WrapI64)
    }

    /// Whether a value's tag is one from `first` to `last`.
    fn tag_within(self, first: i32, last: i32) -> Expr {
        self.tag().with(Code::I32Sub, first).with(Code::I32LeU, last - first)
    }

    fn counted(self) -> Expr {
        self.tag().with(Code::I32GeU, tag::FIRST)
    }

    /// Builds a 64-bit JavaScript value with `self` as its payload and the given tag.
    fn tagged(self, tag: i32) -> Expr {
        let payload = self.then(Code::I64ExtendI32U);
        match tag {
            0 => payload,
            _ => payload.with(Code::I64Or, (tag as u64) << 32),
        }
    }
}

impl<T: Into<Expr>> Build for T {}

//! Decodes QuickJS bytecode into the few operations that the compiler distinguishes. It identifies opcodes by the engine's names.

use crate::description::{Atom, Description, Function, Opcode};
use crate::image::read;
use crate::layout::{self, NULL, UNDEFINED, float, tag, value};

/// Atoms (ids of property names) from this value up stand for array indices.
const FIRST_INDEX: Atom = 1 << 31;

/// One decoded operation. The instruction from offset `at` to `next` may decode into several steps; only the last has a side effect.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct Step {
    pub(crate) at: u32,
    pub(crate) next: u32,
    pub(crate) op: Op,
    /// Whether the step's numbers are likely to be small integers, as guessed in `wholes.rs`.
    pub(crate) is_whole: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Variable {
    /// An argument or a variable of this function.
    Local(u16),
    /// A variable of an enclosing function or of the module.
    Outer(u16),
}

/// Whether a variable must be initialized, or uninitialized, before it is read or written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Check {
    Nothing,
    Initialized,
    Uninitialized,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Arithmetic {
    Add,
    Subtract,
    Multiply,
    Divide,
    Remainder,
    Power,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Bitwise {
    And,
    Or,
    Xor,
    Left,
    Right,
    UnsignedRight,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Order {
    Less,
    AtMost,
    Greater,
    AtLeast,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Test {
    False,
    Undefined,
    Null,
    Nullish,
    Function,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CallKind {
    Function,
    Method,
    Constructor,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Op {
    Push(u64),
    /// Pops the given number of values, and pushes back those that the slice lists. Index 0 is the deepest of the popped values.
    Shuffle(u16, &'static [u8]),
    This,
    NewTarget,
    CheckConstructor,
    Read(Variable, Check),
    Write(Variable, Check),
    Uninitialize(u16),
    /// Detaches the closures that one loop iteration created from this local, so that the next iteration gets a fresh variable.
    Close(u16),
    Global(Atom),
    Field(Atom),
    Method(Atom),
    Length,
    SetField(Atom),
    DefineField(Atom),
    Element,
    SetElement,
    Private,
    SetPrivate,
    /// Converts a value to a property key, which is needed only if it is not a key already. `CheckObject` does the same for an object, and
    /// `CheckObjectAndKey` for both.
    CheckKey,
    CheckObjectAndKey,
    CheckObject,
    Arithmetic(Arithmetic),
    Bitwise(Bitwise),
    Compare(Order),
    Equal {
        is_strict: bool,
    },
    Test(Test),
    InstanceOf,
    Has,
    TypeOf,
    Negate,
    ToNumber,
    Count(i32),
    Object,
    Array(u16),
    Closure(u32),
    Call(CallKind, u16),
    BeginLoop,
    /// Advances a `for … of` loop or an array pattern. The operand is the number of stack values above the loop's three slots.
    StepLoop(u16),
    EndLoop,
    Jump(u32),
    Branch(bool, u32),
    Catch(u32),
    Return,
    /// Calls the `finally` block at this offset. This and all later variants, `EndFinally` to `Dynamic`, are left to the interpreter.
    Finally(u32),
    EndFinally,
    LeaveTry,
    Throw,
    Interpreted {
        pops: u16,
        pushes: u16,
    },
    /// Names a function or a class, unless [`Op::Closure`] has done it.
    Name(Atom),
    /// Like [`Op::Interpreted`], but the instruction also needs the arguments and the `new.target` of the call.
    Invocation,
    /// Makes a reference to this variable, through which the function may write to it later.
    Refer(Variable),
    /// Direct `eval` or `with`: any variable may change, and the function is not compiled.
    Dynamic,
}

impl Op {
    /// Returns how many values the operation pops from the stack, and how many it pushes.
    pub(crate) fn effect(self) -> (u16, u16) {
        use Op::*;
        match self {
            Push(_) | This | NewTarget | Read(..) | Global(_) | Object | Closure(_) | Catch(_) | Invocation => (0, 1),
            CheckConstructor | Uninitialize(_) | Close(_) | Jump(_) | Finally(_) | Throw | LeaveTry | Dynamic => (0, 0),
            CheckKey | CheckObjectAndKey | CheckObject => (0, 0),
            Write(..) | Branch(..) | Return | EndFinally => (1, 0),
            Field(_) | Length | Test(_) | TypeOf | Negate | ToNumber | Count(_) | Name(_) => (1, 1),
            Element | Private | Arithmetic(_) | Bitwise(_) | Compare(_) | Equal { .. } | InstanceOf | Has => (2, 1),
            Method(_) => (0, 1),
            SetField(_) => (2, 0),
            DefineField(_) => (1, 0),
            SetElement | SetPrivate | EndLoop => (3, 0),
            Shuffle(pops, pushes) => (pops, pushes.len() as u16),
            Array(count) => (count, 1),
            Call(CallKind::Function, count) => (count.saturating_add(1), 1),
            Call(_, count) => (count.saturating_add(2), 1),
            BeginLoop => (1, 3),
            StepLoop(_) | Refer(_) => (0, 2),
            Interpreted { pops, pushes } => (pops, pushes),
        }
    }

    pub(crate) fn target(self) -> Option<u32> {
        match self {
            Self::Jump(target) | Self::Branch(_, target) | Self::Catch(target) | Self::Finally(target) => Some(target),
            _ => None,
        }
    }

    pub(crate) fn is_interpreted(self) -> bool {
        use Op::*;
        matches!(
            self,
            Finally(_) | EndFinally | LeaveTry | Throw | Interpreted { .. } | Name(_) | Invocation | Refer(_) | Dynamic
        )
    }

    pub(crate) fn goes_on(self) -> bool {
        !matches!(self, Self::Jump(_) | Self::Return | Self::Throw | Self::EndFinally)
    }
}

pub(crate) const DROP: Op = Op::Shuffle(1, &[]);
pub(crate) const DUP: Op = Op::Shuffle(1, &[0, 0]);

/// Decodes a function's bytecode into steps, or returns why it cannot be decoded.
pub(crate) fn decode(memory: &[u8], description: &Description, function: &Function) -> Result<Vec<Step>, String> {
    let code = memory.get(function.code_at as usize..(function.code_at + function.code_len) as usize);
    let code = code.ok_or("bytecode lies outside of the memory")?;
    let (mut steps, mut at) = (Vec::new(), 0);
    while at < code.len() {
        let opcode = description.opcodes.get(usize::from(code[at])).ok_or("unknown opcode")?;
        let bytes = code.get(at + 1..at + opcode.size).ok_or("bytecode is cut off")?;
        let instruction = Instruction {
            description,
            function,
            opcode,
            bytes,
            at: at as u32,
        };
        let (start, next) = (at as u32, (at + opcode.size) as u32);
        let ops = instruction.ops();
        // `const { x } = point` has the instruction for methods.
        if let (
            Some(
                &last @ Step {
                    op: Op::Method(name), ..
                },
            ),
            Op::Write(..),
        ) = (steps.last(), ops[0])
        {
            steps.pop();
            steps.extend([DUP, Op::Field(name)].map(|op| Step { op, ..last }));
        }
        steps.extend(ops.into_iter().map(|op| Step {
            at: start,
            next,
            op,
            is_whole: false,
        }));
        at += opcode.size;
    }
    Ok(steps)
}

struct Instruction<'a> {
    description: &'a Description,
    function: &'a Function,
    opcode: &'a Opcode,
    /// The bytes of the instruction's operands.
    bytes: &'a [u8],
    at: u32,
}

impl Instruction<'_> {
    /// Returns the instruction's first operand. Short opcodes such as `get_loc2` have it in their name.
    fn operand(&self) -> u32 {
        let signed = matches!(&*self.opcode.format, "i8" | "i16" | "label8" | "label16");
        match self.bytes.len() {
            0 => self
                .opcode
                .name
                .chars()
                .last()
                .and_then(|last| last.to_digit(10))
                .unwrap_or(0),
            1 if signed => self.bytes[0] as i8 as u32,
            1 => self.bytes[0].into(),
            2 if signed => read::<2>(self.bytes, 0) as i16 as u32,
            2 => read::<2>(self.bytes, 0) as u32,
            _ if self.opcode.format == "npop_u16" => read::<2>(self.bytes, 0) as u32,
            _ => read::<4>(self.bytes, 0) as u32,
        }
    }

    fn variable(&self, index: u32) -> u16 {
        self.function.arguments + index as u16
    }

    fn text(&self, atom: Atom) -> Option<Op> {
        let at = self.description.texts.get(atom as usize).filter(|at| **at != 0)?;
        Some(Op::Push(value(tag::STRING, *at)))
    }

    fn ops(&self) -> Vec<Op> {
        let name = self.opcode.name.as_str();
        let (operand, count) = (self.operand(), self.operand() as u16);
        let read = |index| Op::Read(Variable::Local(self.variable(index)), Check::Nothing);
        let write = || Op::Write(Variable::Local(self.variable(operand)), Check::Nothing);
        let not = Op::Test(Test::False);
        let swap = Op::Shuffle(2, &[1, 0]);
        match name {
            "nop" => vec![Op::Shuffle(0, &[])],
            "get_loc0_loc1" => vec![read(0), read(1)],
            "inc_loc" => vec![read(operand), Op::Count(1), write()],
            "dec_loc" => vec![read(operand), Op::Count(-1), write()],
            "add_loc" => vec![read(operand), swap, Op::Arithmetic(Arithmetic::Add), write()],
            // Counting succeeds only for a number, which is then the old value as it is.
            "post_inc" => vec![DUP, Op::Count(1)],
            "post_dec" => vec![DUP, Op::Count(-1)],
            "not" => vec![Op::Push(value(tag::INT, u32::MAX)), Op::Bitwise(Bitwise::Xor)],
            "neq" => vec![Op::Equal { is_strict: false }, not],
            "strict_neq" => vec![Op::Equal { is_strict: true }, not],
            "get_array_el2" => vec![Op::Shuffle(2, &[0, 0, 1]), Op::Element],
            "return_undef" => vec![Op::Push(UNDEFINED), Op::Return],
            "tail_call" => vec![Op::Call(CallKind::Function, count), Op::Return],
            "tail_call_method" => vec![Op::Call(CallKind::Method, count), Op::Return],
            _ => self.access().unwrap_or_else(|| {
                let (mut pops, pushes) = (self.opcode.pops, self.opcode.pushes);
                if self.opcode.format.starts_with("npop") {
                    pops = pops.saturating_add(count);
                }
                let known = self.constant().or_else(|| self.single()).or_else(|| shuffle(name));
                vec![
                    known
                        .or_else(|| operator(name))
                        .unwrap_or(Op::Interpreted { pops, pushes }),
                ]
            }),
        }
    }

    /// Decodes the many opcodes that read or write a variable. `None` for any other opcode.
    fn access(&self) -> Option<Vec<Op>> {
        let name = self
            .opcode
            .name
            .trim_end_matches(|letter: char| letter.is_ascii_digit());
        let (verb, rest) = name.split_once('_')?;
        let (noun, check) = match (rest.strip_suffix("_check"), rest.strip_suffix("_check_init")) {
            (Some(noun), _) => (noun, Check::Initialized),
            (_, Some(noun)) => (noun, Check::Uninitialized),
            _ => (rest, Check::Nothing),
        };
        let variable = match noun {
            "loc" => Variable::Local(self.variable(self.operand())),
            "arg" => Variable::Local(self.operand() as u16),
            "var_ref" => Variable::Outer(self.operand() as u16),
            _ => return None,
        };
        match verb {
            "get" => Some(vec![Op::Read(variable, check)]),
            "put" => Some(vec![Op::Write(variable, check)]),
            "set" => Some(vec![DUP, Op::Write(variable, check)]),
            _ => None,
        }
    }

    fn constant(&self) -> Option<Op> {
        let pooled = || self.function.constants.get(self.operand() as usize).copied();
        Some(match &*self.opcode.name {
            "undefined" => Op::Push(UNDEFINED),
            "null" => Op::Push(NULL),
            "push_false" => Op::Push(value(tag::BOOL, 0)),
            "push_true" => Op::Push(value(tag::BOOL, 1)),
            "push_minus1" => Op::Push(value(tag::INT, u32::MAX)),
            "push_const" | "push_const8" => Op::Push(pooled()?),
            "push_atom_value" => self.text(self.operand())?,
            "push_empty_string" => self.text(self.description.empty_text)?,
            "push_bigint_i32" => Op::Push(value(tag::SHORT_BIGINT, self.operand())),
            "get_var" | "get_var_undef" => {
                // Nothing can change or hide these globals.
                let fixed = [
                    ("undefined", UNDEFINED),
                    ("Infinity", float(f64::INFINITY)),
                    ("NaN", float(f64::NAN)),
                ];
                let is_meant = |(name, _): &(&str, u64)| self.description.names.get(*name) == Some(&self.operand());
                Op::Push(fixed.into_iter().find(is_meant)?.1)
            }
            "push_i8" | "push_i16" | "push_i32" => Op::Push(value(tag::INT, self.operand())),
            _ if self.opcode.format == "none_int" => Op::Push(value(tag::INT, self.operand())),
            "fclosure" | "fclosure8" => Op::Closure(pooled().filter(|it| layout::tag_of(*it) == tag::BYTECODE)? as u32),
            _ => return None,
        })
    }

    fn single(&self) -> Option<Op> {
        /// The operand of `special_object` for `new.target`.
        const NEW_TARGET: u32 = 3;
        let (operand, count) = (self.operand(), self.operand() as u16);
        let target = (self.at + 1).wrapping_add(operand);
        let name = (operand < FIRST_INDEX).then_some(operand);
        let referred = || read::<2>(self.bytes, 4) as u32;
        Some(match &*self.opcode.name {
            "push_this" => Op::This,
            "special_object" if operand == NEW_TARGET => Op::NewTarget,
            "special_object" | "rest" | "init_ctor" => Op::Invocation,
            "check_ctor" => Op::CheckConstructor,
            "set_loc_uninitialized" => Op::Uninitialize(self.variable(operand)),
            "close_loc" => Op::Close(self.variable(operand)),
            "get_var" | "get_var_undef" => Op::Global(name?),
            "get_field" => Op::Field(name?),
            "get_field2" => Op::Method(name?),
            "put_field" => Op::SetField(name?),
            "define_field" => Op::DefineField(name?),
            "set_name" => Op::Name(name?),
            "array_from" => Op::Array(count),
            "call" | "call0" | "call1" | "call2" | "call3" => Op::Call(CallKind::Function, count),
            "call_method" => Op::Call(CallKind::Method, count),
            "call_constructor" => Op::Call(CallKind::Constructor, count),
            "for_of_next" => Op::StepLoop(count),
            "goto" | "goto8" | "goto16" => Op::Jump(target),
            "if_true" | "if_true8" => Op::Branch(true, target),
            "if_false" | "if_false8" => Op::Branch(false, target),
            "catch" => Op::Catch(target),
            "gosub" => Op::Finally(target),
            "make_loc_ref" => Op::Refer(Variable::Local(self.variable(referred()))),
            "make_arg_ref" => Op::Refer(Variable::Local(referred() as u16)),
            "make_var_ref_ref" => Op::Refer(Variable::Outer(referred() as u16)),
            "eval" | "apply_eval" => Op::Dynamic,
            other if other.starts_with("with_") || other.starts_with("using_") => Op::Dynamic,
            _ => return None,
        })
    }
}

fn shuffle(name: &str) -> Option<Op> {
    let (pops, pushes): (u16, &[u8]) = match name {
        "drop" => (1, &[]),
        "nip" => (2, &[1]),
        "nip1" => (3, &[1, 2]),
        "dup" => (1, &[0, 0]),
        "dup1" => (2, &[0, 0, 1]),
        "dup2" => (2, &[0, 1, 0, 1]),
        "dup3" => (3, &[0, 1, 2, 0, 1, 2]),
        "insert2" => (2, &[1, 0, 1]),
        "insert3" => (3, &[2, 0, 1, 2]),
        "insert4" => (4, &[3, 0, 1, 2, 3]),
        "perm3" => (3, &[1, 0, 2]),
        "perm4" => (4, &[2, 0, 1, 3]),
        "perm5" => (5, &[3, 0, 1, 2, 4]),
        "swap" => (2, &[1, 0]),
        "swap2" => (4, &[2, 3, 0, 1]),
        "rot3l" => (3, &[1, 2, 0]),
        "rot3r" => (3, &[2, 0, 1]),
        "rot4l" => (4, &[1, 2, 3, 0]),
        "rot5l" => (5, &[1, 2, 3, 4, 0]),
        _ => return None,
    };
    Some(Op::Shuffle(pops, pushes))
}

/// Decodes an instruction that has no operand, by the name of its opcode.
fn operator(name: &str) -> Option<Op> {
    Some(match name {
        "get_length" => Op::Length,
        "get_array_el" => Op::Element,
        "put_array_el" => Op::SetElement,
        "get_private_field" => Op::Private,
        "put_private_field" => Op::SetPrivate,
        "to_propkey" => Op::CheckKey,
        "to_propkey2" => Op::CheckObjectAndKey,
        "to_object" | "check_object" => Op::CheckObject,
        "add" => Op::Arithmetic(Arithmetic::Add),
        "sub" => Op::Arithmetic(Arithmetic::Subtract),
        "mul" => Op::Arithmetic(Arithmetic::Multiply),
        "div" => Op::Arithmetic(Arithmetic::Divide),
        "mod" => Op::Arithmetic(Arithmetic::Remainder),
        "pow" => Op::Arithmetic(Arithmetic::Power),
        "and" => Op::Bitwise(Bitwise::And),
        "or" => Op::Bitwise(Bitwise::Or),
        "xor" => Op::Bitwise(Bitwise::Xor),
        "shl" => Op::Bitwise(Bitwise::Left),
        "sar" => Op::Bitwise(Bitwise::Right),
        "shr" => Op::Bitwise(Bitwise::UnsignedRight),
        "lt" => Op::Compare(Order::Less),
        "lte" => Op::Compare(Order::AtMost),
        "gt" => Op::Compare(Order::Greater),
        "gte" => Op::Compare(Order::AtLeast),
        "eq" => Op::Equal { is_strict: false },
        "strict_eq" => Op::Equal { is_strict: true },
        "lnot" => Op::Test(Test::False),
        "is_undefined" | "typeof_is_undefined" => Op::Test(Test::Undefined),
        "is_null" => Op::Test(Test::Null),
        "is_undefined_or_null" => Op::Test(Test::Nullish),
        "typeof_is_function" => Op::Test(Test::Function),
        "instanceof" => Op::InstanceOf,
        "in" => Op::Has,
        "typeof" => Op::TypeOf,
        "neg" => Op::Negate,
        "plus" => Op::ToNumber,
        "inc" => Op::Count(1),
        "dec" => Op::Count(-1),
        "object" => Op::Object,
        "for_of_start" => Op::BeginLoop,
        "iterator_close" => Op::EndLoop,
        "return" => Op::Return,
        "ret" => Op::EndFinally,
        "nip_catch" => Op::LeaveTry,
        "throw" | "throw_error" => Op::Throw,
        _ => return None,
    })
}

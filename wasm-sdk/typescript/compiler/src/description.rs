//! What the engine says about an evaluated script. Fields named `at` are addresses in its memory.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;

use crate::bytecode::Variable;

/// The number of a property's name.
pub(crate) type Atom = u32;

#[derive(Debug, Deserialize)]
pub(crate) struct Description {
    /// `ArrayLoops` of `wasm-sdk/typescript/engine/caches.h`.
    pub(crate) array_loops_at: u32,
    pub(crate) current_frame_at: u32,
    /// A frame below this address is a stack overflow.
    pub(crate) stack_limit: u32,
    pub(crate) epoch_at: u32,
    pub(crate) bounds_of_caches_at: u32,
    /// The place in the engine's table through which it calls compiled code.
    pub(crate) dispatcher: u32,
    pub(crate) empty_text: Atom,
    pub(crate) opcodes: Vec<Opcode>,
    /// Where `filter` and `map` put their results before they make an array.
    pub(crate) gathered_at: u32,
    pub(crate) math_object: Original,
    pub(crate) math: BTreeMap<String, Original>,
    pub(crate) scans: BTreeMap<Scan, Original>,
    /// The atoms of some other globals and properties.
    pub(crate) names: BTreeMap<String, Atom>,
    /// The address of each atom's string, or 0.
    pub(crate) texts: Vec<u32>,
    pub(crate) modules: Vec<Module>,
    /// Each object that has a getter in JavaScript, with its name.
    pub(crate) getters: BTreeSet<(u32, Atom)>,
    /// The name of each property that holds a function, with the address of that function's bytecode, or 0 for a built-in one.
    pub(crate) methods: BTreeSet<(Atom, u32)>,
    pub(crate) functions: Vec<Function>,
}

/// A built-in property as it was before the script ran (`wasm-sdk/typescript/engine/originals.h`).
#[derive(Debug, Deserialize)]
pub(crate) struct Original {
    pub(crate) name: Atom,
    pub(crate) value: u64,
    /// For `Math` and its functions: where the engine keeps the address of the present value.
    pub(crate) place_at: u32,
}

/// A method of arrays that calls back for each element.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Scan {
    Every,
    Filter,
    Find,
    FindIndex,
    Map,
    Reduce,
    Some,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Opcode {
    pub(crate) name: String,
    pub(crate) format: String,
    pub(crate) size: usize,
    pub(crate) pops: u16,
    pub(crate) pushes: u16,
}

/// A JavaScript module.
#[derive(Debug, Deserialize)]
pub(crate) struct Module {
    /// Its top level.
    pub(crate) function: u32,
    pub(crate) has_run: bool,
    /// Where each variable that it declares or imports has its value, or 0.
    pub(crate) variables: Vec<u32>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Function {
    pub(crate) at: u32,
    pub(crate) code_at: u32,
    pub(crate) code_len: u32,
    pub(crate) is_strict: bool,
    /// Neither `async` nor a generator.
    pub(crate) is_plain: bool,
    pub(crate) arguments: u16,
    /// The greatest depth of its operand stack.
    pub(crate) stack: u16,
    /// How many of its locals closures can refer to.
    pub(crate) references: u16,
    /// Whether a closure of it is alive.
    pub(crate) has_objects: bool,
    pub(crate) file: Vec<u8>,
    /// For each local: the arguments, and then the variables.
    pub(crate) captured: Vec<bool>,
    pub(crate) constants: Vec<u64>,
    /// For each variable from outside: its number in the enclosing function, if that has it from outside too.
    pub(crate) inherited: Vec<Option<u16>>,
    /// For each variable from outside: the local of the enclosing function, if it is one.
    borrowed: Vec<Option<Borrowed>>,
}

#[derive(Debug, Clone, Copy, Deserialize)]
enum Borrowed {
    Argument(u16),
    Variable(u16),
}

impl Function {
    /// What a variable from outside is to the enclosing function.
    pub(crate) fn source(&self, outer: u16, parent: &Self) -> Option<Variable> {
        match self.borrowed.get(usize::from(outer))? {
            Some(Borrowed::Argument(index)) => Some(Variable::Local(*index)),
            Some(Borrowed::Variable(index)) => Some(Variable::Local(parent.arguments + index)),
            None => self.inherited[usize::from(outer)].map(Variable::Outer),
        }
    }
}

//! The engine's description of an evaluated script, which is the compiler's input. Fields named `at` are addresses in engine memory.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;

use crate::bytecode::Variable;

/// QuickJS's numeric id for an interned property name.
pub(crate) type Atom = u32;

#[derive(Debug, Deserialize)]
pub(crate) struct Description {
    /// The address of the engine's `ArrayLoops` struct (`wasm-sdk/typescript/engine/caches.h`).
    pub(crate) array_loops_at: u32,
    pub(crate) current_frame_at: u32,
    /// A frame below this address is a stack overflow.
    pub(crate) stack_limit: u32,
    pub(crate) epoch_at: u32,
    pub(crate) bounds_of_caches_at: u32,
    /// The slot of the engine's function table through which the engine calls compiled code.
    pub(crate) dispatcher: u32,
    pub(crate) empty_text: Atom,
    pub(crate) opcodes: Vec<Opcode>,
    /// The address of the buffer in which inlined `filter` and `map` calls collect their results before they create the array.
    pub(crate) gathered_at: u32,
    pub(crate) math_object: Original,
    pub(crate) math: BTreeMap<String, Original>,
    pub(crate) scans: BTreeMap<Scan, Original>,
    /// The atoms (interned ids) of a few more globals and properties that the compiler looks up by name, such as `PI` and `push`.
    pub(crate) names: BTreeMap<String, Atom>,
    /// The address of each atom's string, or 0.
    pub(crate) texts: Vec<u32>,
    pub(crate) modules: Vec<Module>,
    /// The getters that are written in JavaScript, each as the address of its object and the name of its property.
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
    /// Where the engine keeps the address of the property's current value. Set only for `Math` and its functions.
    pub(crate) place_at: u32,
}

/// An array method that calls a callback for each element, such as `map` or `some`.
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
    /// The address of the function that holds the module's top-level code.
    pub(crate) function: u32,
    pub(crate) has_run: bool,
    /// For each variable that the module declares or imports, the address of its value, or 0.
    pub(crate) variables: Vec<u32>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Function {
    pub(crate) at: u32,
    pub(crate) code_at: u32,
    pub(crate) code_len: u32,
    pub(crate) is_strict: bool,
    /// Whether the function is neither `async` nor a generator.
    pub(crate) is_plain: bool,
    pub(crate) arguments: u16,
    /// The maximum depth of the function's operand stack.
    pub(crate) stack: u16,
    /// How many of the function's locals can be captured by closures.
    pub(crate) references: u16,
    /// Whether any closure (function object) of this function is alive.
    pub(crate) has_objects: bool,
    pub(crate) file: Vec<u8>,
    /// For each local, whether a closure captures it. The arguments come first, then the variables.
    pub(crate) captured: Vec<bool>,
    pub(crate) constants: Vec<u64>,
    /// For each outer variable: its index among the enclosing function's outer variables. `None` if it is not one of those.
    pub(crate) inherited: Vec<Option<u16>>,
    /// The enclosing function's argument or variable that each outer variable refers to. `None` if it is not a local of that function.
    borrowed: Vec<Option<Borrowed>>,
}

#[derive(Debug, Clone, Copy, Deserialize)]
enum Borrowed {
    Argument(u16),
    Variable(u16),
}

impl Function {
    /// Maps this function's outer variable `outer` to what it is in the enclosing function `parent`: a local, or an outer variable.
    pub(crate) fn source(&self, outer: u16, parent: &Self) -> Option<Variable> {
        match self.borrowed.get(usize::from(outer))? {
            Some(Borrowed::Argument(index)) => Some(Variable::Local(*index)),
            Some(Borrowed::Variable(index)) => Some(Variable::Local(parent.arguments + index)),
            None => self.inherited[usize::from(outer)].map(Variable::Outer),
        }
    }
}

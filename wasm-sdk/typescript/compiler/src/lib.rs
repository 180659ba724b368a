//! Compiles the bytecode of an evaluated script to WebAssembly. `docs/internals/compiler.md` explains the design.
//!
//! The input is the engine's memory with its description (`wasm-sdk/typescript/engine/describe.h`). The output is a core module that imports the
//! engine's exports, and changes to that memory. Compiled code has fast paths only: where a guard fails, the interpreter goes on from
//! the last checkpoint.
//!
//! Invariant: a script does the same compiled and interpreted, and the same input gives the same output. No node chooses what is compiled.

#![deny(clippy::disallowed_methods)]

mod bindings;
mod body;
mod bytecode;
mod closures;
mod code;
mod description;
mod flow;
mod frame;
mod function;
mod helpers;
mod image;
mod jumps;
mod layout;
mod literals;
mod module;
mod patterns;
mod script;
mod selection;
mod translator;
mod values;
mod wholes;

use self::description::Description;
use self::image::Additions;
use self::script::Script;

/// The name under which the module imports the engine's exports.
pub(crate) const ENGINE: &str = "engine";

/// The engine's description of the script cannot be read by this compiler.
#[derive(Debug, thiserror::Error)]
#[error("the engine's description of the script cannot be read: {0}")]
pub struct CompileError(String);

/// Compiles the script that was evaluated in `memory`, and returns the core WebAssembly module. Appends the caches and tables that the code
/// needs to `memory`.
///
/// # Errors
/// The description does not fit the memory or this compiler. The memory is unchanged then.
pub fn compile(memory: &mut Vec<u8>, description: &str) -> Result<Vec<u8>, CompileError> {
    let description: Description =
        serde_json::from_str(description).map_err(|error| CompileError(error.to_string()))?;
    let script = Script::read(memory, &description).map_err(CompileError)?;
    let mut additions = Additions::after(memory, script.units.iter().map(|unit| unit.literals.bytes()).sum());
    let mut inlined_steps = 0;
    let translate = |number| function::translate(&script, number, &mut additions, &mut inlined_steps);
    let functions: Vec<_> = (0..script.units.len() as u32).map(translate).collect();
    let module = module::assemble(&description, &functions);
    let entries = script.units.iter().zip(&functions);
    let entries: Vec<_> = entries
        .map(|(unit, function)| (unit.function.at, &function.entries[..]))
        .collect();
    additions.write(memory, &description, &entries);
    Ok(module)
}

//! Rewrites the WebAssembly that a script instantiates, usually that of an npm package, so that it runs beside the JavaScript engine.
//! `docs/reference/webassembly.md` explains the design.
//!
//! The package's memory becomes a *window*: a block of the engine's heap, whose address and size are in two globals. The rewritten module
//! exports one function, the *dispatcher*, with a numbered *entry* for all that JavaScript can reach. Its imports call one function of the
//! engine (`wasm-sdk/typescript/engine/webassembly.c`). Values cross in *slots* of eight bytes.
//!
//! Invariants: the rewritten code reaches no memory but its window and the [`SLACK_BYTES`] behind it. It depends on the package's bytes
//! alone, so its machine code serves every script.

#![deny(clippy::disallowed_methods)]

mod accesses;
mod body;
mod crossing;
mod interface;
mod references;
mod rewrite;
mod services;
mod starter;
mod survey;
mod unfit;
mod unwinding;

#[cfg(test)]
mod tests;

pub use self::interface::{Interface, PLACE};
pub use self::starter::{Instantiated, starter};
use self::survey::Survey;
pub use self::unfit::Unfit;

/// The name under which the modules of this crate import the engine's exports.
pub const ENGINE: &str = "engine";

/// The name of the engine's export that every import of a package calls, with the address of the argument slots and the import's number.
pub const IMPORT: &str = "package_import";

/// The name of a rewritten module's only exported function. It takes the number of an entry to run, and the argument slots' address.
pub const DISPATCHER: &str = "dispatch";

/// The size of the padding after a window (the package's memory). An access with a smaller offset is bounds-checked by its pointer alone,
/// so that all fields of a struct share one check. `sdk/wasm-memory.ts` has the same number.
pub(crate) const SLACK_BYTES: u32 = 4_096;

/// A rewritten WebAssembly module, ready to be instantiated beside the JavaScript engine.
#[derive(Debug)]
pub struct Package {
    /// A core module that imports the engine's memory and [`IMPORT`]. It has neither data nor a start function.
    pub code: Vec<u8>,
    /// The data segments to copy into a new window (the package's memory), each with its address.
    pub data: Vec<(u32, Vec<u8>)>,
    pub interface: Interface,
    /// The names under which `code` exports its mutable globals.
    globals: rewrite::Globals,
}

impl Package {
    /// Validates a package's WebAssembly module, and rewrites it to run beside the engine.
    ///
    /// # Errors
    /// The module is not valid, or has state that a snapshot of the match's memory would not hold.
    pub fn read(module: &[u8]) -> Result<Self, Unfit> {
        let survey = Survey::of(module)?;
        let (mut interface, entries) = Interface::of(&survey);
        let (code, globals, services) = rewrite::module(&survey, &entries)?;
        interface.add_services(&survey, &services);
        Ok(Self {
            code,
            data: survey.data.iter().map(|(at, bytes)| (*at, bytes.to_vec())).collect(),
            interface,
            globals,
        })
    }

    /// The names of the exported globals whose values [`starter`] needs, in the order that it expects.
    pub fn globals(&self) -> impl Iterator<Item = &str> {
        self.globals.iter().map(|(name, _)| name.as_str())
    }
}

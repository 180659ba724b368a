//! Builds the components that nodes run from Rust crates, core WebAssembly modules and evaluated scripts. It runs nothing and embeds no
//! module, so it can build the examples that the server embeds.

pub mod bounds;
pub mod build;
mod componentize;
pub mod initial_memory;
pub mod interpreter;
pub mod sections;

pub(crate) use self::componentize::componentize_with;
pub use self::componentize::{ComponentError, componentize};

//! Makes the components that nodes run, of Rust crates and of core WebAssembly modules. It runs nothing and embeds no module, so it can
//! build the examples that the server embeds.

pub mod bounds;
pub mod build;
mod componentize;

pub use self::componentize::{ComponentError, componentize, componentize_with};

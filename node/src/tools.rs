//! The programs around a node: the command line, the demo, the development server, the load generator, and the entry
//! points for fuzzing. May call everything below; nothing calls it.

pub mod cli;
pub mod demo;
pub mod dev;
#[doc(hidden)]
pub mod fuzzing;
pub mod load;
mod local;
pub mod script;

//! Bundles match logic and web pages that are written in TypeScript or JavaScript. It follows imports as bundlers do, checks the syntax and
//! strips the types. It runs none of the code.
//!
//! [`ENGINE`] is QuickJS-ng as a core module of `match.wit` (`engine/`). It takes a bundle of the author's files and of the SDK (`sdk/`),
//! and `rookery_runtime::wasm::preinit` makes an ordinary component of the two. So a node knows nothing of scripts, and a published module
//! keeps the engine and the SDK that it was made with.
//!
//! Invariant: a bundle depends on the files' texts and relative paths alone, and on the directory's name if the module has no other.

mod backend_use;
mod bundle;
mod carry;
mod data;
mod data_type;
mod error;
mod facts;
mod files;
mod glue;
mod graph;
mod link;
mod page;
mod resolve;
mod sdk;
mod source;
mod strip;
mod urls;
mod wasm;

#[cfg(test)]
mod tests;

pub use error::ScriptError;
pub use files::{ReadText, is_script};
pub use graph::Project;
pub use link::to_javascript;
pub use sdk::SDK;
pub use source::Cache;

/// The JavaScript engine, QuickJS-ng, as a core WebAssembly module. `engine/build` produces it.
pub static ENGINE: &[u8] = include_bytes!("../engine/engine.wasm");

//! The sandbox: compiles match logic, enforces its budgets, and provides its imports.
//! What events mean is decided in [`matches`](crate::matches); this folder uses its data types (the host's part,
//! effects, outputs), and only [`check`] plays whole matches.
//!
//! Invariants: a component can harm nothing but the one match that it belongs to, and nothing that it can observe
//! differs between machines. It gets no WASI, only the imports of `match.wit`, `state.wit` and `backend.wit`. Its time is the
//! event's time and its random numbers are seeded, so both are part of the match.

mod accessor;
pub mod cache;
pub mod check;
pub mod cpu_time;
pub mod engine;
pub mod envelope;
pub mod function;
pub mod give_way;
pub mod host;
pub mod image;
pub mod instance;
pub mod limits;
pub mod manifest;
mod memo;
pub mod module;
pub mod preinit;
pub mod profile;
mod sampler;
mod shared_code;
pub(crate) mod spares;
mod stack;
#[cfg(test)]
mod tests;
pub mod ticker;
pub mod trap;

pub use accessor::NotCapturable;
pub use check::{Finding, Report, Severity};
pub use cpu_time::thread_cpu_time;
pub use engine::{Engine, EngineConfig, MEMORY_ADDRESS_BYTES};
pub use image::{Image, ImageError};
pub use limits::Limits;
pub use manifest::{Durability, Manifest};
pub use module::{Module, ModuleError};
pub use trap::Failure;

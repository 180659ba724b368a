//! This node as an owner of matches.

pub mod capacity;

pub use rookery_executor::*;

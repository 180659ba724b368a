//! This node's capacity for matches. The executor's items are re-exported here, at their released paths.

pub mod capacity;

pub use rookery_executor::*;

//! This node as an owner of matches.

pub mod capacity;

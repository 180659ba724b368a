//! The harness of the server's integration tests. It starts real nodes and injects faults into them.

pub mod harness;

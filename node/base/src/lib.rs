//! Facilities that every part of a node uses: metrics, logs, traces, the clock of leases, back-off and the codec of frequent peer messages.
//! It knows no match, player or database.

pub mod backoff;
pub mod clock;
pub mod log;
pub mod metrics;
pub mod standstill;
pub mod traces;
pub mod wire;

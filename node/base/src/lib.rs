//! Facilities that every part of a node uses: metrics, logs, traces, the clock of leases, the shared timer for periodic work (the beat),
//! backoff, players' quotas (shares) and the codec of frequent peer messages. It knows nothing of matches or the database, and of a player
//! only the id.

pub mod backoff;
pub mod beat;
pub mod clock;
pub mod log;
pub mod metrics;
pub mod share;
pub mod standstill;
pub mod traces;
pub mod wire;

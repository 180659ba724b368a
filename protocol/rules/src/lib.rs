//! The rules of the backend: what the requests of docs/reference/backend-requests.md may say, and what commits do to values, counters, scores and
//! relations. The store applies them to the rows that it has locked, and [`memory`] to all rows of a namespace, for both mock hosts.
//!
//! Nothing here does IO, reads a clock or draws a random number. `cases.json` has the cases that nodes and both mocks answer alike.

#![deny(clippy::disallowed_methods)]

pub mod answers;
pub mod boards;
pub mod commit;
pub mod counters;
pub mod draft;
pub mod jobs;
pub mod memory;
pub mod names;
pub mod notifications;
pub mod op;
pub mod read_only;
pub mod recording;
pub mod relations;
pub mod requests;
pub mod schedule;
pub mod scores;
pub mod subjects;
pub mod values;

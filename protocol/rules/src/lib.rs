//! The backend's rules: which requests of docs/reference/backend-requests.md are valid, and how commits change values, counters, scores and
//! relations. The database layer applies the rules to the rows that it has locked. [`memory`] applies them to all rows of a namespace, for
//! both mock hosts.
//!
//! Nothing here does IO, reads a clock or draws a random number. `cases.json` has the test cases that nodes and both mocks must answer
//! alike.

#![deny(clippy::disallowed_methods)]

pub mod answers;
pub mod boards;
pub mod commit;
pub mod counters;
pub mod draft;
pub mod jobs;
pub mod keys;
pub mod lists;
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

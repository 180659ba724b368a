//! The match runtime. It runs match logic (an author's WebAssembly component) in a sandbox, and keeps each match as a
//! deterministic machine: the same start record and the same events at the same times give the same outputs, requests
//! and state, on every machine and in every replay.
//!
//! What this crate does not know: it has no clock, socket, task, database or configuration. Its caller gives it every
//! event together with the time, delivers the outputs and performs the requests. In the server that is `hosting::owner`
//! (`room.rs` holds one match). The sandbox only measures the processor time of calls, and keeps compiled code in a
//! directory that the caller names.
//!
//! Words that are used everywhere:
//!
//! - **module**: a compiled version of match logic. **Guest**: a running instance of it.
//! - **host's part**: everything that the server keeps for a match outside of the guest's memory ([`matches::part::HostPart`]).
//! - **event**: one input of a match. **Output**: a numbered message to its players. **Effect**: a request to the outside.
//! - **image**: the guest's memory as data. **Base** and **journal**: a checkpoint of a match and the events since, from which the
//!   match can be rebuilt.
//!
//! Where to begin to read: [`matches::machine`] (`Match::apply` is one event from its arrival to its outputs), then
//! [`matches::event`], [`matches::part`] and [`wasm::host`], which has the functions that match logic can call.

pub mod examples;
#[doc(hidden)]
pub mod fuzzing;
pub mod matches;
pub mod prefetch;
pub mod wasm;

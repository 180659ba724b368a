//! Matches as deterministic machines: an event goes in, numbered outputs and effects come out, and the event's record
//! holds all that a replay needs. [`machine`] applies events; the other files are the data around it. May call
//! [`wasm`](crate::wasm) and nothing of the server: the server's `hosting::owner` feeds events in and delivers what
//! comes out.

pub mod beats;
pub mod broadcast;
pub mod effect;
pub mod event;
pub mod history;
pub mod incident;
pub mod journal;
pub mod machine;
pub mod output;
pub mod part;
pub mod published;
pub mod recording;
pub mod recording_buffer;
pub mod refusal;
pub mod ring;
pub mod scan;
pub mod seats;
pub mod sender;
pub mod timers;
mod varint;
mod version;

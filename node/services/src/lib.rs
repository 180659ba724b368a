//! The services of a node: what players use besides playing a match. Chat, presence, parties, relations, matchmaking queues, worlds, players' storage
//! and shared content; and the effects by which matches use them.
//!
//! `dispatch` passes events and requests to them. Services call sessions and everything below them, and one another in one direction only.

pub mod changes;
pub mod chat;
pub mod content;
pub mod dispatch;
pub mod effects;
pub mod keys;
pub mod matchmaker;
pub mod names;
pub mod party;
pub mod presence;
pub mod social;
pub mod storage;
pub mod worlds;

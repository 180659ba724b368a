//! What nodes tell each other about the database to which they write.

use serde::{Deserialize, Serialize};

/// A server of PostgreSQL that takes writes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Primary {
    /// Differs between any two databases, and after each start of the server.
    pub instance: i64,
    /// Its system identifier and its timeline, if it tells them.
    pub timeline: Option<(i64, u32)>,
    /// When an operator last chose it or a predecessor; 0 for never.
    pub chosen_at_ms: u64,
}

/// How far a node's writes have got.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Position {
    /// The same for a database and all its copies.
    pub origin: i64,
    /// The [`Primary::instance`] that it has reached last.
    pub instance: i64,
    /// The acknowledged commits of each of its connection slots.
    pub commits: Vec<u64>,
    /// When its last write was acknowledged, by the database's clock.
    pub written_at_ms: u64,
    /// When the last loss was found after which it has written its rows again.
    pub mended_ms: u64,
    /// It refuses to write, because there are two primaries.
    pub is_stopped: bool,
    /// Its server, if that has answered since the question came.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub primary: Option<Primary>,
}

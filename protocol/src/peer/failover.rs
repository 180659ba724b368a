//! The messages by which nodes compare which database server they write to, in order to detect failovers and lost writes.

use serde::{Deserialize, Serialize};

/// Identifies a PostgreSQL primary: a server that accepts writes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Primary {
    /// Identifies one run of the database server. It differs between any two databases, and changes whenever the server starts.
    pub instance: i64,
    /// The server's system identifier and timeline, if it reports them.
    pub timeline: Option<(i64, u32)>,
    /// When an operator last chose this server, or one of its predecessors, as the primary. 0 if never.
    pub chosen_at_ms: u64,
}

/// How far a node's database writes have progressed. Nodes compare this to detect writes lost in a failover.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Position {
    /// The database's identity, which all of its copies share.
    pub origin: i64,
    /// The [`Primary::instance`] of the server that the node last reached.
    pub instance: i64,
    /// The node's acknowledged commits, for each of its connection slots.
    pub commits: Vec<u64>,
    /// When the node's last write was acknowledged, by the database's clock.
    pub written_at_ms: u64,
    /// The detection time of the latest loss of writes that the node has repaired by rewriting its rows.
    pub mended_ms: u64,
    /// Whether the node refuses to write because there are two primaries.
    pub is_stopped: bool,
    /// The primary that the node reaches, if that server has responded since the request arrived.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub primary: Option<Primary>,
}

//! The harness of the cluster tests: nodes that are real processes of the real binary, clients that speak the protocol over real sockets,
//! and the operators' HTTP API.
//!
//! It uses only the server's public interfaces. Nodes are killed by their process id when they are dropped, and a failing test prints their
//! logs.

mod binary;
mod client;
mod cluster;
mod modules;
mod ops;
pub mod placed;
mod postgres;
mod process;
mod socket;
mod sql;
pub mod tables;
mod tokens;

pub use binary::rookery_binary;
pub use client::{Account, Client, Refused, Trouble};
pub use cluster::{Builder, Outage, TestCluster};
pub use modules::{BANK, DOOR, bundled, counter, courier, hostile, ledger, lobby, mirror, publish_script, witness};
pub use ops::Ops;
pub use postgres::Database;
pub use process::{NodeProcess, NodeSpec};
pub use rookery_mesh_tests::faults::{self, Namespaces, Network, Relays, Weather};
pub use rookery_mesh_tests::{PATIENCE, eventually, free_ports, until, until_within};
pub use rookery_protocol::client::Encoding;
pub use socket::{Closing, Frame, Socket};
pub use sql::SqlConnection;
pub use tokens::Tokens;

//! What the nodes of a cluster know of each other: who is a member and who leads, where matches, names and players are, and where a new match
//! goes. [`context::NodeContext`] has the facilities that the parts above are built on.

pub mod channels;
pub mod clocks;
pub mod context;
pub mod deference;
pub mod directory;
pub mod distance;
pub mod draining;
pub mod facts;
pub mod failover;
pub mod leader;
pub mod member;
pub mod node_leases;
pub mod peers;
pub mod placement;
mod readiness;
pub mod relay;
pub mod retry;
pub mod settings;
pub mod turns;
mod writers;

pub use self::readiness::ADMITTED_IN_DOUBT;

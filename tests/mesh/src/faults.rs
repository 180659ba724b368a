//! Fault injection for tests, with the same operation names in every implementation.
//!
//! Faults of a process ([`MeshProcess`](crate::MeshProcess), or a whole node): `kill` (`kill -9`), `stop` and `cont` (SIGSTOP and SIGCONT),
//! and `restart` (killed, then started again at the same address).
//!
//! Faults of a [`Network`]: `cut` and `heal` a pair of nodes or one direction of it, `partition` into sides, `isolate` a node, and
//! `heal_all`. [`Relays`] carry every datagram over loopback and need no privileges. In [`Namespaces`] each node has its own network
//! interface, as on a separate machine. Relays also have [`Weather`]: seeded loss, delay, jitter, reordering and duplicates. Nodes are
//! numbered from 0, and are not notified of faults.

mod namespaces;
mod relays;

use std::net::SocketAddr;

pub use namespaces::Namespaces;
pub use relays::{Relays, Weather};

/// A test network that carries datagrams between nodes, and into which tests can inject faults.
pub trait Network {
    /// How many nodes the network is set up for.
    fn nodes(&self) -> usize;

    /// The address that the node binds.
    fn listen(&self, node: usize) -> SocketAddr;

    /// The address at which the other nodes reach this node.
    fn advertised(&self, node: usize) -> SocketAddr;

    /// The command prefix that starts a process in this node's part of the network, such as its namespace. Empty if none is needed.
    fn enter(&self, node: usize) -> Vec<String>;

    /// Drops all datagrams from `from` to `to`. The opposite direction still works.
    fn cut_one_way(&self, from: usize, to: usize);

    /// Lets datagrams from `from` reach `to` again, undoing `cut_one_way`.
    fn heal_one_way(&self, from: usize, to: usize);

    /// Partitions the network, so that only nodes on the same side reach each other. Nodes that are not listed form one more side.
    fn partition(&self, sides: &[&[usize]]);

    /// Drops all datagrams to and from this node.
    fn isolate(&self, node: usize);

    /// Undoes all cuts, partitions and isolations.
    fn heal_all(&self);

    /// Drops all datagrams between these two nodes, in both directions.
    fn cut(&self, one: usize, other: usize) {
        self.cut_one_way(one, other);
        self.cut_one_way(other, one);
    }

    /// Reconnects two nodes in both directions, undoing `cut`.
    fn heal(&self, one: usize, other: usize) {
        self.heal_one_way(one, other);
        self.heal_one_way(other, one);
    }
}

/// Returns the number of the partition side that a node is on. Nodes that are not listed share side 0.
fn side_of(sides: &[&[usize]], node: usize) -> usize {
    let side = sides.iter().position(|side| side.contains(&node));
    side.map_or(0, |side| side + 1)
}

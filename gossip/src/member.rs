//! Defines an immutable snapshot of the cluster's members, as this node sees them. The membership rules are in `view.rs` and
//! `suspicion.rs`. A snapshot has only the highest generation seen of each node.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use crate::identity::{NodeId, Peer};

/// A member's state, either as it reports it or as this node concludes from its silence.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum MemberState {
    /// The node has started and takes no work yet.
    Joining,
    /// The node takes work.
    Ready,
    /// The node hands its work over and takes none.
    Draining,
    /// The node has said goodbye.
    Leaving,
    /// The node has gone silent, and is being probed. It may still be alive.
    Suspect,
    /// The node answered no probe, direct or indirect, and is presumed dead.
    Dead,
}

impl MemberState {
    /// All states, in lifecycle order.
    pub const ALL: [MemberState; 6] = [
        MemberState::Joining,
        MemberState::Ready,
        MemberState::Draining,
        MemberState::Leaving,
        MemberState::Suspect,
        MemberState::Dead,
    ];

    /// Returns the state's name in lower case, as gossip and metrics carry it.
    pub fn as_str(self) -> &'static str {
        match self {
            MemberState::Joining => "joining",
            MemberState::Ready => "ready",
            MemberState::Draining => "draining",
            MemberState::Leaving => "leaving",
            MemberState::Suspect => "suspect",
            MemberState::Dead => "dead",
        }
    }

    /// Parses a state that a node published about itself. `Suspect` and `Dead` are not accepted.
    pub(crate) fn stated(text: &str) -> Option<Self> {
        match text {
            "joining" => Some(MemberState::Joining),
            "ready" => Some(MemberState::Ready),
            "draining" => Some(MemberState::Draining),
            "leaving" => Some(MemberState::Leaving),
            _ => None,
        }
    }
}

impl fmt::Display for MemberState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

/// One member of the cluster: its identity, its state and its published facts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    /// The member's name, generation and address.
    pub peer: Peer,
    /// The member's current state.
    pub state: MemberState,
    /// The key-value facts that the node has published with `set_fact`.
    pub facts: Arc<BTreeMap<String, String>>,
    /// Whether the node process is gone, as far as this node can tell: it is `Dead`, or has said goodbye. A `Leaving` member with this
    /// unset is only about to leave.
    pub departed: bool,
    /// The highest version of the mesh's internal protocol that the node understands. 1 if the node does not publish one.
    pub mesh_version: u32,
    /// The round-trip time of the control connection. `None` for this node and for members without a connection.
    pub rtt: Option<Duration>,
}

/// Holds all members at one moment, this node included, each with its highest generation only.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Members {
    pub(crate) by_node: BTreeMap<NodeId, Member>,
}

impl Members {
    /// Returns the member with this name.
    pub fn get(&self, node: &NodeId) -> Option<&Member> {
        self.by_node.get(node)
    }

    /// Returns all members in the order of their names.
    pub fn iter(&self) -> impl Iterator<Item = &Member> {
        self.by_node.values()
    }

    /// Returns the members that take work.
    pub fn ready(&self) -> impl Iterator<Item = &Member> {
        self.iter().filter(|member| member.state == MemberState::Ready)
    }

    /// Returns how many members are in this state.
    pub fn count(&self, state: MemberState) -> usize {
        self.iter().filter(|member| member.state == state).count()
    }

    /// Returns how many members there are, this node included.
    pub fn len(&self) -> usize {
        self.by_node.len()
    }

    /// Returns whether there is no member, which is so only before the cluster has started.
    pub fn is_empty(&self) -> bool {
        self.by_node.is_empty()
    }
}

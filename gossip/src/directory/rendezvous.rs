//! Picks each key's two replicas by rendezvous hashing: the ready nodes with the highest weight of (node, key). When a node joins or
//! leaves, only the keys for which it is or was a replica move.
#![deny(clippy::disallowed_methods)]

use std::cmp::Reverse;

use super::key::Key;
use crate::identity::NodeId;
use crate::member::{Member, MemberState, Members};

/// How many nodes store each entry.
const REPLICAS: usize = 2;

#[derive(Debug, Clone)]
pub(super) struct Rendezvous {
    local: NodeId,
    nodes: Vec<(NodeId, u64)>,
}

impl Rendezvous {
    pub(super) fn new(local: &NodeId) -> Self {
        Self {
            local: local.clone(),
            nodes: Vec::new(),
        }
    }

    /// Updates the candidate replicas to the ready members. A candidate that becomes suspect stays, since the suspicion may be wrong and
    /// moving entries is costly. Returns whether anything changed.
    pub(super) fn update(&mut self, members: &Members) -> bool {
        let was = |node: &NodeId| self.nodes.iter().any(|(known, _)| known == node);
        let takes = |member: &&Member| match member.state {
            MemberState::Ready => true,
            MemberState::Suspect => was(&member.peer.node),
            MemberState::Joining | MemberState::Draining | MemberState::Leaving | MemberState::Dead => false,
        };
        let named = |member: &Member| (member.peer.node.clone(), name_hash(&member.peer.node));
        let mut nodes: Vec<(NodeId, u64)> = members.iter().filter(takes).map(named).collect();
        if nodes.is_empty() {
            // The last ones are on their way out, and still have players.
            let drains = |member: &&Member| member.state == MemberState::Draining;
            nodes = members.iter().filter(drains).map(named).collect();
        }
        let changed = nodes != self.nodes;
        self.nodes = nodes;
        changed
    }

    /// Returns a key's replicas, highest weight first. While no node is ready, returns only this node.
    pub(super) fn replicas(&self, key: Key) -> Vec<NodeId> {
        if self.nodes.is_empty() {
            return vec![self.local.clone()];
        }
        let mut best: [Option<(u64, &NodeId)>; REPLICAS] = [None; REPLICAS];
        for (node, hash) in &self.nodes {
            let mut candidate = Some((weight(*hash, key), node));
            for place in &mut best {
                // Reverse, so that of two equal weights the first name wins, on every node alike.
                let wins = match (&candidate, &place) {
                    (Some((weight, node)), Some((held, holder))) => {
                        (*weight, Reverse(*node)) > (*held, Reverse(*holder))
                    }
                    (Some(_), None) => true,
                    (None, _) => false,
                };
                if wins {
                    std::mem::swap(place, &mut candidate);
                }
            }
        }
        best.into_iter().flatten().map(|(_, node)| node.clone()).collect()
    }

    /// Whether a node is one of a key's replicas.
    pub(super) fn is_replica(&self, key: Key, node: &NodeId) -> bool {
        self.replicas(key).contains(node)
    }

    /// Returns this node's name.
    pub(super) fn local(&self) -> &NodeId {
        &self.local
    }

    /// Returns the key's current replicas that were not its replicas in `before`.
    pub(super) fn replicas_not_in(&self, key: Key, before: &Rendezvous) -> Vec<NodeId> {
        let mut replicas = self.replicas(key);
        let former = before.replicas(key);
        replicas.retain(|replica| !former.contains(replica));
        replicas
    }
}

/// FNV-1a of the node's name: every version and platform must find the same replicas, so the hash is spelled out here.
fn name_hash(node: &NodeId) -> u64 {
    node.as_str().bytes().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    })
}

/// Returns a node's rendezvous weight for a key: splitmix64's finaliser over the name's hash and the key. Keys are already well mixed, but
/// name hashes are not.
fn weight(name: u64, key: Key) -> u64 {
    let bytes = key.bytes();
    let half = |at: usize| u64::from_le_bytes(std::array::from_fn(|index| bytes[at + index]));
    let mut mixed = name ^ half(0) ^ half(8).rotate_left(32);
    mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

//! Defines a node's report to an operator on its view of the mesh. It is a snapshot for display; no decision depends on it.

use std::time::Duration;

use crate::discovery::SourceStatus;
use crate::identity::Peer;
use crate::member::MemberState;

/// Holds how the mesh looks from one node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterReport {
    /// All members in the order of their names, this node included.
    pub members: Vec<MemberReport>,
    /// The state of the reporting node itself.
    pub own: OwnReport,
    /// The discovery status of each seed and DNS name.
    pub sources: Vec<SourceStatus>,
}

/// Describes one member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberReport {
    /// The member's node, generation and address.
    pub peer: Peer,
    /// The member's current state.
    pub state: MemberState,
    /// Whether this run of the member has ended; see [`Member::departed`](crate::Member::departed).
    pub departed: bool,
    /// How long the member has been in its current state.
    pub since: Duration,
    /// Whether the member answers this node directly, as far as is known. False for a dead member, and for one that only others can reach.
    pub reachable: bool,
    /// Whether this node has a control connection to the member. It may be missing briefly after the member has joined.
    pub connected: bool,
    /// How long ago the member was last heard from, directly or through others. `None` for this node, and for a member not heard from yet.
    pub last_heard: Option<Duration>,
    /// The round trip of the control connection, smoothed over the last packets.
    pub rtt: Option<Duration>,
    /// How many keys the member publishes in gossip.
    pub keys: usize,
    /// Details of the current suspicion, if the member is suspected of having failed.
    pub suspicion: Option<SuspicionReport>,
}

/// Describes a suspicion that has not ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SuspicionReport {
    /// How long the member has been suspected.
    pub since: Duration,
    /// How many direct probes of the suspect were started. Each retries until it is answered or the round ends. Zero for a member that
    /// answers, but is still shown as suspect because it has been flapping.
    pub probes: u32,
    /// How many other members were asked to probe the suspect in this round.
    pub helpers: u32,
    /// How many of the members asked to probe the suspect reported that it does not answer them either.
    pub nacks: u32,
}

/// Describes the node that reports.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OwnReport {
    /// This node's local health score, as in the Lifeguard failure detector: 0 is healthy, 8 is the worst. It rises when this node's timers
    /// run late, when members asked for an indirect probe do not reply, and when its suspicions prove wrong.
    pub health: u32,
    /// Whether this node may be cut off, and so distrusts its view of others; see [`Cluster::is_isolated`](crate::Cluster::is_isolated).
    pub isolated: bool,
    /// How many facts and groups this node publishes in gossip.
    pub own_keys: usize,
    /// The number of its own gossip keys at which this node starts to warn.
    pub keys_soft: usize,
    /// The maximum number of gossip keys that this node may publish.
    pub keys_hard: usize,
    /// How many gossip keys all nodes publish together.
    pub cluster_keys: usize,
}

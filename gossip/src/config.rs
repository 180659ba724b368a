//! The mesh's configuration. Values that operators never set are constants next to the code that uses them.

use std::net::SocketAddr;
use std::time::Duration;

use crate::certificates::CertificateFiles;
use crate::identity::NodeId;
use crate::listen::Listen;
use crate::secret::Secret;

/// The longest cluster name, in bytes.
pub(crate) const CLUSTER_NAME_LEN_MAX: usize = 64;

/// Describes this node and how it finds the others.
#[derive(Debug)]
pub struct Config {
    /// This node's name, unique in the cluster.
    pub node: NodeId,
    /// The number of this run of the node process. It must be higher than at every earlier start.
    pub generation: u64,
    /// The cluster's name. Nodes with a different name are refused, even if they have the same secret.
    pub cluster_name: String,
    /// The secret that all nodes of the cluster share.
    pub secret: Secret,
    /// A second secret that is also accepted, for rolling rotation. Node by node, first add the new secret here, then swap the two, then
    /// remove the old one.
    pub secret_next: Option<Secret>,
    /// An operator's certificates, which authenticate nodes instead of the certificates derived from the secret. Either all nodes have them
    /// or none. The files are polled every few seconds, and changes apply from the next handshake. Everything else is still derived from
    /// the secret, so two nodes without a common secret refuse each other anyway.
    pub certificates: Option<CertificateFiles>,
    /// The bound socket. All traffic between nodes goes through this one port.
    pub listen: Listen,
    /// Where peers reach us, `host:port`. A peer resolves a host name, and checks that the address leads here.
    pub advertise: String,
    /// Whether `advertise` was guessed and not configured. Peers then prefer the addresses at which they found this node, and try
    /// `advertise` last.
    pub is_advertise_guessed: bool,
    /// Nodes to join through, `host:port`.
    pub seeds: Vec<String>,
    /// Names to join through: `host:port` (A and AAAA records) or `_service._udp.name` (SRV records).
    pub dns: Vec<String>,
    /// How often seeds and names are looked up again; every 2 s while this node is alone.
    pub poll_interval: Duration,
    /// The timing profile: how fast gossip runs, and how soon a silent node becomes suspect.
    pub profile: Profile,
    /// A DNS server to use instead of the system's.
    pub dns_server: Option<SocketAddr>,
    /// The limits on queues, message sizes, gossip keys and peers.
    pub limits: Limits,
}

/// Chooses between noticing a crash early and tolerating long pauses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Profile {
    /// Detects a crash within 8 s, and never mistakes a pause of 2 s for one.
    #[default]
    Default,
    /// Detects a crash within 4 s, and never mistakes a pause of 1 s for one. For networks without long pauses.
    Lan,
}

/// The timing values of a `Profile`. The reason for each is noted where it is set.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Timing {
    /// The time between two rounds of gossip, and between two pings of a neighbour.
    pub(crate) gossip_interval: Duration,
    /// How long a ping may go unanswered before the failure detector starts to doubt the peer.
    pub(crate) unanswered: Duration,
    /// How long a direct probe may take before others are asked to probe.
    pub(crate) direct_probe: Duration,
    /// How long a peer stays suspect before it is declared dead.
    pub(crate) confirm: Duration,
    /// How long a node has to answer a `Cluster::check` probe: about as long as for a ping.
    pub(crate) check: Duration,
}

impl Profile {
    pub(crate) fn timing(self) -> Timing {
        match self {
            // Doubted 2.3 to 3.4 s after a crash, never after a pause of 2 s. The verdict comes 2 s later.
            Profile::Default => Timing {
                gossip_interval: Duration::from_millis(500),
                unanswered: Duration::from_millis(2300),
                direct_probe: Duration::from_secs(1),
                confirm: Duration::from_secs(2),
                check: Duration::from_millis(2400),
            },
            // Doubted 0.8 to 1.3 s after a crash; a pause of 1 s may be suspected, and ends before the suspicion is a verdict.
            Profile::Lan => Timing {
                gossip_interval: Duration::from_millis(200),
                unanswered: Duration::from_millis(800),
                direct_probe: Duration::from_millis(500),
                confirm: Duration::from_millis(1200),
                check: Duration::from_millis(800),
            },
        }
    }
}

/// Limits on queue sizes, and on what one node may send or publish.
#[derive(Debug, Clone)]
pub struct Limits {
    /// How many bytes may be queued for one peer on one channel before `send` returns `Full`.
    pub queue_bytes: usize,
    /// The maximum size in bytes of a message, a request or an answer.
    pub message_bytes: usize,
    /// How many facts and groups this node may publish before it logs a warning. Gossip copies all of them to every node.
    pub keys_soft: usize,
    /// The most facts and groups that this node may publish. Those removed or left in the last 15 minutes count too, because gossip keeps
    /// deleted keys that long.
    pub keys_hard: usize,
    /// How many of this node's gossip keys may be groups; the rest are left for facts. Anything more numerous belongs in a
    /// [`Directory`](crate::Directory).
    pub groups_max: usize,
    /// The maximum number of other nodes. Further ones are refused and not listed. Gossip has room for 400 nodes that all restart within
    /// half an hour, or about 900 that do not.
    pub peers: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            queue_bytes: 8 << 20,
            message_bytes: 4 << 20,
            keys_soft: 200,
            keys_hard: 1_000,
            groups_max: 800,
            peers: 1_000,
        }
    }
}

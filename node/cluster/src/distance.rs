//! Computes the latency between this node, other nodes and the database. Every distance is a round-trip time, taken from gossip.

use std::time::Duration;

use rookery_gossip::Member;
use rookery_protocol::NodeName;

use crate::facts::{region_of, store_distance_of};
use crate::member::LocalMember;

/// Round trips below this count as the same location. The zones of a cloud region are up to 2 ms apart, and a busy machine adds some more.
const SAME_PLACE: Duration = Duration::from_millis(15);

/// Whether the round trip `this` is so much shorter than `than` that moving work is worthwhile, and jitter will not move it back.
pub fn is_clearly_nearer(this: Duration, than: Duration) -> bool {
    this + this / 4 + SAME_PLACE <= than
}

/// Whether a round trip is too long to be within one location, such as a cloud region.
pub fn is_far(distance: Duration) -> bool {
    distance >= SAME_PLACE
}

impl LocalMember {
    /// The ready nodes that are clearly nearer to the database than this one.
    pub fn nearer_to_store(&self) -> Vec<NodeName> {
        let Some(own) = self
            .find(&self.context.local().name)
            .as_ref()
            .and_then(store_distance_of)
        else {
            return Vec::new();
        };
        let members = self.context.cluster().members().borrow().clone();
        let is_nearer = |member: &&Member| store_distance_of(member).is_some_and(|its| is_clearly_nearer(its, own));
        let nearer = members.ready().filter(is_nearer);
        nearer
            .filter_map(|member| member.peer.node.as_str().parse().ok())
            .collect()
    }

    /// The longest round trip from any ready node to the database. Timeouts that span several nodes grow with it.
    pub fn longest_trip(&self) -> Duration {
        let members = self.context.cluster().members().borrow().clone();
        members.ready().filter_map(store_distance_of).max().unwrap_or_default()
    }

    /// The round trip from this node to the region of `node`. It is the same for all nodes of a region, and zero for this node's own
    /// region. If this node has no region, it is always zero.
    pub fn distance_to_region_of(&self, node: &str) -> Duration {
        if self.region().is_none() {
            return Duration::ZERO;
        }
        let members = self.context.cluster().members().borrow().clone();
        let region = node
            .parse()
            .ok()
            .and_then(|node| members.get(&node))
            .and_then(region_of);
        if region == self.region() {
            return Duration::ZERO;
        }
        let there = members.ready().filter(|member| region_of(member) == region);
        // A region that is not measured yet comes last.
        there
            .filter_map(|member| member.rtt)
            .min()
            .unwrap_or(Duration::from_secs(1))
            .max(Duration::from_millis(1))
    }
}

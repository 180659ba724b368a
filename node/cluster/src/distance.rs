//! How far nodes are from this one and from the database. All distances are round trips, and come from gossip.

use std::time::Duration;

use rookery_gossip::Member;
use rookery_protocol::NodeName;

use crate::facts::{region_of, store_distance_of};
use crate::member::LocalMember;

/// Less than this is the same place: the zones of a cloud's region are up to 2 ms apart, and a busy machine adds some.
const SAME_PLACE: Duration = Duration::from_millis(15);

/// Whether a distance is so much shorter than another that moving something is worth it, and jitter will not move it back.
pub fn is_clearly_nearer(this: Duration, than: Duration) -> bool {
    this + this / 4 + SAME_PLACE <= than
}

/// Whether this is the distance to another place.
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

    /// The greatest distance of a ready node from the database. Time-outs that span several nodes grow with it.
    pub fn longest_trip(&self) -> Duration {
        let members = self.context.cluster().members().borrow().clone();
        members.ready().filter_map(store_distance_of).max().unwrap_or_default()
    }

    /// The distance to the region of a node: the same for all its nodes, and zero for this node's own. A node without a region is equally
    /// near to all.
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

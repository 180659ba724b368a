//! Shares periodic work that any node can do, so that the cluster does it once however many nodes it has.
//!
//! It needs no agreement. Where clocks or views of the members differ, the work is done twice or a turn later, so it must be harmless to
//! repeat and to delay. What must happen once is the leader's.

use std::time::Duration;

use rookery_gossip::Member;

use crate::context::NodeContext;

/// Work that the ready nodes do one after the other, one in each period of the wall clock.
#[derive(Debug)]
pub struct Turns {
    every_ms: u64,
    taken: Option<u64>,
}

impl Turns {
    pub fn new(every: Duration) -> Self {
        Self {
            every_ms: every.as_millis() as u64,
            taken: None,
        }
    }

    /// True once in each period that is this node's. All periods are those of a node that is not ready.
    pub fn take(&mut self, context: &NodeContext) -> bool {
        let period = context.unix_ms() / self.every_ms;
        let members = context.cluster().members().borrow().clone();
        let mut ready: Vec<&str> = members.ready().map(name).collect();
        ready.sort_unstable();
        let place = ready.binary_search(&context.local().name.as_str());
        let is_mine = place.map_or(true, |place| period % ready.len() as u64 == place as u64);
        is_mine && self.taken.replace(period) != Some(period)
    }
}

/// Whether this node is the one for work that continues where it has stopped: no ready node has started later. So it is seldom the leader.
pub fn is_youngest(context: &NodeContext) -> bool {
    let (members, local) = (context.cluster().members().borrow().clone(), context.local());
    let mut ready = members.ready();
    ready.all(|member| (member.peer.generation, name(member)) <= (local.generation, local.name.as_str()))
}

fn name(member: &Member) -> &str {
    member.peer.node.as_str()
}

//! Rotates periodic work among the nodes, so that the cluster does it once per period however many nodes it has.
//!
//! It needs no consensus. If clocks or member lists differ, the work is done twice or one period late, so it must be safe to repeat and to
//! delay. Work that must happen exactly once belongs to the leader.

use std::time::Duration;

use rookery_gossip::Member;

use crate::context::NodeContext;

/// A round-robin schedule for periodic work: in each period of the wall clock, one of the ready nodes does it.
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

    /// Returns true once in each period in which it is this node's turn. A node that is not ready takes every period.
    pub fn take(&mut self, context: &NodeContext) -> bool {
        let now_ms = context.unix_ms();
        let is_due = self.wait_ms(now_ms, place(context)) == 0;
        if is_due {
            self.taken = Some(now_ms / self.every_ms);
        }
        is_due
    }

    /// The time until [`Turns::take`] is true, unless the members change.
    pub(crate) fn due_in(&self, context: &NodeContext) -> Duration {
        Duration::from_millis(self.wait_ms(context.unix_ms(), place(context)))
    }

    fn wait_ms(&self, now_ms: u64, (place, nodes): (u64, u64)) -> u64 {
        let period = now_ms / self.every_ms;
        let first = period + u64::from(self.taken == Some(period));
        let own = first + (place + nodes - first % nodes) % nodes;
        (own * self.every_ms).saturating_sub(now_ms)
    }
}

/// Returns this node's index among the nodes that take turns, and the number of those nodes.
fn place(context: &NodeContext) -> (u64, u64) {
    let members = context.cluster().members().borrow().clone();
    let mut ready: Vec<&str> = members.ready().map(name).collect();
    ready.sort_unstable();
    let place = ready.binary_search(&context.local().name.as_str());
    place.map_or((0, 1), |place| (place as u64, ready.len() as u64))
}

/// Whether no ready node started later than this one. This picks a stable node, seldom the leader, for work that resumes where it stopped.
pub fn is_youngest(context: &NodeContext) -> bool {
    let (members, local) = (context.cluster().members().borrow().clone(), context.local());
    let mut ready = members.ready();
    ready.all(|member| (member.peer.generation, name(member)) <= (local.generation, local.name.as_str()))
}

fn name(member: &Member) -> &str {
    member.peer.node.as_str()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_waits_for_the_next_period_that_is_its_own_and_not_taken() {
        for (now_ms, taken, place, wait_ms) in [
            (7_200, None, (0, 1), 0),
            (7_200, Some(7), (0, 1), 800),
            (7_200, Some(4), (1, 3), 0),
            (7_200, Some(7), (1, 3), 2_800),
            (7_200, None, (2, 3), 800),
            (7_200, None, (0, 3), 1_800),
        ] {
            let turns = Turns { every_ms: 1_000, taken };
            assert_eq!(turns.wait_ms(now_ms, place), wait_ms, "{taken:?}, {place:?}");
        }
    }
}

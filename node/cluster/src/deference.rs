//! Decides whether this node yields a lease to nodes with lower latency to the database. Pure. The lease itself still decides who holds it.
//!
//! Invariant: no lease stays free for long. A nearer node may be unable to take it, because it lacks the queue or has lost the database.
//! This node then holds the lease in its place, and offers it again at growing intervals.
#![deny(clippy::disallowed_methods)]

use rookery_protocol::NodeName;

/// How long a node with lower latency to the database must have been ready before this node gives up a lease to it.
const SETTLED_MS: u64 = 3_000;

/// How long a free lease is left for nodes with lower latency to the database to take. They check it every second.
const OFFERED_MS: u64 = 3_000;

/// How long this node first holds a lease that no node nearer to the database has taken, before it offers the lease again. The time grows
/// up to `STAND_IN_MS_MAX`.
const STAND_IN_MS: u64 = 15_000;
const STAND_IN_MS_MAX: u64 = 3_600_000;

/// Who holds a lease.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Holder<'a> {
    ThisNode,
    Other(&'a NodeName),
    Nobody,
    /// The holder is unknown, because the database does not answer.
    Unknown,
}

/// Tracks whether this node should yield one lease to nodes with lower latency to the database.
#[derive(Debug, Default)]
pub struct Deference {
    nearer_since_ms: Option<u64>,
    free_since_ms: Option<u64>,
    stand_in_ms: u64,
    stands_in_until_ms: u64,
}

impl Deference {
    /// Whether this node may take or keep the lease now. `nearer` lists the nodes with lower latency to the database.
    pub fn may_hold(&mut self, now_ms: u64, nearer: &[NodeName], holder: Holder<'_>) -> bool {
        if nearer.is_empty() {
            *self = Self::default();
            return true;
        }
        let nearer_since_ms = *self.nearer_since_ms.get_or_insert(now_ms);
        let free_since_ms = self.free_since_ms.take().unwrap_or(now_ms);
        match holder {
            Holder::ThisNode if now_ms < nearer_since_ms + SETTLED_MS => return true,
            Holder::Other(name) if nearer.contains(name) => (self.stand_in_ms, self.stands_in_until_ms) = (0, 0),
            Holder::Nobody if now_ms < free_since_ms + OFFERED_MS => self.free_since_ms = Some(free_since_ms),
            Holder::Nobody if now_ms >= self.stands_in_until_ms => {
                self.stand_in_ms = (4 * self.stand_in_ms).clamp(STAND_IN_MS, STAND_IN_MS_MAX);
                self.stands_in_until_ms = now_ms + self.stand_in_ms;
            }
            Holder::ThisNode | Holder::Other(_) | Holder::Nobody | Holder::Unknown => {}
        }
        now_ms < self.stands_in_until_ms
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_lease_ends_up_on_the_nearer_node_and_is_never_free_for_long(
            ready_ms in 0..20_000_u64,
            unable_for_ms in prop_oneof![Just(0), 0..200_000_u64],
            phase in 0..5_u64,
        ) {
            let near: [NodeName; 1] = ["near".parse().unwrap()];
            let (mut far, mut holder, mut held_ms, mut offers) = (Deference::default(), Holder::ThisNode, 0, 0);
            for step in 0..2_000 {
                let now_ms = step * 200;
                let may_hold = far.may_hold(now_ms, &near[..usize::from(now_ms >= ready_ms)], holder);
                match holder {
                    Holder::ThisNode if !may_hold => (holder, offers) = (Holder::Nobody, offers + 1),
                    Holder::Nobody if may_hold => holder = Holder::ThisNode,
                    Holder::Nobody if now_ms >= ready_ms + unable_for_ms && step % 5 == phase => holder = Holder::Other(&near[0]),
                    Holder::Nobody => prop_assert!(now_ms <= held_ms + OFFERED_MS + 400),
                    Holder::ThisNode | Holder::Other(_) | Holder::Unknown => held_ms = now_ms,
                }
            }
            prop_assert_eq!(holder, Holder::Other(&near[0]));
            prop_assert!(offers == 1 || unable_for_ms > 0 && offers <= 4);
        }
    }
}

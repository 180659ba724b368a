//! Chooses the node through which a node with high latency to the database relays its database operations.

#![deny(clippy::disallowed_methods)]

use std::time::Duration;

/// The longest round trip to the database at which a node counts as near it. The zones of one region are a few milliseconds apart.
pub(super) const NEAR: Duration = Duration::from_millis(8);

/// A possible relay node, with this node's round trip to it and its own round trip to the database.
pub(super) struct Candidate<N> {
    pub(super) node: N,
    pub(super) way: Duration,
    pub(super) distance: Duration,
}

/// Chooses a relay node that is much nearer to the database than this one and is only a small detour, so that even a single read is hardly
/// slower. `lot` is a random number that spreads nodes over equally good relays.
pub(super) fn choose<N>(own: Duration, mut all: Vec<Candidate<N>>, lot: usize) -> Option<N> {
    all.retain(|other| !is_near(own) && other.distance * 4 <= own && other.way + other.distance <= own * 2 + NEAR);
    let nearest = all.iter().map(|other| other.distance).min()?;
    all.retain(|other| other.distance <= nearest + NEAR / 2);
    Some(all.swap_remove(lot % all.len()).node)
}

/// Whether a node with this round trip to the database is near enough to always run its own transactions.
pub(super) fn is_near(own: Duration) -> bool {
    own <= NEAR
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_far_node_hands_over_and_only_to_the_nearest() {
        let chosen = |own, others: &[(u64, u64)], lot| {
            let all = others.iter().enumerate().map(|(node, (way, distance))| Candidate {
                node,
                way: Duration::from_millis(*way),
                distance: Duration::from_millis(*distance),
            });
            choose(Duration::from_millis(own), all.collect(), lot)
        };
        assert_eq!(chosen(3, &[(1, 0)], 0), None);
        assert_eq!(chosen(90, &[(1, 88), (110, 200)], 0), None);
        assert_eq!(chosen(20, &[(200, 0)], 0), None);
        let world = [(160, 40), (200, 0), (201, 1)];
        assert_eq!([0, 1, 2].map(|lot| chosen(200, &world, lot)), [1, 2, 1].map(Some));
    }
}

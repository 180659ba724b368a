//! The last positions that this node has heard of the others. Gossip may have an older one, or none once a node has started again.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;

use rookery_protocol::NodeLife;
use rookery_protocol::peer::failover::Position;

/// A standby that is further behind is seldom promoted.
const KEPT_FOR_MS: u64 = 10 * 60_000;

#[derive(Debug, Default)]
pub(super) struct Heard {
    /// Each with the time at which it was news.
    positions: BTreeMap<NodeLife, (Position, u64)>,
}

impl Heard {
    pub(super) fn note(&mut self, now_ms: u64, life: NodeLife, position: &Position) {
        let known = self.positions.get(&life);
        if known.is_none_or(|(known, _)| commits(known) < commits(position)) {
            self.positions.insert(life, (position.clone(), now_ms));
        }
    }

    /// The positions that say more than these.
    pub(super) fn beyond(&self, known: &[(NodeLife, Position)]) -> Vec<(NodeLife, Position)> {
        let known = BTreeMap::from_iter(known.iter().map(|(life, position)| (life, commits(position))));
        let all = self.positions.iter();
        let ahead = all.filter(|(life, (position, _))| known.get(*life) < Some(&commits(position)));
        Vec::from_iter(ahead.map(|(life, (position, _))| (life.clone(), position.clone())))
    }

    /// Call it only while the database is known to have all of them.
    pub(super) fn forget_old(&mut self, now_ms: u64) {
        self.positions
            .retain(|_, (_, heard_ms)| now_ms < *heard_ms + KEPT_FOR_MS);
    }
}

fn commits(position: &Position) -> u128 {
    position.commits.iter().copied().map(u128::from).sum()
}

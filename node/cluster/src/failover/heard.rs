//! Remembers the latest write position received from each other node. Gossip may have an older one, or none after a node has restarted.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;

use rookery_protocol::NodeLife;
use rookery_protocol::peer::failover::Position;

/// How long another node's write position is remembered. A standby that lags further behind than this is seldom promoted.
const KEPT_FOR_MS: u64 = 10 * 60_000;

#[derive(Debug, Default)]
pub(super) struct Heard {
    /// The latest write position of each node process, with the time at which it was first received.
    positions: BTreeMap<NodeLife, (Position, u64)>,
}

impl Heard {
    pub(super) fn note(&mut self, now_ms: u64, life: NodeLife, position: &Position) {
        let known = self.positions.get(&life);
        if known.is_none_or(|(known, _)| commits(known) < commits(position)) {
            self.positions.insert(life, (position.clone(), now_ms));
        }
    }

    /// Returns the remembered write positions that are ahead of those in `known`, or missing from it.
    pub(super) fn beyond(&self, known: &[(NodeLife, Position)]) -> Vec<(NodeLife, Position)> {
        let known = BTreeMap::from_iter(known.iter().map(|(life, position)| (life, commits(position))));
        let all = self.positions.iter();
        let ahead = all.filter(|(life, (position, _))| known.get(*life) < Some(&commits(position)));
        Vec::from_iter(ahead.map(|(life, (position, _))| (life.clone(), position.clone())))
    }

    /// Drops the write positions that are older than `KEPT_FOR_MS`. Call this only while the database is known to have all their commits.
    pub(super) fn forget_old(&mut self, now_ms: u64) {
        self.positions
            .retain(|_, (_, heard_ms)| now_ms < *heard_ms + KEPT_FOR_MS);
    }
}

fn commits(position: &Position) -> u128 {
    position.commits.iter().copied().map(u128::from).sum()
}

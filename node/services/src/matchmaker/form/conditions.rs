//! Defines the constraints on who may play together apart from the tickets' own properties: regions, and blocks between players.

#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, BTreeSet};

use rookery_protocol::PlayerId;

/// The accepted regions and the blocks between players for a pool of tickets. The default has neither.
#[derive(Debug, Clone, Default)]
pub struct Conditions {
    /// The player of each ticket of the pool.
    pub players: Vec<PlayerId>,
    /// For each ticket, the indices of the regions that it accepts, nearest first. Empty in a cluster without regions.
    pub regions: Vec<Vec<usize>>,
    pub blocks: Blocks,
}

impl Conditions {
    /// The regions that a ticket accepts. A cluster without regions counts as one.
    pub(super) fn regions_of(&self, ticket: usize) -> &[usize] {
        let accepted = self.regions.get(ticket).filter(|regions| !regions.is_empty());
        accepted.map_or(&[0], Vec::as_slice)
    }

    /// Whether a player of `tickets` blocks, or is blocked by, a player of `others`.
    pub(super) fn separate(&self, tickets: &[usize], others: &[usize]) -> bool {
        !self.blocks.0.is_empty() && self.blocks.separate(self.players_of(tickets), self.players_of(others))
    }

    pub(super) fn players_of(&self, tickets: &[usize]) -> impl Iterator<Item = PlayerId> + Clone {
        tickets.iter().filter_map(|ticket| self.players.get(*ticket).copied())
    }
}

/// Pairs of players of whom one blocks the other.
#[derive(Debug, Clone, Default)]
pub struct Blocks(BTreeMap<PlayerId, BTreeSet<PlayerId>>);

impl Blocks {
    /// Whether one of `players` blocks, or is blocked by, one of `others`.
    pub(crate) fn separate(
        &self,
        players: impl Iterator<Item = PlayerId>,
        others: impl Iterator<Item = PlayerId> + Clone,
    ) -> bool {
        let mut avoided = players.filter_map(|player| self.0.get(&player));
        avoided.any(|avoided| others.clone().any(|other| avoided.contains(&other)))
    }
}

impl FromIterator<(PlayerId, PlayerId)> for Blocks {
    fn from_iter<I: IntoIterator<Item = (PlayerId, PlayerId)>>(pairs: I) -> Self {
        let mut blocks = Self::default();
        for (one, other) in pairs {
            blocks.0.entry(one).or_default().insert(other);
            blocks.0.entry(other).or_default().insert(one);
        }
        blocks
    }
}

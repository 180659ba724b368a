//! The members of one channel on all nodes, and which changes clients and other nodes have not been sent yet. Pure.
//!
//! Each node sends the others the members that it has itself, and a player is in the channel while any node lists them. Changes are
//! collected and sent together; a player who joined and left again in between is not mentioned.
#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, BTreeSet};

use rookery_protocol::{NodeName, PlayerId};

/// The most channel members that one node reports to another, and that a client gets when it joins.
pub(super) const LISTED_MAX: usize = 1_000;

/// The largest channel in which clients are notified of joins and leaves. It is limited because each notification goes to every member.
pub(super) const NOTIFIED_MAX: usize = 200;

/// Players who joined and players who left.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Change {
    pub(super) joined: Vec<PlayerId>,
    pub(super) left: Vec<PlayerId>,
}

impl Change {
    pub(super) fn is_empty(&self) -> bool {
        self.joined.is_empty() && self.left.is_empty()
    }

    /// The change without one player: nobody is notified of their own joining.
    pub(super) fn without(&self, player: PlayerId) -> Self {
        let others = |players: &[PlayerId]| players.iter().copied().filter(|other| *other != player).collect();
        Self {
            joined: others(&self.joined),
            left: others(&self.left),
        }
    }
}

/// The members of one channel.
#[derive(Debug, Default)]
pub(super) struct Members {
    /// The players who are in the channel through this node, each with the number of their sessions in it.
    local: BTreeMap<PlayerId, u32>,
    remote: BTreeMap<NodeName, BTreeSet<PlayerId>>,
    /// The members that the clients here know of.
    known_to_clients: BTreeSet<PlayerId>,
    /// Players who joined or left since the clients here were last notified.
    changed: BTreeSet<PlayerId>,
    /// Players of this node who joined or left since the other nodes were last notified, and whether they were members then.
    changed_for_nodes: BTreeMap<PlayerId, bool>,
}

impl Members {
    /// Adds a session of a player on this node.
    pub(super) fn enter(&mut self, player: PlayerId) {
        let sessions = self.local.entry(player).or_default();
        *sessions += 1;
        if *sessions == 1 {
            self.changed.insert(player);
            self.changed_for_nodes.entry(player).or_insert(false);
        }
    }

    /// Removes a session of a player on this node.
    pub(super) fn leave(&mut self, player: PlayerId) {
        if let Some(sessions) = self.local.get_mut(&player) {
            *sessions -= 1;
            if *sessions == 0 {
                self.local.remove(&player);
                self.changed.insert(player);
                self.changed_for_nodes.entry(player).or_insert(true);
            }
        }
    }

    /// Replaces the members of another node.
    pub(super) fn replace_remote(&mut self, node: &NodeName, players: impl IntoIterator<Item = PlayerId>) {
        let players: BTreeSet<_> = players.into_iter().take(LISTED_MAX).collect();
        let before = self.remote.insert(node.clone(), players.clone()).unwrap_or_default();
        self.changed.extend(before.symmetric_difference(&players));
    }

    /// Applies a change of another node's members.
    pub(super) fn change_remote(&mut self, node: &NodeName, change: Change) {
        let players = self.remote.entry(node.clone()).or_default();
        for player in change.left {
            if players.remove(&player) {
                self.changed.insert(player);
            }
        }
        for player in change.joined {
            if players.len() < LISTED_MAX && players.insert(player) {
                self.changed.insert(player);
            }
        }
    }

    /// Removes all members that are in the channel through `node`.
    pub(super) fn remove_node(&mut self, node: &NodeName) {
        self.changed.extend(self.remote.remove(node).unwrap_or_default());
    }

    /// The channel's members on this node, as they are reported to other nodes.
    pub(super) fn local(&self) -> Vec<PlayerId> {
        self.local.keys().copied().take(LISTED_MAX).collect()
    }

    /// The channel's members across all nodes, as a client gets them when it joins.
    pub(super) fn all(&self) -> Vec<PlayerId> {
        let remote = self.remote.values().flatten();
        let players: BTreeSet<_> = self.local.keys().chain(remote).copied().collect();
        players.into_iter().take(LISTED_MAX).collect()
    }

    /// Takes the pending joins and leaves to send to this node's clients. Empty in a channel with more than [`NOTIFIED_MAX`] members.
    pub(super) fn take_change(&mut self) -> Change {
        let was_large = self.known_to_clients.len() > NOTIFIED_MAX;
        let mut change = Change::default();
        for player in std::mem::take(&mut self.changed) {
            let is_member = self.is_member(player);
            if is_member && self.known_to_clients.insert(player) {
                change.joined.push(player);
            } else if !is_member && self.known_to_clients.remove(&player) {
                change.left.push(player);
            }
        }
        if was_large || self.known_to_clients.len() > NOTIFIED_MAX {
            return Change::default();
        }
        change
    }

    /// Takes the pending joins and leaves of this node's members, to send to the other nodes.
    pub(super) fn take_change_for_nodes(&mut self) -> Change {
        let mut change = Change::default();
        for (player, was_member) in std::mem::take(&mut self.changed_for_nodes) {
            match (was_member, self.local.contains_key(&player)) {
                (false, true) => change.joined.push(player),
                (true, false) => change.left.push(player),
                (true, true) | (false, false) => {}
            }
        }
        change
    }

    fn is_member(&self, player: PlayerId) -> bool {
        self.local.contains_key(&player) || self.remote.values().any(|players| players.contains(&player))
    }
}

#[cfg(test)]
mod tests;

//! Keeps the channels of groups to their members: a session whose player is out of a group is taken out of its channel.
//!
//! Who may join or write is checked in `requests`. The invariant: every join, and every membership that ends, is followed by a check against
//! the store, so that neither can slip past the other.

use std::sync::Arc;

use rookery_cluster::retry;
use rookery_protocol::{GroupId, PlayerId, SessionId};

use super::Chat;

/// Players in one check.
const PLAYERS_MAX: usize = 500;

impl Chat {
    /// A player is out of a group: their sessions here leave its channel.
    pub(crate) fn remove_from_group(&self, player: PlayerId, group: GroupId) {
        for session in self.channels.sessions().of_player(player) {
            self.expel(session.id(), group);
        }
    }

    /// Has it checked whether these players are still members of the groups in whose channels they are.
    pub(crate) fn check_groups_of(&self, players: &[PlayerId]) {
        let is_in_one = |player: &PlayerId| !self.groups_of(*player).is_empty();
        self.unchecked
            .add(players.iter().copied().filter(is_in_one).collect::<Vec<_>>());
    }

    /// Makes the checks. Runs until the node stops.
    pub(super) async fn check_groups(self: Arc<Self>) {
        loop {
            self.unchecked.changed().await;
            // Listed before the store is read: a session that joins meanwhile is not judged by an older state.
            let (mut joined, mut members) = (Vec::new(), Vec::new());
            for player in self.unchecked.take(PLAYERS_MAX) {
                for (session, group) in self.groups_of(player) {
                    joined.push(session);
                    members.push((player, group));
                }
            }
            if members.is_empty() {
                continue;
            }
            let read = retry::until_answered(
                || self.context.store().roles_of(&members),
                |error| {
                    tracing::debug!(
                        error = error as &dyn std::error::Error,
                        "members of groups wait for the store"
                    )
                },
            );
            match read.await {
                Ok(roles) => {
                    let gone = joined
                        .iter()
                        .zip(&members)
                        .filter(|(_, member)| !roles.contains_key(member));
                    gone.for_each(|(session, (_, group))| self.expel(*session, *group));
                }
                Err(error) => tracing::warn!(
                    error = &error as &dyn std::error::Error,
                    "members of groups cannot be read"
                ),
            }
        }
    }

    /// The groups in whose channels the sessions of a player are.
    fn groups_of(&self, player: PlayerId) -> Vec<(SessionId, GroupId)> {
        let mut joined = Vec::new();
        for session in self.channels.sessions().of_player(player) {
            let groups = self.channels.step(|channels, _, _| channels.groups_of(session.id()));
            joined.extend(groups.into_iter().map(|group| (session.id(), group)));
        }
        joined
    }

    fn expel(&self, session: SessionId, group: GroupId) {
        self.channels
            .step(|channels, now_ms, out| channels.expel(now_ms, group, session, out));
    }
}

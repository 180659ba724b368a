//! Restricts group channels to the group's members: a session whose player has left a group is removed from its channel.
//!
//! Who may join or write is checked in `requests`. Invariant: every join, and every membership that ends, is followed by a check against
//! the database, so that a race between the two is always caught.

use std::sync::Arc;
use std::time::Duration;

use rookery_cluster::retry;
use rookery_gossip::Member;
use rookery_protocol::peer::PeerRequest;
use rookery_protocol::{GroupId, PlayerId, SessionId};

use super::Chat;
use super::name::ChannelName;

/// The most players whose group memberships are checked in one batch.
const PLAYERS_MAX: usize = 500;

/// How long a request that removes players from a group waits for another node to confirm that they have left its channel.
const REMOVED_WITHIN: Duration = Duration::from_secs(1);

impl Chat {
    /// Removes these players' local sessions from the channels of the groups that they no longer belong to.
    pub fn remove_from_groups(&self, removed: &[(PlayerId, GroupId)]) {
        for (player, group) in removed {
            for session in self.channels.sessions().of_player(*player) {
                self.expel(session.id(), *group);
            }
        }
    }

    /// Waits until the other nodes that subscribe to these groups' channels have removed the players. A broadcast alone is not enough,
    /// because the next chat line travels on another stream, or from another node, and can overtake it.
    pub(crate) async fn until_removed_everywhere(&self, removed: &[(PlayerId, GroupId)]) {
        let mut nodes = Vec::new();
        for (_, group) in removed {
            let name = ChannelName::Group(*group);
            nodes.extend(self.channels.step(|channels, _, _| channels.subscribers(&name)));
        }
        let is_asked = |member: &Member| nodes.iter().any(|node| node.as_str() == member.peer.node.as_str());
        let request = PeerRequest::OutOfGroups {
            removed: removed.to_vec(),
        };
        self.peers.ask_those(&is_asked, &request, REMOVED_WITHIN).await;
    }

    /// Schedules a check that these players still belong to the groups whose channels they have joined.
    pub(crate) fn check_groups_of(&self, players: &[PlayerId]) {
        let is_in_one = |player: &PlayerId| !self.groups_of(*player).is_empty();
        self.unchecked
            .add(players.iter().copied().filter(is_in_one).collect::<Vec<_>>());
    }

    /// Checks queued players' group memberships in the database and removes former members from group channels, until the node stops.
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

    /// Lists each local session of a player with each group whose channel it has joined.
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

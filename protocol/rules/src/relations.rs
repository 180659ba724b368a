//! Implements friends, blocks and groups. `change` defines the changes that can be requested, `rules` applies them, and `graph` holds the
//! relations in memory.

mod change;
mod graph;
mod name;
pub(crate) mod op;
pub mod rules;
mod tries;

use std::collections::{BTreeMap, BTreeSet};

use rookery_protocol::client::{Relation, RelationState};
use rookery_protocol::{GroupId, PlayerId};

pub use self::change::{GroupRow, Limit, Relate, RelateRefusal, SocialLimits, Target};
pub use self::graph::{Graph, Link, Told};
pub use self::name::BadGroup;
pub use self::tries::Tries;
use crate::notifications::NewNotification;

/// The relations and new notifications that commits work on. They are kept together because both lock players' inboxes.
#[derive(Debug, Default)]
pub struct Social {
    pub graph: Graph,
    /// Players whose data was erased. They get no new relations or notifications.
    pub erased: BTreeSet<PlayerId>,
    pub notifications: Vec<NewNotification>,
    notifications_kept: usize,
}

impl Social {
    /// Returns the locked groups' players whom `changes` may affect without naming: the owner and admins, or for some changes everyone.
    pub fn reached_in_groups(&self, changes: &[&Relate]) -> BTreeSet<PlayerId> {
        let mut reach_all: BTreeMap<GroupId, bool> = BTreeMap::new();
        for change in changes {
            if let Some(group) = change.group() {
                *reach_all.entry(group).or_default() |= change.may_reach_all(self.graph.owner_of(group));
            }
        }
        let mut reached = BTreeSet::new();
        for (group, all) in reach_all {
            let players = self.graph.players_of(group).filter(|(_, link)| all || link.leads());
            reached.extend(players.map(|(player, _)| player));
        }
        reached
    }

    /// Applies a change of relations. All relations that the change may read must already be loaded into the graph.
    pub fn relate(&mut self, change: &Relate, limits: SocialLimits) -> Result<(), RelateRefusal> {
        if !change.only_ends() && change.players().any(|player| self.erased.contains(&player)) {
            return Ok(());
        }
        rules::apply(&mut self.graph, change, limits)
    }

    /// Adds a notification.
    pub(crate) fn notify(&mut self, notification: NewNotification) {
        if !self.erased.contains(&notification.notify.player) {
            self.notifications.push(notification);
        }
    }

    /// Sets a savepoint: the changes made so far can no longer be undone.
    pub fn keep(&mut self) {
        self.graph.keep();
        self.notifications_kept = self.notifications.len();
    }

    /// Undoes what was done since [`Social::keep`].
    pub fn undo(&mut self) {
        self.graph.undo();
        self.notifications.truncate(self.notifications_kept);
    }

    /// The name of the group that a change is about.
    pub fn group_name(&self, change: &Relate) -> Option<String> {
        if let Relate::Found { group, .. } = change {
            return Some(group.name.clone());
        }
        Some(self.graph.group(change.group()?)?.name.clone())
    }

    /// Returns a relation's current state, without display names. An ended relation gets the current time as its timestamp, so that it
    /// reveals nothing about its history.
    pub fn relation(&self, player: PlayerId, target: Target) -> Relation {
        let link = self.graph.link(player, target);
        let at_ms = if link.state == RelationState::None {
            self.graph.now_ms
        } else {
            link.at_ms
        };
        Link { at_ms, ..link }.relation(player, target)
    }
}

//! Holds relations and groups in memory: the rows that a transaction has read, and its changes to them. The rules are in `rules`.
//!
//! Invariants: a player's counts include the relations that were not loaded. Every change can be undone. A player is notified of each
//! change to their relations, and a group's owner and admins of each change to its members.

use std::collections::{BTreeMap, BTreeSet};

use rookery_protocol::client::{GroupRole, Relation, RelationKind, RelationState};
use rookery_protocol::{GroupId, PlayerId};

use super::change::{GroupRow, Target};
use super::tries::Tries;

/// One player's side of a relation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Link {
    pub state: RelationState,
    pub role: Option<GroupRole>,
    /// The player who sent the last invitation for this relation, or the link's own player if they requested to join.
    pub inviter: Option<PlayerId>,
    /// Invitations and requests to join since the relation was last active.
    pub tries: Tries,
    pub at_ms: u64,
}

impl Link {
    pub const NONE: Self = Self {
        state: RelationState::None,
        role: None,
        inviter: None,
        tries: Tries::NONE,
        at_ms: 0,
    };

    /// Whether the link holds no relation and no invitation attempts, and so needs no database row.
    pub fn is_void(&self) -> bool {
        self.state == RelationState::None && self.tries == Tries::NONE
    }

    pub fn is_pending(&self) -> bool {
        matches!(self.state, RelationState::Invited | RelationState::Asked)
    }

    /// Returns the player's rank in the group, from 0 for a non-member to 3 for the owner.
    pub fn rank(&self) -> u8 {
        match self.role {
            None => 0,
            Some(GroupRole::Member) => 1,
            Some(GroupRole::Admin) => 2,
            Some(GroupRole::Owner) => 3,
        }
    }

    /// Converts the link to the `Relation` that clients receive, without the player's and the group's name.
    pub fn relation(&self, player: PlayerId, target: Target) -> Relation {
        Relation {
            kind: target.kind(),
            player: target.shown(player),
            name: None,
            group: target.group().map(|group| group.to_string()),
            group_name: None,
            state: self.state,
            role: self.role,
            at: self.at_ms,
        }
    }

    /// Whether this is a group's owner or one of its admins.
    pub fn leads(&self) -> bool {
        matches!(self.role, Some(GroupRole::Owner | GroupRole::Admin))
    }
}

/// A pending push that notifies the player `to` of a change in the relation between `player` and `target`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Told {
    pub to: PlayerId,
    pub player: PlayerId,
    pub target: Target,
    pub state: RelationState,
    pub role: Option<GroupRole>,
}

/// An entry of the undo log: the old value that a change replaced.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Replaced {
    Link(PlayerId, Target, Link),
    Group(GroupId, Option<GroupRow>),
}

/// The in-memory relations and groups that a transaction works on, as of one point in time.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Graph {
    pub now_ms: u64,
    links: BTreeMap<(Target, PlayerId), Link>,
    counts: BTreeMap<(PlayerId, RelationKind, RelationState), u32>,
    groups: BTreeMap<GroupId, GroupRow>,
    journal: Vec<Replaced>,
    told: Vec<Told>,
    /// The savepoint: the lengths to which an undo truncates `journal` and `told`.
    kept: (usize, usize),
}

impl Graph {
    // What the database has

    pub fn load_link(&mut self, player: PlayerId, target: Target, link: Link) {
        self.links.insert((target, player), link);
    }

    /// Adds a relation that a function has listed, unless it is held already. No change needs it, so it may lack its invitations.
    pub fn load_listed(&mut self, player: PlayerId, target: Target, link: Link) {
        self.links.entry((target, player)).or_insert(link);
    }

    pub fn load_count(&mut self, player: PlayerId, kind: RelationKind, state: RelationState, count: u32) {
        self.counts.insert((player, kind, state), count);
    }

    pub fn load_group(&mut self, group: GroupRow) {
        self.groups.insert(group.id, group);
    }

    // Reading

    pub fn link(&self, player: PlayerId, target: Target) -> Link {
        self.links.get(&(target, player)).copied().unwrap_or(Link::NONE)
    }

    /// Returns all loaded links, each of which is one player's side of a relation.
    pub fn links(&self) -> impl Iterator<Item = (PlayerId, Target, Link)> {
        let links = self.links.iter().filter(|(_, link)| !link.is_void());
        links.map(|((target, player), link)| (*player, *target, *link))
    }

    /// Returns a group's members, and the players who are invited or have requested to join.
    pub fn players_of(&self, group: GroupId) -> impl Iterator<Item = (PlayerId, Link)> {
        let key = |bits| (Target::Group(group), PlayerId::from_u128(bits));
        let links = self.links.range(key(0)..=key(u128::MAX));
        let links = links.filter(|(_, link)| link.state != RelationState::None);
        links.map(|((_, player), link)| (*player, *link))
    }

    pub fn owner_of(&self, group: GroupId) -> Option<PlayerId> {
        let owner = self
            .players_of(group)
            .find(|(_, link)| link.role == Some(GroupRole::Owner));
        owner.map(|(player, _)| player)
    }

    pub fn count(&self, player: PlayerId, kind: RelationKind, state: RelationState) -> u32 {
        self.counts.get(&(player, kind, state)).copied().unwrap_or(0)
    }

    pub fn group(&self, id: GroupId) -> Option<&GroupRow> {
        self.groups.get(&id)
    }

    pub fn groups(&self) -> impl Iterator<Item = &GroupRow> {
        self.groups.values()
    }

    // Changing

    /// Replaces a link. It does nothing if the state and the role stay as they are.
    pub(crate) fn set(&mut self, player: PlayerId, target: Target, link: Link) {
        let before = self.link(player, target);
        if (before.state, before.role) == (link.state, link.role) {
            return;
        }
        let at_ms = self.now_ms;
        self.replace(player, target, Link { at_ms, ..link });
        self.journal.push(Replaced::Link(player, target, before));
        let mut listeners = BTreeSet::from([player]);
        if let Some(group) = target.group().filter(|group| self.groups.contains_key(group)) {
            let leaders = self.players_of(group).filter(|(_, link)| link.leads());
            listeners.extend(leaders.map(|(leader, _)| leader));
        }
        let (state, role) = (link.state, link.role);
        self.told.extend(listeners.into_iter().map(|to| Told {
            to,
            player,
            target,
            state,
            role,
        }));
    }

    /// Creates a group, or deletes one. The links of its players stay as they are.
    pub(crate) fn set_group(&mut self, id: GroupId, group: Option<GroupRow>) {
        let before = self.replace_group(id, group);
        self.journal.push(Replaced::Group(id, before));
    }

    /// Sets a savepoint: the changes made so far can no longer be undone.
    pub fn keep(&mut self) {
        self.kept = (self.journal.len(), self.told.len());
    }

    /// Undoes the changes since [`Graph::keep`].
    pub fn undo(&mut self) {
        self.told.truncate(self.kept.1);
        for replaced in self.journal.split_off(self.kept.0).into_iter().rev() {
            match replaced {
                Replaced::Link(player, target, link) => self.replace(player, target, link),
                Replaced::Group(id, group) => drop(self.replace_group(id, group)),
            }
        }
    }

    fn replace(&mut self, player: PlayerId, target: Target, link: Link) {
        let before = self.links.insert((target, player), link).unwrap_or(Link::NONE);
        let count = self.counts.entry((player, target.kind(), before.state)).or_default();
        *count = count.saturating_sub(1);
        *self.counts.entry((player, target.kind(), link.state)).or_default() += 1;
    }

    fn replace_group(&mut self, id: GroupId, group: Option<GroupRow>) -> Option<GroupRow> {
        match group {
            Some(group) => self.groups.insert(id, group),
            None => self.groups.remove(&id),
        }
    }

    // What is to be written

    /// The links and the groups that have changed.
    pub fn changed(&self) -> (BTreeSet<(PlayerId, Target)>, BTreeSet<GroupId>) {
        let (mut links, mut groups) = (BTreeSet::new(), BTreeSet::new());
        for replaced in &self.journal {
            match replaced {
                Replaced::Link(player, target, _) => links.insert((*player, *target)),
                Replaced::Group(id, _) => groups.insert(*id),
            };
        }
        (links, groups)
    }

    /// Returns the changes to push to players, in order.
    pub fn told(&self) -> &[Told] {
        &self.told
    }
}

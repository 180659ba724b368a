//! Defines the relation changes that players, modules and operators can request, and the reasons for refusal. `rules` applies them.

use std::fmt;

use rookery_protocol::client::{Group, GroupRole, RelationKind};
use rookery_protocol::{GroupId, PlayerId};
use serde::{Deserialize, Serialize};

/// The other end of a player's relation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Target {
    Friend(PlayerId),
    Block(PlayerId),
    Group(GroupId),
}

/// A group without its members.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupRow {
    pub id: GroupId,
    pub name: String,
    /// The normalised name. Two names with the same key count as one name.
    pub name_key: String,
    pub open: bool,
    pub max_members: u32,
}

/// One change of relations. All changes are idempotent, except that a repeated [`Relate::Found`] is refused.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Relate {
    /// `player` invites `other` to be a friend, or accepts that invitation.
    Invite {
        player: PlayerId,
        other: PlayerId,
    },
    /// A module makes two players friends.
    Befriend {
        player: PlayerId,
        other: PlayerId,
    },
    /// Ends a friendship, or an invitation to one.
    Unfriend {
        player: PlayerId,
        other: PlayerId,
    },
    Block {
        player: PlayerId,
        other: PlayerId,
    },
    Unblock {
        player: PlayerId,
        other: PlayerId,
    },
    /// Creates a group that `player` owns.
    Found {
        player: PlayerId,
        group: GroupRow,
    },
    /// `player` joins an open group, accepts an invitation, or else requests to join.
    Join {
        player: PlayerId,
        group: GroupId,
    },
    /// `by` invites `player` to the group, or accepts `player`'s request to join.
    Add {
        by: PlayerId,
        player: PlayerId,
        group: GroupId,
    },
    /// A module adds `player` to the group. If `role` is `None`, an existing member keeps their role.
    Place {
        player: PlayerId,
        group: GroupId,
        role: Option<GroupRole>,
    },
    /// Ends a membership, an invitation or a request to join. `by` is `None` when a module does it, and `player` when they leave.
    Remove {
        by: Option<PlayerId>,
        player: PlayerId,
        group: GroupId,
    },
    SetRole {
        by: PlayerId,
        player: PlayerId,
        group: GroupId,
        role: GroupRole,
    },
    /// An operator deletes a group.
    Dissolve {
        group: GroupId,
    },
    /// Ends an invitation or a request to join if it has had no answer for too long.
    Expire {
        player: PlayerId,
        target: Target,
    },
}

/// Per-player limits on relations and notifications. Invitations that the player has sent, and requests to join, count as relations.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SocialLimits {
    pub friends: u32,
    pub blocks: u32,
    pub groups: u32,
    /// How many of a player's newest notifications are kept. Older ones are deleted.
    pub notifications: u32,
}

/// Uses the defaults of the configuration section `social`.
impl Default for SocialLimits {
    fn default() -> Self {
        Self {
            friends: 1_000,
            blocks: 1_000,
            groups: 100,
            notifications: 1_000,
        }
    }
}

/// The limit that caused a change of relations to be refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum Limit {
    #[error("a player has at most {0} friends and invitations that they have sent")]
    Friends(u32),
    #[error("a player blocks at most {0} others")]
    Blocks(u32),
    #[error("a player is in at most {0} groups, counting those that they have asked to join")]
    Groups(u32),
    #[error("the group has at most {0} members, and is full")]
    Members(u32),
    #[error("a group has at most {0} open invitations, and as many requests to join")]
    Waiting(u32),
}

/// Why a change was refused. Nothing has changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum RelateRefusal {
    #[error(transparent)]
    Full(#[from] Limit),
    /// One player has blocked the other, or the recipient has too many pending invitations. The sender must not learn which.
    #[error("that player does not take this invitation")]
    Unwelcome,
    #[error("one of the two players has blocked the other")]
    Blocked,
    #[error("this was asked too often in vain")]
    TooOften { retry_ms: u64 },
    #[error("there is no such player")]
    NoPlayer,
    #[error("there is no such group")]
    NoGroup,
    #[error("that player is no member of the group")]
    NoMember,
    #[error("this needs a higher role in the group")]
    NotAllowed,
    #[error("a player cannot befriend or block themselves")]
    Oneself,
    #[error("another group has this name")]
    NameTaken,
}

impl GroupRow {
    /// The group as clients get it.
    pub fn with_members(&self, members: u32) -> Group {
        Group {
            group: self.id.to_string(),
            name: self.name.clone(),
            open: self.open,
            members,
            max_members: self.max_members,
        }
    }
}

impl Limit {
    pub fn max(self) -> u32 {
        let (Self::Friends(max) | Self::Blocks(max) | Self::Groups(max) | Self::Members(max) | Self::Waiting(max)) =
            self;
        max
    }
}

impl Target {
    pub fn kind(self) -> RelationKind {
        match self {
            Self::Friend(_) => RelationKind::Friend,
            Self::Block(_) => RelationKind::Block,
            Self::Group(_) => RelationKind::Member,
        }
    }

    /// The other player of a friendship or a block.
    pub fn other(self) -> Option<PlayerId> {
        match self {
            Self::Friend(other) | Self::Block(other) => Some(other),
            Self::Group(_) => None,
        }
    }

    pub fn group(self) -> Option<GroupId> {
        match self {
            Self::Friend(_) | Self::Block(_) => None,
            Self::Group(group) => Some(group),
        }
    }

    /// Returns whom to show clients for this relation of `player`: the other player of a friendship or block, or `player` for a group.
    pub fn shown(self, player: PlayerId) -> PlayerId {
        self.other().unwrap_or(player)
    }
}

/// Formats the target's id as it is stored in the database column `target`.
impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Friend(other) | Self::Block(other) => other.fmt(f),
            Self::Group(group) => group.fmt(f),
        }
    }
}

impl Relate {
    /// Returns the player and target of the relation that this change is about.
    pub fn subject(&self) -> Option<(PlayerId, Target)> {
        Some(match *self {
            Self::Invite { player, other } | Self::Befriend { player, other } | Self::Unfriend { player, other } => {
                (player, Target::Friend(other))
            }
            Self::Block { player, other } | Self::Unblock { player, other } => (player, Target::Block(other)),
            Self::Found { player, ref group } => (player, Target::Group(group.id)),
            Self::Join { player, group }
            | Self::Add { player, group, .. }
            | Self::Place { player, group, .. }
            | Self::Remove { player, group, .. }
            | Self::SetRole { player, group, .. } => (player, Target::Group(group)),
            Self::Expire { player, target } => (player, target),
            Self::Dissolve { .. } => return None,
        })
    }

    /// The players whom the change names.
    pub fn players(&self) -> impl Iterator<Item = PlayerId> + use<> {
        let (player, target) = self.subject().unzip();
        [player, target.and_then(Target::other), self.actor()]
            .into_iter()
            .flatten()
    }

    /// The player in whose name the change is made.
    pub fn actor(&self) -> Option<PlayerId> {
        match *self {
            Self::Invite { player, .. }
            | Self::Unfriend { player, .. }
            | Self::Block { player, .. }
            | Self::Unblock { player, .. }
            | Self::Found { player, .. }
            | Self::Join { player, .. } => Some(player),
            Self::Add { by, .. } | Self::SetRole { by, .. } => Some(by),
            Self::Remove { by, .. } => by,
            Self::Befriend { .. } | Self::Place { .. } | Self::Dissolve { .. } | Self::Expire { .. } => None,
        }
    }

    /// Whether the change only ends relations.
    pub fn only_ends(&self) -> bool {
        matches!(
            self,
            Self::Unfriend { .. }
                | Self::Unblock { .. }
                | Self::Remove { .. }
                | Self::Dissolve { .. }
                | Self::Expire { .. }
        )
    }

    pub fn group(&self) -> Option<GroupId> {
        if let Self::Dissolve { group } = self {
            return Some(*group);
        }
        self.subject()?.1.group()
    }

    /// Whether this change, or a later one in the same transaction, may affect every player of the group that `owner` owns. That happens
    /// when the owner goes: the group gets a new owner, or is dissolved along with all its invitations.
    pub(crate) fn may_reach_all(&self, owner: Option<PlayerId>) -> bool {
        let crowns = matches!(
            self,
            Self::SetRole {
                role: GroupRole::Owner,
                ..
            } | Self::Place {
                role: Some(GroupRole::Owner),
                ..
            }
        );
        crowns || self.subject().is_none_or(|(player, _)| Some(player) == owner)
    }
}

//! Friends, blocks and groups in the client protocol. Modules and operators get the same relation and group types, serialized by serde.

use serde::{Deserialize, Serialize};

use crate::PlayerId;

/// `friend.*`, `block.*`, `group.*` and `relation.*`: requests about friendships, blocks and groups.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RelationRequest {
    /// Lists the player's relations of one kind, invitations included, or the members of a group.
    ///
    /// Answered by `relation.listed`. Refused with `group.not_found`, `forbidden`.
    List {
        /// The kind of relation.
        kind: RelationKind,
        /// With `member`: the group whose members are listed. Default: the player's own relations.
        group: Option<String>,
        /// The largest number of relations. Default: as [social.md](social.md) says.
        limit: Option<u32>,
        /// The `cursor` of the previous page. Default: the first relation.
        cursor: Option<String>,
    },
    /// Invites a player to be a friend, or accepts that player's invitation.
    ///
    /// Answered by `relation.state`. Refused with `player.not_found`, `relation.full`, `forbidden`.
    FriendAdd {
        /// The other player's id.
        player: String,
    },
    /// Ends a friendship, or withdraws or declines an invitation.
    ///
    /// Answered by `relation.state`. Refused with `player.not_found`.
    FriendRemove {
        /// The other player's id.
        player: String,
    },
    /// Blocks a player. [social.md](social.md) says what a block prevents.
    ///
    /// Answered by `relation.state`. Refused with `player.not_found`, `relation.full`, `forbidden`.
    BlockAdd {
        /// The other player's id.
        player: String,
    },
    /// Lifts a block.
    ///
    /// Answered by `relation.state`. Refused with `player.not_found`.
    BlockRemove {
        /// The other player's id.
        player: String,
    },
    /// Creates a group that the player owns. Its chat is the channel `group:<id>`.
    ///
    /// Answered by `group.created`. Refused with `name.taken`, `relation.full`, `forbidden`.
    GroupCreate {
        /// The group's name. No other group may have it.
        name: String,
        /// Whether anybody may join without being accepted. Default: `false`.
        open: bool,
        /// The largest number of members. Default: as [social.md](social.md) says.
        max_members: Option<u32>,
    },
    /// Lists groups.
    ///
    /// Answered by `group.listed`.
    GroupList {
        /// Text to search for in the groups' names. Default: all groups.
        query: Option<String>,
        /// The largest number of groups. Default: as [social.md](social.md) says.
        limit: Option<u32>,
        /// The `cursor` of the previous page. Default: the first group.
        cursor: Option<String>,
    },
    /// Enters an open group, accepts an invitation, or else asks to be let in.
    ///
    /// Answered by `relation.state`. Refused with `group.not_found`, `relation.full`, `forbidden`.
    GroupJoin {
        /// The group's id.
        group: String,
    },
    /// Leaves a group, declines its invitation, or stops asking to be let in.
    ///
    /// Answered by `relation.state`. Refused with `group.not_found`, `forbidden`.
    GroupLeave {
        /// The group's id.
        group: String,
    },
    /// Invites a player to a group, or accepts a player who asked.
    ///
    /// Answered by `relation.state`. Refused with `group.not_found`, `player.not_found`, `relation.full`, `forbidden`.
    GroupAdd {
        /// The group's id.
        group: String,
        /// The player's id.
        player: String,
    },
    /// Removes a member from a group, withdraws an invitation, or declines a player who asked.
    ///
    /// Answered by `relation.state`. Refused with `group.not_found`, `player.not_found`, `forbidden`.
    GroupRemove {
        /// The group's id.
        group: String,
        /// The player's id.
        player: String,
    },
    /// Changes a member's role.
    ///
    /// Answered by `relation.state`. Refused with `group.not_found`, `player.not_found`, `forbidden`.
    GroupSetRole {
        /// The group's id.
        group: String,
        /// The member's id.
        player: String,
        /// The new role.
        role: GroupRole,
    },
}

/// Answers and pushes about relations and groups.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RelationMessage {
    /// The relation after the request.
    State {
        /// The relation. Its `state` is `none` if it has ended.
        relation: Relation,
    },
    /// One page of relations.
    Listed { page: RelationPage },
    /// One of the player's relations has changed. Changes are not kept for a player who is not connected: list the relations after
    /// `session.open`.
    Changed {
        /// The relation. Its `state` is `none` if it has ended.
        relation: Relation,
    },
    /// The group exists, and the player owns it.
    GroupCreated {
        /// The new group.
        group: Group,
    },
    /// One page of groups.
    GroupListed { page: GroupPage },
}

/// A friendship, a block, or a membership in a group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Relation {
    /// The kind of relation.
    pub kind: RelationKind,
    /// The other player of a friendship or a block, or the member of a group.
    pub player: PlayerId,
    /// The display name of `player`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// For a membership: the group's id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// For a membership: the group's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group_name: Option<String>,
    /// Between friends, `asked` means that the receiver of this message asked, and `invited` that the other player did. In a group, `asked`
    /// means that `player` asked, and `invited` that the group did.
    pub state: RelationState,
    /// For a membership: the member's role.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<GroupRole>,
    /// When the relation last changed, in Unix milliseconds.
    pub at: u64,
}

/// One page of relations.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct RelationPage {
    /// The relations.
    pub relations: Vec<Relation>,
    /// The cursor for the next page. Absent on the last page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cursor: Option<String>,
}

/// A lasting group of players, such as a clan.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Group {
    /// The group's id.
    pub group: String,
    /// The group's name.
    pub name: String,
    /// Whether anybody may join without being accepted.
    pub open: bool,
    /// The number of members.
    pub members: u32,
    /// The largest number of members.
    pub max_members: u32,
}

/// One page of groups.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct GroupPage {
    /// The groups.
    pub groups: Vec<Group>,
    /// The cursor for the next page. Absent on the last page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cursor: Option<String>,
}

/// The kind of a [`Relation`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum RelationKind {
    Friend,
    Block,
    Member,
}

/// The state of a [`Relation`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum RelationState {
    Active,
    Invited,
    Asked,
    None,
}

/// A member's role in a [`Group`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum GroupRole {
    Owner,
    Admin,
    Member,
}

impl RelationKind {
    /// Returns the kind as clients read it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Friend => "friend",
            Self::Block => "block",
            Self::Member => "member",
        }
    }

    /// Parses a relation kind from its name in the client protocol.
    pub fn parse(text: &str) -> Option<Self> {
        let all = [Self::Friend, Self::Block, Self::Member];
        all.into_iter().find(|kind| kind.as_str() == text)
    }
}

impl RelationState {
    /// Returns the state as clients read it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Active => "active",
            Self::Invited => "invited",
            Self::Asked => "asked",
            Self::None => "none",
        }
    }

    /// Parses a relation state from its name in the client protocol.
    pub fn parse(text: &str) -> Option<Self> {
        let all = [Self::Active, Self::Invited, Self::Asked, Self::None];
        all.into_iter().find(|state| state.as_str() == text)
    }
}

impl GroupRole {
    /// Returns the role as clients read it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Owner => "owner",
            Self::Admin => "admin",
            Self::Member => "member",
        }
    }

    /// Parses a group role from its name in the client protocol.
    pub fn parse(text: &str) -> Option<Self> {
        let all = [Self::Owner, Self::Admin, Self::Member];
        all.into_iter().find(|role| role.as_str() == text)
    }
}

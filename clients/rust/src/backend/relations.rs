//! Friends, blocks and groups. Changes arrive as `relation.changed` from [`Rookery::next_push`].

use rookery_protocol::client::{Group, GroupPage, GroupRole, Relation, RelationKind, RelationPage};
use serde_json::{Value, json};

use crate::error::Error;
use crate::rookery::Rookery;

impl Rookery {
    /// Lists the player's friends, blocks or memberships, with invitations. `cursor` is that of the previous page.
    ///
    /// # Errors
    /// The server refuses.
    pub async fn relations(&self, kind: RelationKind, cursor: Option<&str>) -> Result<RelationPage, Error> {
        self.read("relation.list", json!({"kind": kind, "cursor": cursor}))
            .await
    }

    /// Invites a player to be a friend, or accepts that player's invitation.
    ///
    /// # Errors
    /// The server refuses.
    pub async fn add_friend(&self, player: &str) -> Result<Relation, Error> {
        self.read_field("friend.add", json!({"player": player}), "relation")
            .await
    }

    /// Ends a friendship, or withdraws or declines an invitation.
    ///
    /// # Errors
    /// The server refuses.
    pub async fn remove_friend(&self, player: &str) -> Result<Relation, Error> {
        self.read_field("friend.remove", json!({"player": player}), "relation")
            .await
    }

    /// Blocks a player.
    ///
    /// # Errors
    /// The server refuses.
    pub async fn block(&self, player: &str) -> Result<Relation, Error> {
        self.read_field("block.add", json!({"player": player}), "relation")
            .await
    }

    /// Lifts a block.
    ///
    /// # Errors
    /// The server refuses.
    pub async fn unblock(&self, player: &str) -> Result<Relation, Error> {
        self.read_field("block.remove", json!({"player": player}), "relation")
            .await
    }

    /// Creates a group that the player owns. `fields` are those of `group.create` besides `name`, such as `json!({"open": true})`.
    ///
    /// # Errors
    /// The server refuses. With [`Code::ConnectionLost`](crate::Code::ConnectionLost) the group may exist.
    pub async fn create_group(&self, name: &str, fields: Value) -> Result<Group, Error> {
        let mut fields = if fields.is_object() { fields } else { json!({}) };
        fields["name"] = name.into();
        self.read_field("group.create", fields, "group").await
    }

    /// Lists the cluster's groups, or searches their names for `query`.
    ///
    /// # Errors
    /// The server refuses.
    pub async fn groups(&self, query: Option<&str>, cursor: Option<&str>) -> Result<GroupPage, Error> {
        self.read("group.list", json!({"query": query, "cursor": cursor})).await
    }

    /// Lists the members of a group.
    ///
    /// # Errors
    /// The server refuses.
    pub async fn group_members(&self, group: &str, cursor: Option<&str>) -> Result<RelationPage, Error> {
        self.read(
            "relation.list",
            json!({"kind": "member", "group": group, "cursor": cursor}),
        )
        .await
    }

    /// Enters an open group, accepts an invitation, or else asks to be let in.
    ///
    /// # Errors
    /// The server refuses.
    pub async fn join_group(&self, group: &str) -> Result<Relation, Error> {
        self.read_field("group.join", json!({"group": group}), "relation").await
    }

    /// Leaves a group, or declines its invitation.
    ///
    /// # Errors
    /// The server refuses.
    pub async fn leave_group(&self, group: &str) -> Result<Relation, Error> {
        self.read_field("group.leave", json!({"group": group}), "relation")
            .await
    }

    /// Invites a player to a group, or accepts one who asked.
    ///
    /// # Errors
    /// The server refuses.
    pub async fn add_to_group(&self, group: &str, player: &str) -> Result<Relation, Error> {
        self.read_field("group.add", json!({"group": group, "player": player}), "relation")
            .await
    }

    /// Removes a player from a group.
    ///
    /// # Errors
    /// The server refuses.
    pub async fn remove_from_group(&self, group: &str, player: &str) -> Result<Relation, Error> {
        self.read_field("group.remove", json!({"group": group, "player": player}), "relation")
            .await
    }

    /// Changes a member's role.
    ///
    /// # Errors
    /// The server refuses.
    pub async fn set_group_role(&self, group: &str, player: &str, role: GroupRole) -> Result<Relation, Error> {
        self.read_field(
            "group.set_role",
            json!({"group": group, "player": player, "role": role}),
            "relation",
        )
        .await
    }
}

//! Serves clients' requests on friends, blocks, groups and notifications: parses them, calls the database, and maps refusals to errors.

use std::sync::Arc;

use rookery_backend::Player;
use rookery_boxed::boxed;
use rookery_config::GroupChanges;
use rookery_hosting::commits::social_limits;
use rookery_hosting::modules::unavailable;
use rookery_protocol::client::{
    Group, GroupRole, NotificationMessage, NotificationRequest, Relation, RelationKind, RelationMessage, RelationPage,
    RelationRequest, ServerMessage,
};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::{GroupId, PlayerId, SessionId};
use rookery_session::Session;
use rookery_session::listener::Listener;
use rookery_store::{GroupRow, Paging, Relate, RelateRefusal, Shown};

use super::Social;

type Answer = Result<Option<ServerMessage>, Refusal>;

#[boxed]
impl Social {
    /// Serves `friend.*`, `block.*`, `group.*` and `relation.*`.
    ///
    /// # Errors
    /// The refusal that the client gets.
    pub(crate) async fn relation_request(self: Arc<Self>, session: Arc<Session>, request: RelationRequest) -> Answer {
        let own = session.player();
        let change = match request {
            RelationRequest::List {
                kind,
                group,
                limit,
                cursor,
            } => {
                let page = self.list(own, kind, group, Paging { limit, cursor }).await?;
                return answer(RelationMessage::Listed { page });
            }
            RelationRequest::GroupList { query, limit, cursor } => {
                let page = self
                    .groups(&query.unwrap_or_default(), Paging { limit, cursor })
                    .await?;
                return answer(RelationMessage::GroupListed { page });
            }
            RelationRequest::GroupCreate {
                name,
                open,
                max_members,
            } => {
                let group = self.found(&session, &name, open, max_members).await?;
                return answer(RelationMessage::GroupCreated { group });
            }
            RelationRequest::FriendAdd { player } => Relate::Invite {
                player: own,
                other: player_id(&player)?,
            },
            RelationRequest::FriendRemove { player } => Relate::Unfriend {
                player: own,
                other: player_id(&player)?,
            },
            RelationRequest::BlockAdd { player } => Relate::Block {
                player: own,
                other: player_id(&player)?,
            },
            RelationRequest::BlockRemove { player } => Relate::Unblock {
                player: own,
                other: player_id(&player)?,
            },
            RelationRequest::GroupJoin { group } => Relate::Join {
                player: own,
                group: self.changeable(&group)?,
            },
            RelationRequest::GroupLeave { group } => Relate::Remove {
                group: self.changeable(&group)?,
                by: Some(own),
                player: own,
            },
            RelationRequest::GroupAdd { group, player } => Relate::Add {
                group: self.changeable(&group)?,
                by: own,
                player: player_id(&player)?,
            },
            RelationRequest::GroupRemove { group, player } => Relate::Remove {
                group: self.changeable(&group)?,
                by: Some(own),
                player: player_id(&player)?,
            },
            RelationRequest::GroupSetRole { group, player, role } => Relate::SetRole {
                group: self.changeable(&group)?,
                by: own,
                player: player_id(&player)?,
                role,
            },
        };
        let relation = self.relate(&change, Some(session.id())).await?;
        let relation = relation.expect("a player's change names a relation");
        answer(RelationMessage::State { relation })
    }

    /// Serves `notification.*`.
    ///
    /// # Errors
    /// `unavailable`.
    pub(crate) async fn notification_request(
        self: Arc<Self>,
        session: Arc<Session>,
        request: NotificationRequest,
    ) -> Answer {
        let (store, player) = (self.parts.context.store(), session.player());
        let message = match request {
            NotificationRequest::List { after, limit } => {
                let page = store.notifications_of(player, after, limit).await;
                page.map(|page| NotificationMessage::Listed { page })
            }
            NotificationRequest::Read { number } => {
                let read = store.mark_read(player, number).await;
                read.map(|read| NotificationMessage::Marked { read })
            }
        };
        Ok(Some(ServerMessage::Notification(
            message.map_err(|error| unavailable(&error))?,
        )))
    }

    /// Lists a page of the player's own relations, or of a group's members. Anybody may see a group's members. Its owner and admins also
    /// see who is invited and who has asked to join.
    async fn list(
        &self,
        own: PlayerId,
        kind: RelationKind,
        group: Option<String>,
        paging: Paging,
    ) -> Result<RelationPage, Refusal> {
        let store = self.parts.context.store();
        let Some(group) = group else {
            return store
                .relations_of(own, kind, paging)
                .await
                .map_err(|error| unavailable(&error));
        };
        if kind != RelationKind::Member {
            return Err(Refusal::new(
                ErrorCode::BadMessage,
                "group: only with the kind `member`",
            ));
        }
        let group = group_id(&group)?;
        let roles = store
            .roles_of(&[(own, group)])
            .await
            .map_err(|error| unavailable(&error))?;
        let shown = match roles.get(&(own, group)) {
            Some(GroupRole::Owner | GroupRole::Admin) => Shown::All,
            Some(GroupRole::Member) | None => Shown::Members,
        };
        self.members(group, shown, paging).await
    }

    async fn found(
        &self,
        session: &Session,
        name: &str,
        open: bool,
        max_members: Option<u32>,
    ) -> Result<Group, Refusal> {
        self.check_group_changes()?;
        let id = GroupId::from_parts(self.parts.context.unix_ms(), rand::random());
        let group = GroupRow::new(id, name, max_members);
        let group = group.map_err(|error| Refusal::new(ErrorCode::BadMessage, error.to_string()))?;
        let founder = Some(Player::of(session));
        self.parts.backend.gate_name(founder, "group", &group.name).await?;
        let (player, group) = (session.player(), GroupRow { open, ..group });
        let created = group.with_members(1);
        self.relate(&Relate::Found { player, group }, None).await?;
        Ok(created)
    }

    /// Parses the id of a group that a player wants to change. Refuses if the configuration does not let clients change groups.
    fn changeable(&self, group: &str) -> Result<GroupId, Refusal> {
        self.check_group_changes()?;
        group_id(group)
    }

    fn check_group_changes(&self) -> Result<(), Refusal> {
        match self.parts.context.config().social.group_changes {
            GroupChanges::Clients => Ok(()),
            GroupChanges::Server => {
                let message = "groups are changed by this game's functions only (social.group_changes)";
                Err(Refusal::new(ErrorCode::Forbidden, message))
            }
        }
    }

    /// Commits a change of relations or groups to the database, and announces it to all nodes.
    pub(super) async fn relate(
        &self,
        change: &Relate,
        answered: Option<SessionId>,
    ) -> Result<Option<Relation>, Refusal> {
        let context = &self.parts.context;
        let related = context
            .store()
            .relate(change, social_limits(context.config()), answered)
            .await;
        context.metrics().relation_requests.inc();
        let related = related.map_err(|error| unavailable(&error))?.map_err(|refusal| {
            context.metrics().relation_refusals.inc();
            worded(refusal)
        })?;
        self.announce(&related.news);
        if matches!(change, Relate::Remove { by, player, .. } if *by != Some(*player)) {
            self.parts.chat.until_removed_everywhere(&related.news.removed).await;
        }
        Ok(related.relation)
    }
}

/// Reads a player's id.
///
/// # Errors
/// `player.not_found`.
pub fn player_id(text: &str) -> Result<PlayerId, Refusal> {
    let message = "there is no such player: a player is named by their id";
    text.trim()
        .parse()
        .map_err(|_| Refusal::new(ErrorCode::PlayerNotFound, message))
}

/// Reads a group's id.
///
/// # Errors
/// `group.not_found`.
pub fn group_id(text: &str) -> Result<GroupId, Refusal> {
    let message = "there is no such group: a group is named by its id";
    text.trim()
        .parse()
        .map_err(|_| Refusal::new(ErrorCode::GroupNotFound, message))
}

pub(super) fn worded(refusal: RelateRefusal) -> Refusal {
    let with_code = |code| Refusal::new(code, refusal.to_string());
    match refusal {
        RelateRefusal::Full(limit) => with_code(ErrorCode::RelationFull).with("max", limit.max()),
        RelateRefusal::TooOften { retry_ms } => with_code(ErrorCode::RateLimited).with("retry_ms", retry_ms),
        RelateRefusal::NoPlayer | RelateRefusal::NoMember => with_code(ErrorCode::PlayerNotFound),
        RelateRefusal::NoGroup => with_code(ErrorCode::GroupNotFound),
        RelateRefusal::NameTaken => with_code(ErrorCode::NameTaken),
        RelateRefusal::Unwelcome | RelateRefusal::Blocked | RelateRefusal::NotAllowed | RelateRefusal::Oneself => {
            with_code(ErrorCode::Forbidden)
        }
    }
}

fn answer(message: RelationMessage) -> Answer {
    Ok(Some(ServerMessage::Relation(message)))
}

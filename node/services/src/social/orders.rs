//! Carries out operators' requests about relations, groups and notifications. Paths and bodies are in the operators' interface.

use rookery_boxed::boxed;
use rookery_hosting::commits::social_limits;
use rookery_hosting::modules::unavailable;
use rookery_protocol::client::{Group, GroupPage, JsonText, NotificationPage, RelationKind, RelationPage};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::SocialNews;
use rookery_protocol::{GroupId, PlayerId};
use rookery_store::{Notify, Paging, Relate, RelateRefusal, Shown, StoreError};

use super::Social;
use super::requests::worded;

#[boxed]
impl Social {
    /// A page of a player's relations of one kind.
    pub async fn relations(
        &self,
        player: PlayerId,
        kind: RelationKind,
        paging: Paging,
    ) -> Result<RelationPage, Refusal> {
        self.check_player(player).await?;
        stored(self.parts.context.store().relations_of(player, kind, paging).await)
    }

    /// A page of the groups whose names begin with `query`.
    pub async fn groups(&self, query: &str, paging: Paging) -> Result<GroupPage, Refusal> {
        stored(self.parts.context.store().list_groups(query, paging).await)
    }

    pub async fn group(&self, group: GroupId) -> Result<Group, Refusal> {
        stored(self.parts.context.store().read_group(group).await)?.ok_or_else(|| worded(RelateRefusal::NoGroup))
    }

    /// A page of a group's players.
    pub async fn members(&self, group: GroupId, shown: Shown, paging: Paging) -> Result<RelationPage, Refusal> {
        let page = stored(self.parts.context.store().members_of(group, shown, paging).await)?;
        page.ok_or_else(|| worded(RelateRefusal::NoGroup))
    }

    /// Deletes a group. Its players are told, and leave its channel.
    pub async fn delete_group(&self, group: GroupId) -> Result<(), Refusal> {
        self.relate(&Relate::Dissolve { group }, None).await?;
        tracing::info!(%group, "an operator has deleted a group");
        Ok(())
    }

    /// Sends a notification, and returns its number.
    pub async fn notify(&self, player: PlayerId, kind: String, data: Option<JsonText>) -> Result<u64, Refusal> {
        let notification = Notify::new(player, kind, data);
        let notification = notification.map_err(|rejection| Refusal::new(ErrorCode::BadMessage, rejection.message))?;
        self.check_player(player).await?;
        let context = &self.parts.context;
        let number = stored(
            context
                .store()
                .notify(notification, social_limits(context.config()))
                .await,
        )?;
        context.metrics().notifications.inc();
        self.announce(&SocialNews {
            players: vec![player],
            ..SocialNews::default()
        });
        Ok(number)
    }

    /// A player's notifications above a number.
    pub async fn notifications(
        &self,
        player: PlayerId,
        after: u64,
        limit: Option<u32>,
    ) -> Result<NotificationPage, Refusal> {
        self.check_player(player).await?;
        stored(
            self.parts
                .context
                .store()
                .notifications_of(player, Some(after), limit)
                .await,
        )
    }

    async fn check_player(&self, player: PlayerId) -> Result<(), Refusal> {
        let is_known = stored(self.parts.context.store().knows_player(player).await)?;
        is_known.then_some(()).ok_or_else(|| worded(RelateRefusal::NoPlayer))
    }
}

fn stored<T>(result: Result<T, StoreError>) -> Result<T, Refusal> {
    result.map_err(|error| unavailable(&error))
}

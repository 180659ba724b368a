//! The routes for players' relations and notifications, and for groups. `rookery_services::social` carries them out.

use axum::Json;
use axum::body::Bytes;
use axum::extract::rejection::{BytesRejection, PathRejection, QueryRejection};
use axum::extract::{Path, Query, State};
use axum::http::Method;
use rookery_protocol::client::{Group, GroupPage, JsonText, NotificationPage, RelationKind, RelationPage};
use rookery_services::social::{group_id, player_id};
use rookery_store::{Paging, Shown};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::api::{Api, Class, Done, Route};
use super::failure::Answer;
use super::operations::Operations;
use super::request::{Node, read};

/// A notification that an operator sends.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NotifyRequest {
    pub kind: String,
    pub data: Option<JsonText>,
}

/// A notification that is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Notified {
    pub number: u64,
}

#[derive(Debug, Deserialize, JsonSchema)]
struct RelationsRequest {
    /// `friend` by default.
    kind: Option<RelationKind>,
    limit: Option<u32>,
    cursor: Option<String>,
}

#[derive(Debug, Deserialize, JsonSchema)]
struct NotificationsRequest {
    /// Only notifications above this number.
    after: Option<u64>,
    limit: Option<u32>,
}

#[derive(Debug, Deserialize, JsonSchema)]
struct GroupsRequest {
    /// Only groups whose names begin with this text, in any case.
    query: Option<String>,
    limit: Option<u32>,
    cursor: Option<String>,
}

#[derive(Debug, Deserialize, JsonSchema)]
struct MembersRequest {
    limit: Option<u32>,
    cursor: Option<String>,
}

type Id = Result<Path<String>, PathRejection>;
type Listing<T> = Result<Query<T>, QueryRejection>;

pub(super) fn api<O: Operations>() -> Api<O> {
    Api::new()
        .route(
            Route::new(
                Method::GET,
                "/v1/players/{id}/relations",
                Class::View,
                "A page of a player's friends, blocks or groups",
            )
            .query::<RelationsRequest>()
            .answer::<RelationPage>(),
            relations::<O>,
        )
        .route(
            Route::new(
                Method::GET,
                "/v1/players/{id}/notifications",
                Class::View,
                "A page of a player's notifications",
            )
            .query::<NotificationsRequest>()
            .answer::<NotificationPage>(),
            notifications::<O>,
        )
        .route(
            Route::new(
                Method::POST,
                "/v1/players/{id}/notifications",
                Class::Moderate,
                "Sends a notification",
            )
            .body::<NotifyRequest>()
            .answer::<Notified>(),
            notify::<O>,
        )
        .route(
            Route::new(Method::GET, "/v1/groups", Class::View, "A page of groups")
                .query::<GroupsRequest>()
                .answer::<GroupPage>(),
            groups::<O>,
        )
        .route(
            Route::new(Method::GET, "/v1/groups/{id}", Class::View, "A group").answer::<Group>(),
            group::<O>,
        )
        .route(
            Route::new(Method::DELETE, "/v1/groups/{id}", Class::Moderate, "Deletes a group"),
            delete_group::<O>,
        )
        .route(
            Route::new(
                Method::GET,
                "/v1/groups/{id}/members",
                Class::View,
                "A page of a group's members",
            )
            .query::<MembersRequest>()
            .answer::<RelationPage>(),
            members::<O>,
        )
}

async fn relations<O: Operations>(
    State(node): Node<O>,
    id: Id,
    listing: Listing<RelationsRequest>,
) -> Answer<RelationPage> {
    let (player, RelationsRequest { kind, limit, cursor }) = (player_id(&id?)?, listing?.0);
    let (kind, paging) = (kind.unwrap_or(RelationKind::Friend), Paging { limit, cursor });
    Ok(Json(node.social()?.relations(player, kind, paging).await?))
}

async fn notifications<O: Operations>(
    State(node): Node<O>,
    id: Id,
    listing: Listing<NotificationsRequest>,
) -> Answer<NotificationPage> {
    let (player, NotificationsRequest { after, limit }) = (player_id(&id?)?, listing?.0);
    Ok(Json(
        node.social()?.notifications(player, after.unwrap_or(0), limit).await?,
    ))
}

async fn notify<O: Operations>(State(node): Node<O>, id: Id, body: Result<Bytes, BytesRejection>) -> Answer<Notified> {
    let (player, NotifyRequest { kind, data }) = (player_id(&id?)?, read(body)?);
    let number = node.social()?.notify(player, kind, data).await?;
    Ok(Json(Notified { number }))
}

async fn groups<O: Operations>(State(node): Node<O>, listing: Listing<GroupsRequest>) -> Answer<GroupPage> {
    let GroupsRequest { query, limit, cursor } = listing?.0;
    let (query, paging) = (query.unwrap_or_default(), Paging { limit, cursor });
    Ok(Json(node.social()?.groups(&query, paging).await?))
}

async fn group<O: Operations>(State(node): Node<O>, id: Id) -> Answer<Group> {
    let group = group_id(&id?)?;
    Ok(Json(node.social()?.group(group).await?))
}

async fn members<O: Operations>(
    State(node): Node<O>,
    id: Id,
    listing: Listing<MembersRequest>,
) -> Answer<RelationPage> {
    let (group, MembersRequest { limit, cursor }) = (group_id(&id?)?, listing?.0);
    Ok(Json(
        node.social()?
            .members(group, Shown::All, Paging { limit, cursor })
            .await?,
    ))
}

async fn delete_group<O: Operations>(State(node): Node<O>, id: Id) -> Answer<Done> {
    let group = group_id(&id?)?;
    node.social()?.delete_group(group).await?;
    Ok(Json(Done {}))
}

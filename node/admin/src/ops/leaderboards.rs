//! `/v1/leaderboards`: lists and reads boards, removes an owner's scores, and deletes boards. `rookery_backend::leaderboards` carries it out.

use axum::Json;
use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{Path, Query, State};
use axum::http::{Method, Uri};
use rookery_backend::leaderboards::{BoardSummary, Removed, refusal};
use rookery_protocol::ErrorCode;
use rookery_protocol::client::LeaderboardPage;
use rookery_protocol::error::Refusal;
use rookery_rules::requests::{PAGE_LEN_MAX, View};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::api::{Api, Class, Route};
use super::failure::Answer;
use super::operations::Operations;
use super::request::Node;

/// All boards.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct BoardsView {
    pub leaderboards: Vec<BoardSummary>,
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Reading {
    bucket: Option<String>,
    period: Option<i64>,
    limit: Option<u32>,
    cursor: Option<String>,
    around: Option<String>,
}

/// Limits a removal to one bucket or period. An unknown parameter is refused: ignoring it would remove more than was meant.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Narrowing {
    bucket: Option<String>,
    period: Option<i64>,
}

/// The namespace and the board in the path.
type Named = Result<Path<(String, String)>, PathRejection>;

pub(super) fn api<O: Operations>() -> Api<O> {
    Api::new()
        .route(
            Route::new(Method::GET, "/v1/leaderboards", Class::View, "All leaderboards").answer::<BoardsView>(),
            list::<O>,
        )
        .route(
            Route::new(
                Method::GET,
                "/v1/leaderboards/{namespace}/{board}",
                Class::View,
                "A page of a leaderboard",
            )
            .query::<Reading>()
            .answer::<LeaderboardPage>(),
            read::<O>,
        )
        .route(
            Route::new(
                Method::DELETE,
                "/v1/leaderboards/{namespace}/{board}",
                Class::Deploy,
                "Deletes a leaderboard",
            )
            .answer::<Removed>()
            .noting_answer(&["removed"]),
            delete_board::<O>,
        )
        .route(
            Route::new(
                Method::DELETE,
                "/v1/leaderboards/{namespace}/{board}/{owner}",
                Class::Moderate,
                "Removes an owner's scores",
            )
            .query::<Narrowing>()
            .answer::<Removed>()
            .noting(&["period"]),
            remove::<O>,
        )
}

async fn list<O: Operations>(State(node): Node<O>) -> Answer<BoardsView> {
    let leaderboards = node.backend()?.leaderboards.list().await.map_err(refusal)?;
    Ok(Json(BoardsView { leaderboards }))
}

async fn read<O: Operations>(
    State(node): Node<O>,
    named: Named,
    reading: Result<Query<Reading>, QueryRejection>,
) -> Answer<LeaderboardPage> {
    let (Path((namespace, board)), Query(reading)) = (named?, reading?);
    let view = match (reading.around, reading.cursor) {
        (None, cursor) => View::Top { cursor },
        (Some(owner), None) => View::Around(owner),
        (Some(_), Some(_)) => return Err(Refusal::new(ErrorCode::BadMessage, "around takes no cursor").into()),
    };
    let query = rookery_rules::requests::Query {
        board,
        view,
        bucket: reading.bucket,
        period: reading.period.unwrap_or(0),
        limit: Some(reading.limit.unwrap_or(PAGE_LEN_MAX).clamp(1, PAGE_LEN_MAX)),
    };
    let page = node.backend()?.leaderboards.page(&namespace, &query).await;
    Ok(Json(page.map_err(refusal)?))
}

async fn remove<O: Operations>(
    State(node): Node<O>,
    named: Result<Path<(String, String, String)>, PathRejection>,
    narrowing: Result<Query<Narrowing>, QueryRejection>,
) -> Answer<Removed> {
    let (Path((namespace, board, owner)), Query(Narrowing { bucket, period })) = (named?, narrowing?);
    let boards = &node.backend()?.leaderboards;
    let removed = boards.remove_owner((&namespace, &board), &owner, period, bucket.as_deref());
    Ok(Json(removed.await.map_err(refusal)?))
}

async fn delete_board<O: Operations>(State(node): Node<O>, named: Named, uri: Uri) -> Answer<Removed> {
    let Path((namespace, board)) = named?;
    if uri.query().is_some_and(|query| !query.is_empty()) {
        let message = "a board is deleted with all its periods and buckets, so this request takes no parameters";
        return Err(Refusal::new(ErrorCode::BadMessage, message).into());
    }
    let removed = node.backend()?.leaderboards.delete(&namespace, &board).await;
    Ok(Json(removed.map_err(refusal)?))
}

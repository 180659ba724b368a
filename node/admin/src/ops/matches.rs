//! The routes that find matches and their records, and that end, move and upgrade a match or remove a player from it.

use axum::Json;
use axum::body::Bytes;
use axum::extract::rejection::{BytesRejection, QueryRejection};
use axum::extract::{Query, State};
use axum::http::{Method, header};
use axum::response::{IntoResponse, Response};

use super::api::{Api, BYTES, Class, Done, Route};
use super::failure::{Answer, Failure};
use super::operations::Operations;
use super::request::{Node, PAGE_LEN, PAGE_LEN_MAX, Target, read};
use super::view::{
    KickRequest, MatchPage, MatchView, MoveRequest, Moved, PageRequest, RecordPage, RecordRequest, UpgradeRequest,
    Upgraded,
};

pub(super) fn api<O: Operations>() -> Api<O> {
    Api::new()
        .route(
            Route::new(Method::GET, "/v1/matches", Class::View, "A page of live matches")
                .query::<PageRequest>()
                .answer::<MatchPage>(),
            matches::<O>,
        )
        .route(
            Route::new(
                Method::GET,
                "/v1/matches/{target}",
                Class::View,
                "A match, live or over",
            )
            .answer::<MatchView>()
            .also_for_zones(),
            match_view::<O>,
        )
        .route(
            Route::new(
                Method::GET,
                "/v1/matches/{target}/recording",
                Class::Deploy,
                "A recording, with the module's code",
            )
            .answer_file(BYTES)
            .also_for_zones(),
            recording::<O>,
        )
        .route(
            Route::new(
                Method::POST,
                "/v1/matches/{target}/end",
                Class::Moderate,
                "Ends a match",
            )
            .also_for_zones(),
            end_match::<O>,
        )
        .route(
            Route::new(
                Method::POST,
                "/v1/matches/{target}/kick",
                Class::Moderate,
                "Removes a player from a match",
            )
            .body::<KickRequest>()
            .also_for_zones(),
            kick::<O>,
        )
        .route(
            Route::new(
                Method::POST,
                "/v1/matches/{target}/move",
                Class::Moderate,
                "Moves a match to another node",
            )
            .body::<MoveRequest>()
            .answer::<Moved>()
            .noting(&["to"])
            .also_for_zones(),
            move_match::<O>,
        )
        .route(
            Route::new(
                Method::POST,
                "/v1/matches/{target}/upgrade",
                Class::Deploy,
                "Switches a match to another version of its module",
            )
            .body::<UpgradeRequest>()
            .answer::<Upgraded>()
            .noting(&["to", "force"])
            .noting_answer(&["digest", "from"])
            .also_for_zones(),
            upgrade_match::<O>,
        )
        .route(
            Route::new(
                Method::GET,
                "/v1/records",
                Class::View,
                "A page of matches that are over",
            )
            .query::<RecordRequest>()
            .answer::<RecordPage>(),
            records::<O>,
        )
}

pub(super) async fn matches<O: Operations>(
    State(node): Node<O>,
    page: Result<Query<PageRequest>, QueryRejection>,
) -> Answer<MatchPage> {
    let Query(mut page) = page?;
    page.limit = Some(page.limit.unwrap_or(PAGE_LEN).clamp(1, PAGE_LEN_MAX));
    Ok(Json(node.matches(page).await?))
}

async fn match_view<O: Operations>(State(node): Node<O>, Target(target): Target) -> Answer<MatchView> {
    Ok(Json(node.match_view(&target).await?))
}

async fn recording<O: Operations>(State(node): Node<O>, Target(target): Target) -> Result<Response, Failure> {
    let file = node.recording(&target).await?;
    Ok(([(header::CONTENT_TYPE, BYTES)], file).into_response())
}

async fn end_match<O: Operations>(State(node): Node<O>, Target(target): Target) -> Answer<Done> {
    node.end_match(&target).await?;
    Ok(Json(Done {}))
}

async fn kick<O: Operations>(
    State(node): Node<O>,
    Target(target): Target,
    body: Result<Bytes, BytesRejection>,
) -> Answer<Done> {
    let request: KickRequest = read(body)?;
    node.kick(&target, request).await?;
    Ok(Json(Done {}))
}

async fn move_match<O: Operations>(
    State(node): Node<O>,
    Target(target): Target,
    body: Result<Bytes, BytesRejection>,
) -> Answer<Moved> {
    let request: MoveRequest = read(body)?;
    Ok(Json(node.move_match(&target, request).await?))
}

async fn upgrade_match<O: Operations>(
    State(node): Node<O>,
    Target(target): Target,
    body: Result<Bytes, BytesRejection>,
) -> Answer<Upgraded> {
    let request: UpgradeRequest = read(body)?;
    Ok(Json(node.upgrade_match(&target, request).await?))
}

async fn records<O: Operations>(
    State(node): Node<O>,
    request: Result<Query<RecordRequest>, QueryRejection>,
) -> Answer<RecordPage> {
    let Query(mut request) = request?;
    request.limit = Some(request.limit.unwrap_or(PAGE_LEN).clamp(1, PAGE_LEN_MAX));
    Ok(Json(node.records(request).await?))
}

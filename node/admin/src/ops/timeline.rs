//! `/v1/timelines`: the recording of a match, event by event. `crate::timeline` replays it.

use axum::Json;
use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{Path, Query, State};
use axum::http::Method;

use super::api::{Api, Class, Route};
use super::failure::Answer;
use super::operations::Operations;
use super::request::Node;
use crate::timeline::view::{
    ClipRequest, ClipView, EventRequest, EventView, OutlineRequest, OutlineView, SearchRequest, SearchView,
    TimelineRequest, TimelineView,
};

pub(super) fn api<O: Operations>() -> Api<O> {
    let view = |path, summary| Route::new(Method::GET, path, Class::View, summary);
    let events = view("/v1/timelines/{target}", "The events of a match's recording");
    let one = view(
        "/v1/timelines/{target}/{event}",
        "One event of a recording, and the state after it",
    );
    let of_search = view(
        "/v1/timelines/{target}/search",
        "The events of a recording that pass some filters",
    );
    let of_outline = view(
        "/v1/timelines/{target}/outline",
        "The times, players and landmarks of a recording",
    );
    let of_clip = view(
        "/v1/timelines/{target}/clip",
        "A part of a recording, as a client plays it",
    );
    Api::new()
        .route(
            events.query::<TimelineRequest>().answer::<TimelineView>(),
            timeline::<O>,
        )
        .route(one.query::<EventRequest>().answer::<EventView>(), event::<O>)
        .route(of_search.query::<SearchRequest>().answer::<SearchView>(), search::<O>)
        .route(
            of_outline.query::<OutlineRequest>().answer::<OutlineView>(),
            outline::<O>,
        )
        .route(of_clip.query::<ClipRequest>().answer::<ClipView>(), clip::<O>)
}

async fn timeline<O: Operations>(
    State(node): Node<O>,
    target: Result<Path<String>, PathRejection>,
    request: Result<Query<TimelineRequest>, QueryRejection>,
) -> Answer<TimelineView> {
    Ok(Json(node.timelines()?.timeline(&target?.0, request?.0).await?))
}

async fn event<O: Operations>(
    State(node): Node<O>,
    path: Result<Path<(String, u64)>, PathRejection>,
    request: Result<Query<EventRequest>, QueryRejection>,
) -> Answer<EventView> {
    let Path((target, event)) = path?;
    Ok(Json(node.timelines()?.event(&target, event, request?.0).await?))
}

async fn search<O: Operations>(
    State(node): Node<O>,
    target: Result<Path<String>, PathRejection>,
    request: Result<Query<SearchRequest>, QueryRejection>,
) -> Answer<SearchView> {
    Ok(Json(node.timelines()?.search(&target?.0, request?.0).await?))
}

async fn outline<O: Operations>(
    State(node): Node<O>,
    target: Result<Path<String>, PathRejection>,
    request: Result<Query<OutlineRequest>, QueryRejection>,
) -> Answer<OutlineView> {
    Ok(Json(node.timelines()?.outline(&target?.0, request?.0).await?))
}

async fn clip<O: Operations>(
    State(node): Node<O>,
    target: Result<Path<String>, PathRejection>,
    request: Result<Query<ClipRequest>, QueryRejection>,
) -> Answer<ClipView> {
    Ok(Json(node.timelines()?.clip(&target?.0, request?.0).await?))
}

//! `/v1/timelines`: the recording of a match, event by event. `crate::timeline` replays it.

use axum::Json;
use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{Path, Query, State};
use axum::http::Method;

use super::api::{Api, Class, Route};
use super::failure::Answer;
use super::operations::Operations;
use super::request::Node;
use crate::timeline::view::{EventRequest, EventView, TimelineRequest, TimelineView};

pub(super) fn api<O: Operations>() -> Api<O> {
    let view = |path, summary| Route::new(Method::GET, path, Class::View, summary);
    let events = view("/v1/timelines/{target}", "The events of a match's recording");
    let one = view(
        "/v1/timelines/{target}/{event}",
        "One event of a recording, and the state after it",
    );
    Api::new()
        .route(
            events.query::<TimelineRequest>().answer::<TimelineView>(),
            timeline::<O>,
        )
        .route(one.query::<EventRequest>().answer::<EventView>(), event::<O>)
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

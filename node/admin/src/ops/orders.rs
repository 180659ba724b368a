//! The routes that create a match, signal one, put one to sleep and wake it, and roll a module back. `operations::orders` carries them out.

use axum::Json;
use axum::body::Bytes;
use axum::extract::rejection::{BytesRejection, PathRejection};
use axum::extract::{Path, State};
use axum::http::Method;

use super::api::{Api, Class, Done, Route};
use super::failure::Answer;
use super::operations::Operations;
use super::request::{Node, Target, read};
use super::view::{CreateMatchRequest, CreatedMatch, RollbackRequest, RolledBack, SignalRequest};
use super::view::{SleepRequest, UpgradeSleepingRequest, UpgradingSleeping};

type Body = Result<Bytes, BytesRejection>;

pub(super) fn api<O: Operations>() -> Api<O> {
    Api::new()
        .route(
            Route::new(Method::POST, "/v1/matches", Class::Deploy, "Creates a match")
                .body::<CreateMatchRequest>()
                .answer::<CreatedMatch>()
                .noting(&["module"])
                .noting_answer(&["match"]),
            create::<O>,
        )
        .route(
            Route::new(
                Method::POST,
                "/v1/matches/{target}/signal",
                Class::Deploy,
                "Gives a match the signal `operator`",
            )
            .body::<SignalRequest>()
            .also_for_zones(),
            signal::<O>,
        )
        .route(
            Route::new(
                Method::POST,
                "/v1/matches/{target}/sleep",
                Class::Deploy,
                "Puts a match to sleep at once",
            )
            .body::<SleepRequest>()
            .noting(&["skip_ms"])
            .also_for_zones(),
            sleep::<O>,
        )
        .route(
            Route::new(
                Method::POST,
                "/v1/matches/{target}/wake",
                Class::Moderate,
                "Wakes a match that sleeps",
            )
            .also_for_zones(),
            wake::<O>,
        )
        .route(
            Route::new(
                Method::POST,
                "/v1/sleeping/upgrade",
                Class::Deploy,
                "Has sleeping matches upgraded when they wake",
            )
            .body::<UpgradeSleepingRequest>()
            .answer::<UpgradingSleeping>()
            .noting(&["module", "to", "force"]),
            upgrade_sleeping::<O>,
        )
        .route(
            Route::new(
                Method::POST,
                "/v1/modules/{reference}/rollback",
                Class::Deploy,
                "Makes a name mean an earlier version again",
            )
            .body::<RollbackRequest>()
            .answer::<RolledBack>()
            .noting(&["to"])
            .noting_answer(&["digest", "from"]),
            roll_back::<O>,
        )
}

async fn create<O: Operations>(State(node): Node<O>, body: Body) -> Answer<CreatedMatch> {
    Ok(Json(node.create_match(read(body)?).await?))
}

async fn signal<O: Operations>(State(node): Node<O>, Target(target): Target, body: Body) -> Answer<Done> {
    node.signal(&target, read(body)?).await?;
    Ok(Json(Done {}))
}

async fn sleep<O: Operations>(State(node): Node<O>, Target(target): Target, body: Body) -> Answer<Done> {
    let is_empty = body.as_ref().is_ok_and(Bytes::is_empty);
    node.sleep_match(&target, if is_empty { SleepRequest::default() } else { read(body)? })
        .await?;
    Ok(Json(Done {}))
}

async fn wake<O: Operations>(State(node): Node<O>, Target(target): Target) -> Answer<Done> {
    node.wake_match(&target).await?;
    Ok(Json(Done {}))
}

async fn upgrade_sleeping<O: Operations>(State(node): Node<O>, body: Body) -> Answer<UpgradingSleeping> {
    Ok(Json(node.upgrade_sleeping(read(body)?).await?))
}

async fn roll_back<O: Operations>(
    State(node): Node<O>,
    name: Result<Path<String>, PathRejection>,
    body: Body,
) -> Answer<RolledBack> {
    let Path(name) = name?;
    Ok(Json(node.roll_back_module(&name, read(body)?).await?))
}

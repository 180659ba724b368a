//! The routes that create a match, signal one, and roll a module back. `operations::orders` carries them out.

use std::sync::Arc;

use axum::Json;
use axum::Router;
use axum::body::Bytes;
use axum::extract::rejection::{BytesRejection, PathRejection};
use axum::extract::{Path, State};
use axum::routing::post;
use serde_json::json;

use super::view::{CreatedMatch, RolledBack};
use super::{Answer, Node, Operations, Target, read};

type Body = Result<Bytes, BytesRejection>;

pub(super) fn routes<O: Operations>() -> Router<Arc<O>> {
    Router::new()
        .route("/v1/matches", post(create::<O>))
        .route("/v1/matches/{target}/signal", post(signal::<O>))
        .route("/v1/matches/{target}/{zone}/signal", post(signal::<O>))
        .route("/v1/modules/{reference}/rollback", post(roll_back::<O>))
}

async fn create<O: Operations>(State(node): Node<O>, body: Body) -> Answer<CreatedMatch> {
    Ok(Json(node.create_match(read(body)?).await?))
}

async fn signal<O: Operations>(State(node): Node<O>, Target(target): Target, body: Body) -> Answer<serde_json::Value> {
    node.signal(&target, read(body)?).await?;
    Ok(Json(json!({})))
}

async fn roll_back<O: Operations>(
    State(node): Node<O>,
    name: Result<Path<String>, PathRejection>,
    body: Body,
) -> Answer<RolledBack> {
    let Path(name) = name?;
    Ok(Json(node.roll_back_module(&name, read(body)?).await?))
}

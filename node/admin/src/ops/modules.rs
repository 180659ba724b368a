//! `/v1/modules`: lists, publishes and removes modules. This file defines paths, headers and bodies;
//! `rookery_hosting::modules` stores modules and checks their signatures.

use std::sync::Arc;

use axum::Json;
use axum::Router;
use axum::body::Bytes;
use axum::extract::rejection::{BytesRejection, PathRejection};
use axum::extract::{DefaultBodyLimit, Path, State};
use axum::http::{HeaderMap, HeaderName};
use axum::routing::{delete, get};
use rookery_config::MODULE_BYTES_MAX;
use rookery_hosting::modules::Publication;
use serde_json::json;

use super::view::{ModulesView, Published};
use super::{Answer, Node, Operations};

/// The header with the signature of the component in the body.
pub const SIGNATURE: HeaderName = HeaderName::from_static("x-rookery-signature");

pub(super) fn routes<O: Operations>() -> Router<Arc<O>> {
    Router::new()
        .route(
            "/v1/modules",
            get(list::<O>)
                .put(publish::<O>)
                .layer(DefaultBodyLimit::max(MODULE_BYTES_MAX as usize)),
        )
        .route("/v1/modules/{reference}", delete(remove::<O>))
}

async fn list<O: Operations>(State(node): Node<O>) -> Answer<ModulesView> {
    Ok(Json(node.modules().await?))
}

async fn publish<O: Operations>(
    State(node): Node<O>,
    headers: HeaderMap,
    component: Result<Bytes, BytesRejection>,
) -> Answer<Published> {
    // A value that is not text is not a signature either, and is refused as an invalid one.
    let signature = headers
        .get(SIGNATURE)
        .map(|value| value.to_str().unwrap_or("?").to_owned());
    let publication = Publication {
        component: component?,
        signature,
    };
    Ok(Json(node.publish(publication).await?))
}

async fn remove<O: Operations>(
    State(node): Node<O>,
    reference: Result<Path<String>, PathRejection>,
) -> Answer<serde_json::Value> {
    let Path(reference) = reference?;
    node.remove_module(&reference).await?;
    Ok(Json(json!({})))
}

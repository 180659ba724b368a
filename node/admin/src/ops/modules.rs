//! `/v1/modules`: lists, publishes and removes modules. This file defines paths, headers and bodies;
//! `rookery_hosting::modules` stores modules and checks their signatures.

use axum::Json;
use axum::body::Bytes;
use axum::extract::rejection::{BytesRejection, PathRejection, QueryRejection};
use axum::extract::{Path, Query, State};
use axum::http::{HeaderMap, HeaderName, Method};
use rookery_config::MODULE_BYTES_MAX;
use rookery_hosting::modules::Publication;

use super::api::{Api, BYTES, Class, Done, Route};
use super::failure::Answer;
use super::operations::Operations;
use super::request::Node;
use super::view::{ModulesView, Published, RemovalRequest};

/// The header with the signature of the component in the body.
pub const SIGNATURE: HeaderName = HeaderName::from_static("x-rookery-signature");

pub(super) fn api<O: Operations>() -> Api<O> {
    Api::new()
        .route(
            Route::new(Method::GET, "/v1/modules", Class::View, "All versions of all modules").answer::<ModulesView>(),
            list::<O>,
        )
        .route(
            Route::new(Method::PUT, "/v1/modules", Class::Deploy, "Publishes a component")
                .header(
                    "X-Rookery-Signature",
                    "The signature of the component, where `modules.keys` is set.",
                )
                .body_file(BYTES)
                .body_limit(MODULE_BYTES_MAX as usize)
                .answer::<Published>()
                .noting_answer(&["name", "version", "digest"]),
            publish::<O>,
        )
        .route(
            Route::new(
                Method::DELETE,
                "/v1/modules/{reference}",
                Class::Deploy,
                "Removes a version, `name@digest`",
            )
            .query::<RemovalRequest>(),
            remove::<O>,
        )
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
    request: Result<Query<RemovalRequest>, QueryRejection>,
) -> Answer<Done> {
    let Path(reference) = reference?;
    match request?.force {
        Some(true) => node.force_module_removal(&reference).await?,
        Some(false) | None => node.remove_module(&reference).await?,
    }
    Ok(Json(Done {}))
}

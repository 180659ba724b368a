//! `/v1/mod`: the routes of a modder's token. The token alone says whose mods are meant, so no request can name those of anybody else.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Query, State};
use axum::http::{Method, header};
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use rookery_config::Quota;
use rookery_hosting::modules::unavailable;
use rookery_mods::Modder;
use rookery_mods::reach::Grant;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::mods::{modder_of, prefixed};

use super::view::{self, LogRequest, ModLog, ModPublished, ModderDetail, PublishRequest, Removal, RemovalRequest};
use super::{Name, caught_up, mods_of};
use crate::ops::access::Caller;
use crate::ops::api::{Api, BYTES, Class, Route};
use crate::ops::failure::{Answer, Failure};
use crate::ops::operations::Operations;
use crate::ops::request::Node;

/// The timeout for uploading a mod. A mod of the default maximum size takes this long at 0.6 Mbit/s.
const UPLOAD_WITHIN: Duration = Duration::from_secs(110);

pub(in crate::ops) fn api<O: Operations>() -> Api<O> {
    let route = |method, path, summary| Route::new(method, path, Class::Mod, summary);
    Api::new()
        .route(
            route(
                Method::GET,
                "/v1/mod",
                "The caller's mods, matches, trouble and use of quotas",
            )
            .answer::<ModderDetail>(),
            show::<O>,
        )
        .route(
            route(Method::GET, "/v1/mod/log", "The caller's log")
                .query::<LogRequest>()
                .answer::<ModLog>(),
            log::<O>,
        )
        .route(
            route(
                Method::PUT,
                "/v1/mod/modules",
                "Publishes a component as one of the caller's mods",
            )
            .query::<PublishRequest>()
            .body_file(BYTES)
            .answer::<ModPublished>()
            .noting_answer(&["name", "digest"]),
            publish::<O>,
        )
        .route(
            route(
                Method::DELETE,
                "/v1/mod/modules/{name}",
                "Removes one of the caller's mods",
            )
            .query::<RemovalRequest>()
            .answer::<Removal>()
            .noting(&["erase"]),
            remove::<O>,
        )
        .route(
            route(
                Method::GET,
                "/v1/mod/matches/{id}/recording",
                "The recording of a match of the caller, with the grant `recordings`",
            )
            .answer_file(BYTES),
            recording::<O>,
        )
}

fn modder(node: &impl Operations, caller: &Caller) -> Result<Arc<Modder>, Refusal> {
    let mods = mods_of(node)?;
    let modder = caller.modder().and_then(|name| mods.modder(name));
    modder.ok_or_else(|| Refusal::new(ErrorCode::Forbidden, "this needs a modder's token"))
}

fn busy() -> Refusal {
    Refusal::new(
        ErrorCode::RateLimited,
        "another publish, removal or download of this modder is under way",
    )
    .with("retry_ms", 1_000)
}

async fn show<O: Operations>(State(node): Node<O>, Extension(caller): Extension<Caller>) -> Answer<ModderDetail> {
    caught_up(&*node).await?;
    Ok(Json(view::detail(node.backend()?, &*modder(&*node, &caller)?).await?))
}

async fn log<O: Operations>(
    State(node): Node<O>,
    Extension(caller): Extension<Caller>,
    request: Result<Query<LogRequest>, QueryRejection>,
) -> Answer<ModLog> {
    Ok(Json(
        view::log(node.backend()?, &*modder(&*node, &caller)?, request?.0).await,
    ))
}

async fn publish<O: Operations>(
    State(node): Node<O>,
    Extension(caller): Extension<Caller>,
    request: Result<Query<PublishRequest>, QueryRejection>,
    body: Body,
) -> Answer<ModPublished> {
    let (modder, matches, upgrades) = (
        modder(&*node, &caller)?,
        node.backend()?.matches(),
        request?.upgrade.unwrap_or_default(),
    );
    let _turn = modder.publishing.try_lock().map_err(|_| busy())?;
    let bytes_max = modder.limit(Quota::ModuleSize) as usize;
    let component = match tokio::time::timeout(UPLOAD_WITHIN, within(body, bytes_max)).await {
        Ok(Ok(Some(component))) => component,
        Ok(Ok(None)) => return Err(modder.reach(Quota::ModuleSize).refusal(ErrorCode::TooLarge).into()),
        Ok(Err(_)) | Err(_) => {
            return Err(Refusal::new(ErrorCode::BadMessage, "the upload broke off, or took too long").into());
        }
    };
    let published = matches.publish_mod(&modder, &component).await?;
    tracing::info!(module = published.name, digest = %published.digest, "mod published");
    let (upgraded, not_upgraded) = match upgrades {
        true => matches.upgrade_mod(&published).await,
        false => Default::default(),
    };
    Ok(Json(ModPublished {
        name: published.name,
        version: published.version,
        digest: published.digest,
        warnings: published.warnings,
        upgraded,
        not_upgraded,
    }))
}

/// Reads a request body; `None` if it exceeds `bytes_max`. An oversized body is still read to its end, or its sender would see a broken
/// connection instead of the response.
async fn within(body: Body, bytes_max: usize) -> Result<Option<Vec<u8>>, axum::Error> {
    use futures_util::TryStreamExt;
    let (mut chunks, mut kept, mut bytes) = (body.into_data_stream(), Vec::new(), 0);
    while let Some(chunk) = chunks
        .try_next()
        .await?
        .filter(|_| bytes <= rookery_config::MODULE_BYTES_MAX as usize)
    {
        bytes += chunk.len();
        if bytes <= bytes_max {
            kept.extend_from_slice(&chunk);
        }
    }
    Ok((bytes <= bytes_max).then_some(kept))
}

async fn remove<O: Operations>(
    State(node): Node<O>,
    Extension(caller): Extension<Caller>,
    name: Name,
    request: Result<Query<RemovalRequest>, QueryRejection>,
) -> Answer<Removal> {
    let (modder, erases) = (modder(&*node, &caller)?, request?.erase.unwrap_or_default());
    let name = prefixed(modder.name(), &name?.0.trim().to_ascii_lowercase());
    let Some(of) = caught_up(&*node).await?.of(&name).filter(|of| of.row().is_some()) else {
        return Err(Refusal::new(ErrorCode::ModuleNotFound, format!("you have no mod {name:.64?}")).into());
    };
    // The operator may want to look at what it has stored.
    if of.suspension().is_some() {
        return Err(Refusal::new(ErrorCode::Forbidden, "the operator has suspended it")
            .with("reason", "suspended")
            .into());
    }
    let _turn = modder.publishing.try_lock().map_err(|_| busy())?;
    Ok(Json(view::remove(node.backend()?, &[name], erases).await?))
}

async fn recording<O: Operations>(
    State(node): Node<O>,
    Extension(caller): Extension<Caller>,
    id: Name,
) -> Result<Response, Failure> {
    let (modder, id) = (modder(&*node, &caller)?, id?.0);
    if !modder.has(Grant::Recordings) {
        return Err(Refusal::new(
            ErrorCode::Forbidden,
            "this needs the grant `recordings`, which the operator has not given",
        )
        .into());
    }
    let row = match id.trim().parse() {
        Ok(id) => node
            .store()?
            .read_match(id)
            .await
            .map_err(|error| unavailable(&error))?,
        Err(_) => None,
    };
    let Some(row) = row.filter(|row| modder_of(&row.module) == Some(modder.name())) else {
        return Err(Refusal::new(ErrorCode::MatchNotFound, format!("you have no match {id:.64?}")).into());
    };
    let _turn = modder.publishing.try_lock().map_err(|_| busy())?;
    if let Some((_, reached)) = modder.rest(&[Quota::Operations]) {
        return Err(reached.refusal(ErrorCode::RateLimited).into());
    }
    let file = node.recording(&row.id.to_string()).await?;
    mods_of(&*node)?
        .of(&row.module)
        .inspect(|of| of.charge_bytes(file.len()));
    Ok(([(header::CONTENT_TYPE, BYTES)], file).into_response())
}
